{{- /* (list BACKUP CLAIM): the fields for kvapp.clientPod that configure the destination */ -}}
{{- define "kvapp.backupDestination" -}}
{{- $backup := first . }}
{{- $hasFiles := and $backup.bucket (or $backup.credentialsKey $backup.authorityKey) }}
{{- if not $backup.bucket }}
{{- if or $backup.secret $backup.endpoint }}
{{- fail "backup.secret and backup.endpoint need backup.bucket, or backups would go to a volume" }}
{{- end -}}
volumes: [{name: backups, persistentVolumeClaim: {claimName: {{ last . | quote }}}}]
volumeMounts: [{name: backups, mountPath: /backups}]
env: {{ toJson $backup.extraEnv }}
{{- else }}
{{- $secret := $backup.secret | default "" }}
{{- if not (or $secret $backup.serviceAccountName) }}
{{- fail "backup.bucket needs backup.secret, or backup.serviceAccountName with a role" }}
{{- else if and $hasFiles (not $secret) }}
{{- fail "backup.credentialsKey and backup.authorityKey need backup.secret" }}
{{- end -}}
secret: {{ quote $secret }}
volumes:
  - {name: temporary, emptyDir: {}}
  {{- if $hasFiles }}
  - {name: bucket, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
  {{- end }}
volumeMounts:
  - {name: temporary, mountPath: /data}
  {{- if $hasFiles }}
  - {name: bucket, mountPath: /bucket, readOnly: true}
  {{- end }}
env:
  - {name: TMPDIR, value: /data}
  {{- with $backup.region }}
  - {name: AWS_REGION, value: {{ quote . }}}
  {{- end }}
  {{- with $backup.endpoint }}
  - {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
  {{- end }}
  {{- with $backup.authorityKey }}
  - {name: AWS_CA_BUNDLE, value: /bucket/{{ . }}}
  {{- end }}
  {{- with $backup.encryption }}
  - {name: AWS_S3_SSE, value: {{ quote . }}}
  {{- end }}
  {{- with $backup.kmsKey }}
  - {name: AWS_S3_SSE_KMS_KEY_ID, value: {{ quote . }}}
  {{- end }}
  {{- if $backup.credentialsKey }}
  - {name: AWS_SHARED_CREDENTIALS_FILE, value: /bucket/{{ $backup.credentialsKey }}}
  {{- else if $secret }}
  {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" "AWS_SESSION_TOKEN" }}
  {{- $isOptional := or (hasSuffix "TOKEN" .) (not (empty $backup.serviceAccountName)) }}
  - name: {{ . }}
    valueFrom:
      secretKeyRef: {name: {{ quote $secret }}, key: {{ . }}, optional: {{ $isOptional }}}
  {{- end }}
  {{- end }}
  {{- range $backup.extraEnv }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}

{{- $backup := .Values.backup | default dict }}
{{- if $backup.enabled }}
{{- $name := include "kvapp.shorten" (list (print (include "kvapp.name" .) "-backup") 52) }}
{{- $metadata := include "kvapp.metadata" (dict "root" . "name" $name) }}
{{- $selector := include "kvapp.selector" (list . "backup") | fromYaml }}
{{- $claim := $backup.claim | default (print (include "kvapp.name" .) "-backups") }}
{{- $pod := include "kvapp.backupDestination" (list $backup $claim) | fromYaml }}
{{- $_ := set (set $pod "root" .) "annotations" $backup.annotations }}
{{- $_ := set $pod "serviceAccountName" $backup.serviceAccountName }}
{{- $once := list "backup" "--keep" (include "kvapp.text" ($backup.keep | default 24))
      ($backup.bucket | default "/backups") }}
{{- $jobSpec := dict "restartPolicy" "Never" }}
{{- if and $backup.schedule $backup.logEvery }}
{{- fail "backup.logEvery needs a pod that keeps running: use backup.every, not backup.schedule" }}
{{- end }}

{{- if not $backup.schedule }}
{{- $every := $backup.every | default "1h" }}
{{- $log := empty $backup.logEvery | ternary list (list "--log-every" $backup.logEvery) }}
{{- $regular := concat (initial $once) $log (list "--every" $every (last $once)) }}
{{- if not $backup.bucket }}
{{- /* A job can mount the volume only on the node of this pod. */}}
{{- $beside := dict "topologyKey" "kubernetes.io/hostname"
      "labelSelector" (dict "matchLabels" $selector) }}
{{- $_ := set $jobSpec "affinity" (dict "podAffinity"
      (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $beside))) }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
{{ $metadata }}
spec:
  replicas: 1
  strategy: {type: Recreate} # Only one node can mount the volume.
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  template:
    {{- $_ := set (set $pod "component" "backup") "args" $regular }}
    {{- include "kvapp.clientPod" (set $pod "spec" (dict "restartPolicy" "Always")) | nindent 4 }}
{{- end }}
---
# Without backup.schedule, this never runs automatically. Use it for on-demand backups:
# kubectl create job --from cronjob/{{ $name }} NAME
apiVersion: batch/v1
kind: CronJob
{{ $metadata }}
spec:
  suspend: {{ empty $backup.schedule }}
  schedule: {{ $backup.schedule | default "@yearly" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    {{- include "kvapp.metadata" (dict "root" . "component" "backup-job") | nindent 4 }}
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 10800 # A job that hangs would prevent all later ones.
      template:
        {{- $_ := set (set $pod "component" "backup-job") "args" $once }}
        {{- include "kvapp.clientPod" (set $pod "spec" $jobSpec) | nindent 8 }}
{{- if not (or $backup.claim $backup.bucket) }}
---
# `helm uninstall` keeps the backups.
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "kvapp.metadata" (dict "root" . "name" $claim
     "annotations" (dict "helm.sh/resource-policy" "keep")) }}
spec:
  {{- include "kvapp.claim" $backup | nindent 2 }}
{{- end }}
{{- end }}
