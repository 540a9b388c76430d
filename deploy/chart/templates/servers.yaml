{{- define "kvapp.probe" -}}
{{- if .isSecure -}}
{{- /* Kubernetes' own probes cannot present a certificate, and servers may ask for one. */ -}}
exec: {command: [kvapp, server, --probe, {{ .page }}{{ .shard }}]}
{{- else -}}
httpGet: {path: /health/{{ .page }}, port: http}
{{- end }}
{{- end }}

{{- /* The fields for kvapp.pod that only servers have */ -}}
{{- define "kvapp.server" -}}
{{- $values := .Values }}
{{- $isSecure := eq (include "kvapp.scheme" .) "https" }}
{{- /* With its number, a shard that starts empty waits for its assembly. */}}
{{- $number := .Shard | default (include "kvapp.isLost" . | empty | ternary "" "0") }}
{{- /* As a variable, this would also limit `kubectl exec ... kvapp client` to one shard. */}}
{{- $shard := empty $number | ternary "" (print ", --shard, " (quote $number)) }}
{{- $probe := dict "isSecure" $isSecure "shard" $shard }}
{{- $etcd := get (include "kvapp.options" . | fromYaml) "etcd-port" | int }}
{{- $selector := include "kvapp.members" . | fromYaml }}
{{- $preStop := hasKey $values "preStopSeconds" | ternary $values.preStopSeconds 5 | int }}
{{- $grace := $values.terminationGracePeriodSeconds | default 30 | int }}
{{- if lt $grace (add $preStop 10) }}
{{- fail "terminationGracePeriodSeconds must be at least preStopSeconds plus 10 for shutdown" }}
{{- end -}}
container:
  args: [server{{ $shard }}]
  ports:
    - {name: members, containerPort: 8080}
    - {name: client, containerPort: 9080}
    - {name: http, containerPort: 10080}
    {{- if and $etcd (eq (toString .Shard) "0") }}
    - {name: etcd, containerPort: {{ $etcd }}}
    {{- end }}
  # A server whose peers are down is still alive: a restart would not bring them back.
  livenessProbe:
    {{- include "kvapp.probe" (set $probe "page" "live") | nindent 4 }}
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
  # A ready server votes and has all data. So an update or a drain may stop the next one.
  readinessProbe:
    {{- include "kvapp.probe" (set $probe "page" "voter") | nindent 4 }}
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
            labelSelector: {{ toJson $selector }}
        {{- end }}
    {{- end }}
  {{- with $values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- range . }}
    {{- $pods := .labelSelector | default $selector }}
    {{- $usual := dict "maxSkew" 1 "whenUnsatisfiable" "DoNotSchedule" "labelSelector" $pods }}
    - {{ mergeOverwrite $usual . | toJson }}
    {{- end }}
  {{- end }}
  {{- with $values.initContainers }}
  initContainers: {{ toJson . }}
  {{- end }}
annotations: {{ toJson $values.annotations }}
env:
  - name: KVAPP_FOUNDING
    {{- if and (include "kvapp.isSplitOff" .) (not (include "kvapp.isLost" .)) }}
    {{- /* These servers must stay empty until their split. */}}
    value: manual
    {{- else }}
    valueFrom:
      configMapKeyRef: {name: {{ print (include "kvapp.name" .) "-founding" }}, key: founding}
    {{- end }}
  {{- range $values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
containers: {{ toJson $values.extraContainers }}
volumes: {{ toJson $values.extraVolumes }}
volumeMounts:
  - {name: data, mountPath: /data}
  {{- range $values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- /* (list ROOT COMPONENT): the StatefulSet of the data members ("server") or the witness */ -}}
{{- define "kvapp.statefulSet" -}}
{{- $root := first . }}
{{- $isWitness := eq (last .) "witness" }}
{{- $name := include ($isWitness | ternary "kvapp.witnessName" "kvapp.dataName") $root }}
{{- $replicas := required "replicas is missing" $root.Values.replicas }}
{{- $storage := $root.Values.storage | default dict }}
{{- $options := include "kvapp.serverOptions" $root | fromYaml }}
{{- if $isWitness }}
{{- $root = set (omit $root "Values") "Values" (include "kvapp.witnessValues" $root | fromYaml) }}
{{- $replicas = min $replicas 1 }}
{{- $_ := set $options "witness" "yes" }}
{{- end }}
{{- $pod := include "kvapp.server" $root | fromYaml }}
{{- $pod = merge $pod (dict "component" (last .) "options" $options) }}
{{- $pod = include "kvapp.pod" (set $pod "root" $root) }}
{{- $annotations := dict }}
{{- if $isWitness }}
{{- /* witness_restart.yaml selects an outdated pod by this label. */}}
{{- $labeled := fromYaml $pod }}
{{- $_ := set $labeled.metadata.labels "kvapp/revision" (print "r" (sha256sum $pod | trunc 12)) }}
{{- $pod = toYaml $labeled }}
{{- else }}
{{- include "kvapp.checkQuorum" (list $root (sha256sum $pod)) }}
{{- if ($root.Values.witness).enabled }}
{{- $_ := set $annotations "checksum/pod" (sha256sum $pod) }}
{{- end }}
{{- end }}

{{- /* Kubernetes would reject a size change only after Helm has changed other objects. */}}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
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
{{ include "kvapp.metadata" (dict "root" $root "name" $name "annotations" $annotations) }}
spec:
  serviceName: {{ include "kvapp.name" $root }}-members
  replicas: {{ $replicas }}
  {{- if $isWitness }}
  # A rolling update would stop the witness and a data member at the same time.
  updateStrategy: {type: OnDelete}
  {{- end }}
  # Servers need each other to be ready, so they start together. Updates still wait for each one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "kvapp.selector" . | nindent 6 }}
  template:
    {{- $pod | nindent 4 }}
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
{{- end }}

{{- include "kvapp.checkShards" . }}
{{- range $index, $shard := include "kvapp.shards" . | fromJsonArray }}
{{- $root := set (omit $ "Shard") "Shard" $shard }}
{{- if $index }}
---
{{ end }}
{{- include "kvapp.statefulSet" (list $root "server") }}
{{- if ($.Values.witness).enabled }}
---
{{ include "kvapp.statefulSet" (list $root "witness") }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "kvapp.metadata" (dict "root" $root "name" (include "kvapp.dataName" $root)) }}
spec:
  maxUnavailable: 1
  selector:
    {{- include "kvapp.members" $root | nindent 4 }}
{{- end }}
