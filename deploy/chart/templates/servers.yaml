{{- define "kvapp.probe" -}}
{{- if .isSecure -}}
{{- /* Kubernetes' own probes cannot present a certificate, and servers may ask for one. */ -}}
exec: {command: [kvapp, server, --probe, {{ .page }}]}
{{- else -}}
httpGet: {path: /health/{{ .page }}, port: http}
{{- end }}
{{- end }}

{{- /* The fields for kvapp.pod that only servers have */ -}}
{{- define "kvapp.server" -}}
{{- $values := .Values }}
{{- $isSecure := eq (include "kvapp.scheme" .) "https" }}
{{- $selector := include "kvapp.selector" (list . "server") | fromYaml }}
{{- $preStop := hasKey $values "preStopSeconds" | ternary $values.preStopSeconds 5 | int }}
{{- $grace := $values.terminationGracePeriodSeconds | default 30 | int }}
{{- if lt $grace (add $preStop 10) }}
{{- fail "terminationGracePeriodSeconds must be at least preStopSeconds plus 10 for shutdown" }}
{{- end -}}
container:
  args: [server]
  ports:
    - {name: members, containerPort: 8080}
    - {name: client, containerPort: 9080}
    - {name: http, containerPort: 10080}
  # A server whose peers are down is still alive: a restart would not bring them back.
  livenessProbe:
    {{- include "kvapp.probe" (dict "page" "live" "isSecure" $isSecure) | nindent 4 }}
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
  # A ready server votes and has all data. So an update or a drain may stop the next one.
  readinessProbe:
    {{- include "kvapp.probe" (dict "page" "voter" "isSecure" $isSecure) | nindent 4 }}
    periodSeconds: 2
    timeoutSeconds: 4
    failureThreshold: 3
  {{- if and $preStop (include "kvapp.since" (list . 30)) }}
  lifecycle:
    preStop:
      sleep: {seconds: {{ $preStop }}}
  {{- end }}
  resources: {{ $values.resources | default dict | toJson }}
spec:
  terminationGracePeriodSeconds: {{ $grace }}
  affinity:
    {{- with ($values.affinity).podAffinity }}
    podAffinity: {{ toJson . }}
    {{- end }}
    {{- with ($values.affinity).podAntiAffinity }}
    podAntiAffinity: {{ toJson . }}
    {{- else }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: 50
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector: {matchLabels: {{ toJson $selector }}}
        {{- end }}
    {{- end }}
  {{- with $values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- range . }}
    {{- $pods := .labelSelector | default (dict "matchLabels" $selector) }}
    {{- $usual := dict "maxSkew" 1 "whenUnsatisfiable" "DoNotSchedule" "labelSelector" $pods }}
    - {{ mergeOverwrite $usual . | toJson }}
    {{- end }}
  {{- end }}
  {{- with $values.initContainers }}
  initContainers: {{ toJson . }}
  {{- end }}
annotations: {{ toJson $values.annotations }}
env: {{ toJson $values.extraEnv }}
containers: {{ toJson $values.extraContainers }}
volumes: {{ toJson $values.extraVolumes }}
volumeMounts:
  - {name: data, mountPath: /data}
  {{- range $values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- $name := include "kvapp.name" . }}
{{- $storage := .Values.storage | default dict }}
{{- $options := include "kvapp.serverOptions" . | fromYaml }}
{{- $pod := include "kvapp.server" . | fromYaml }}
{{- $pod = merge $pod (dict "component" "server" "options" $options) }}

{{- /* Kubernetes would reject a size change only after Helm has changed other objects. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $present := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- $wanted := $storage.size | default "10Gi" }}
{{- if ne (include "kvapp.bytes" $present) (include "kvapp.bytes" $wanted) }}
{{- fail (print "storage.size: the StatefulSet has " $present ", which Kubernetes cannot change. "
      "Enlarge the claims, run `kubectl delete statefulset " $name " --cascade=orphan`, and "
      "upgrade again: see \"Larger volumes\" in docs/KUBERNETES.md") }}
{{- end }}
{{- end -}}

apiVersion: apps/v1
kind: StatefulSet
{{ include "kvapp.metadata" (dict "root" . "suffix" "") }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ required "replicas is missing" .Values.replicas }}
  # Servers need each other to be ready, so they start together. Updates still wait for each one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "kvapp.selector" (list . "server") | nindent 6 }}
  template:
    {{- include "kvapp.pod" (set $pod "root" .) | nindent 4 }}
  {{- /* This is immutable, so it has no common labels and no version. */}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- range $field := list "labels" "annotations" }}
        {{- with include "kvapp.texts" (list (get $storage $field)) }}
        {{ $field }}:
          {{- . | nindent 10 }}
        {{- end }}
        {{- end }}
      spec:
        {{- include "kvapp.claim" $storage | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "kvapp.metadata" (dict "root" . "suffix" "") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kvapp.selector" (list . "server") | nindent 6 }}
