{{- /*
With `shards`, the templates for one cluster's servers run once for each shard. They then get a copy
of the root context in which `Shard` is its number, as text. Without shards, `Shard` is empty.
All shards share the domain of the pods, and thus the certificate.
*/ -}}

{{- /* The values of `Shard`, as a JSON array */ -}}
{{- define "kvapp.shards" -}}
{{- $count := int .Values.shards }}
{{- if or (eq $count 1) (gt $count 16) }}
{{- fail "shards must be 0, or from 2 to 16" }}
{{- end }}
{{- until $count | toStrings | default (list "") | toJson }}
{{- end }}

{{- /* The name of the data members' StatefulSet */ -}}
{{- define "kvapp.dataName" -}}
{{- $suffix := empty .Shard | ternary "" (print "-shard" .Shard) }}
{{- include "kvapp.shorten" (list (print (include "kvapp.name" .) $suffix) 52) }}
{{- end }}

{{- /* The name of the first pod of the whole release */ -}}
{{- define "kvapp.firstPod" -}}
{{- $first := include "kvapp.shards" . | fromJsonArray | first }}
{{- include "kvapp.dataName" (set (omit . "Shard") "Shard" $first) }}-0
{{- end }}

{{- /* Another number of shards would start empty pods, or drop a shard's keys. */ -}}
{{- define "kvapp.checkShards" -}}
{{- with lookup "v1" "Service" .Release.Namespace (print (include "kvapp.name" .) "-members") }}
{{- $present := get (.metadata.annotations | default dict) "kvapp/shards" | int }}
{{- if ne $present (int $.Values.shards) }}
{{- fail (print "shards: the release has " $present ", and the chart cannot split or merge "
      "shards. Install another release and copy the keys: "
      "see \"Shards\" in docs/KUBERNETES.md") }}
{{- end }}
{{- end }}
{{- end }}
