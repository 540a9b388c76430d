{{- /*
Without `shards`, the first servers have no --shard. This keeps them from forming a new cluster if
they lose all their volumes after a split. They read it when they start, so no pod has to restart.
*/ -}}
{{- $replaces := eq (get (include "kvapp.serverOptions" . | fromYaml) "replace-lost") "yes" }}
{{- if and (int .Values.splits) (not (int .Values.shards)) $replaces -}}
{{- $lists := list }}
{{- range include "kvapp.shards" . | fromJsonArray | rest }}
{{- $lists = append $lists (include "kvapp.addresses" (set (omit $ "Shard") "Shard" .)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
{{ include "kvapp.metadata" (dict "root" . "suffix" "-added-shards") }}
data:
  addresses: {{ join "/\n" $lists | replace "$(NAMESPACE)" .Release.Namespace | quote }}
{{- end }}
