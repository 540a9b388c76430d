{{- if (.Values.users).secret }}
{{- $pod := include "kvapp.clientPod" (dict "root" . "component" "users"
      "args" (list "--quiet" "--timeout" "60000" "--file" "/users/commands")
      "annotations" .Values.users.annotations "spec" (dict "restartPolicy" "OnFailure")) }}
{{- /* A job is immutable. `helm template` has no revisions, so the name has a checksum. */}}
{{- $name := printf "%s-users-%d-%s" (include "kvapp.name" .) .Release.Revision
      (sha256sum $pod | trunc 5) -}}
# Each upgrade of the release executes the commands again.
apiVersion: batch/v1
kind: Job
{{ include "kvapp.metadata" (dict "root" . "component" "users"
     "name" (include "kvapp.shorten" (list $name 63))) }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
{{- end }}
