{{- $source := include "kvapp.generatedPassword" . }}
{{- $hasClients := or (.Values.backup).enabled (int .Values.shards) (int .Values.splits)
      (.Values.monitoring).servers }}
{{- if and (eq $source "volume") $hasClients }}
{{- fail (print "users.generateSecret: backups, shards and monitoring need the password in a "
      "secret; set users.secret") }}
{{- end }}
{{- if eq $source "secret" }}
{{- $name := (include "kvapp.passwordSecret" . | fromYaml).name }}
{{- $present := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict -}}
# The default user's password. Like the volumes, it outlives the release. `helm template` draws a
# new one each time, so the secret is immutable: applying that fails instead of losing this one.
apiVersion: v1
kind: Secret
{{ include "kvapp.metadata" (dict "root" . "name" $name
     "annotations" (dict "helm.sh/resource-policy" "keep")) }}
immutable: true
data:
  password: {{ $present.password | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
