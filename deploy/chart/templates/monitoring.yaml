{{- /* How Prometheus scrapes a server, unless monitoring.endpoint says otherwise */ -}}
{{- define "kvapp.endpoint" -}}
{{- $name := include "kvapp.name" . -}}
port: http
scheme: {{ include "kvapp.scheme" . }}
{{- if and (.Values.tls).secret (eq (include "kvapp.scheme" .) "https") }}
{{- $secret := quote .Values.tls.secret }}
{{- $files := include "kvapp.tlsFiles" . | fromYaml }}
tlsConfig:
  ca: {secret: {name: {{ $secret }}, key: {{ quote $files.authority }}}}
  # The targets are addresses. This is a name that the certificates of all servers have.
  {{- if contains "$(POD_NAME)" $files.certificate }}
  serverName: {{ $name }}.{{ .Release.Namespace }}.svc
  {{- else }}
  serverName: {{ include "kvapp.firstPod" . }}.{{ $name }}-members.{{ .Release.Namespace }}.svc
  {{- end }}
  {{- if $files.clientKey }}
  cert: {secret: {name: {{ $secret }}, key: {{ quote $files.clientCertificate }}}}
  keySecret: {name: {{ $secret }}, key: {{ quote $files.clientKey }}}
  {{- end }}
{{- end }}
{{- end }}

{{- $monitoring := .Values.monitoring | default dict }}
{{- $name := include "kvapp.name" . }}
{{- $metadata := include "kvapp.metadata" (dict "root" . "suffix" "" "labels" $monitoring.labels) }}

{{- if $monitoring.servers }}
{{- $endpoint := include "kvapp.endpoint" . | fromYaml }}
{{- range $field, $value := $monitoring.endpoint }}
{{- $_ := set $endpoint $field $value }}
{{- end }}
{{- $cluster := dict "action" "replace" "targetLabel" "cluster" "replacement" $name }}
{{- $_ := set $endpoint "relabelings" (prepend ($endpoint.relabelings | default list) $cluster) }}
{{- if or (int .Values.shards) (int .Values.splits) }}
{{- $shard := dict "action" "replace" "targetLabel" "shard"
      "sourceLabels" (list "__meta_kubernetes_pod_label_kvapp_shard") }}
{{- $_ := set $endpoint "relabelings" (append $endpoint.relabelings $shard) }}
{{- if not (int .Values.shards) }}
{{- /* The pods of shard 0 have no such label. */}}
{{- $first := merge (dict "regex" "^$" "replacement" "0") $shard }}
{{- $_ := set $endpoint "relabelings" (append $endpoint.relabelings $first) }}
{{- end }}
{{- end }}
{{- if (.Values.witness).enabled }}
{{- /* The data members export the witness's metrics. */}}
{{- $drop := dict "action" "drop"
      "regex" (int .Values.splits | empty | ternary "witness" "(shard-)?witness")
      "sourceLabels" (list "__meta_kubernetes_pod_label_app_kubernetes_io_component") }}
{{- $_ := set $endpoint "relabelings" (append $endpoint.relabelings $drop) }}
{{- end }}
{{- $password := include "kvapp.passwordSecret" . | fromYaml }}
{{- if and $password (not $endpoint.basicAuth) (not $endpoint.authorization) }}
{{- $_ := set $endpoint "basicAuth" (dict
      "username" (dict "name" (print $name "-monitor") "key" "username")
      "password" $password) }}
---
# The operator requires even the username to come from a secret.
apiVersion: v1
kind: Secret
{{ include "kvapp.metadata" (dict "root" . "suffix" "-monitor") }}
data:
  username: {{ b64enc "default" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ $metadata }}
spec:
  jobLabel: app.kubernetes.io/name # The alerts look for the job kvapp.
  selector:
    matchLabels:
      {{- include "kvapp.selector" (list . "members") | nindent 6 }}
  endpoints:
    {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}

{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ $metadata }}
spec:
  groups:
    {{- (.Files.Get "files/kvapp.rules.yml" | fromYaml).groups | toYaml | nindent 4 }}
    {{- if $monitoring.servers }}
    # Only the chart knows that this cluster must exist. This takes over from KvappClusterGone.
    - name: kvapp-release
      rules:
        - alert: KvappNotScraped
          expr: >-
            absent_over_time(
            up{job="kvapp", namespace="{{ .Release.Namespace }}", cluster="{{ $name }}"}[1d])
          for: 15m
          labels:
            severity: critical
          annotations:
            summary: Prometheus has no targets for cluster {{ $name }}
            description: >-
              No pod has an address, or Prometheus does not select the ServiceMonitor. No other
              alert for this cluster can fire.
            runbook: docs/KUBERNETES.md#monitoring
    {{- end }}
{{- end }}

{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
{{ include "kvapp.metadata" (dict "root" . "suffix" "-dashboard"
     "labels" (dict "grafana_dashboard" "1")) }}
data:
  {{- (.Files.Glob "files/kvapp-dashboard.json").AsConfig | nindent 2 }}
{{- end }}
