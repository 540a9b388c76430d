{{- /* A job that runs `kvapp client` with `args`. A job is immutable, so its name has a checksum.
It is not a hook, because `helm install --wait` runs hooks only once the servers are ready. */ -}}
{{- define "kvapp.job" -}}
{{- $pod := include "kvapp.clientPod" (dict "root" .root "component" .component "args" .args
      "annotations" (.root.Values.users).annotations "spec" (dict "restartPolicy" "OnFailure")) }}
{{- $name := printf "%s-%s-%s" (include "kvapp.name" .root) (.name | default .component)
      (sha256sum $pod | trunc 5) -}}
apiVersion: batch/v1
kind: Job
{{ include "kvapp.metadata" (dict "root" .root "component" .component
     "name" (include "kvapp.shorten" (list $name 63))) }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
{{- end }}

{{- if (.Values.users).secret }}
---
# Each upgrade of the release executes the commands again.
{{ include "kvapp.job" (dict "root" . "component" "users" "name" (print "users-" .Release.Revision)
     "args" (list "--quiet" "--timeout" "60000" "--file" "/users/commands")) }}
{{- end }}

{{- if and (int .Values.shards) (not .Values.skipAssemble) }}
---
# Gives new shards their slots. It never uses --force, so it refuses a shard that has lost its data.
{{ include "kvapp.job" (dict "root" . "component" "assemble"
     "args" (list "--timeout" "60000" "shard" "assemble")) }}
{{- end }}

{{- $isManual := eq (include "kvapp.founding" .) "manual" }}
{{- if and $isManual .Release.IsInstall (not .Values.skipFounding) }}
---
# Lets the empty servers found their cluster. It changes nothing if a server has data.
{{ include "kvapp.job" (dict "root" . "component" "found"
     "args" (list "--timeout" "60000" "found")) }}
{{- end }}
