{{- if and (int .Values.shards) (not .Values.skipAssemble) }}
{{- $pod := include "kvapp.clientPod" (dict "root" . "component" "assemble"
      "args" (list "--timeout" "60000" "shard" "assemble")
      "annotations" (.Values.users).annotations "spec" (dict "restartPolicy" "OnFailure")) }}
{{- /* A job is immutable, so the name has a checksum. */}}
{{- $name := printf "%s-assemble-%s" (include "kvapp.name" .) (sha256sum $pod | trunc 5) -}}
# Gives new shards their slots. It never uses --force, so it refuses a shard that has lost its data.
# It is not a hook: it must also run after `helm template`.
apiVersion: batch/v1
kind: Job
{{ include "kvapp.metadata" (dict "root" . "component" "assemble"
     "name" (include "kvapp.shorten" (list $name 63))) }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
{{- end }}
