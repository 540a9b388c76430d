{{- /*
The templates for one cluster's servers run once for each shard. They then get a copy of the root
context in which `Shard` is its number, as text. All shards share the domain of the pods, and thus
the certificate.

The first shards are those of `shards`, and `splits` appends more. With `shards: 0`, the first one's
`Shard` is empty, even after a split: its StatefulSet cannot be renamed. Raising `splits` changes no
existing pod, because servers and clients learn of later shards from the cluster.
*/ -}}

{{- /* The values of `Shard` at installation, as a JSON array */ -}}
{{- define "kvapp.firstShards" -}}
{{- $count := int .Values.shards }}
{{- if or (eq $count 1) (gt $count 16) }}
{{- fail "shards must be 0, or from 2 to 16" }}
{{- end }}
{{- until $count | toStrings | default (list "") | toJson }}
{{- end }}

{{- /* All values of `Shard`, as a JSON array */ -}}
{{- define "kvapp.shards" -}}
{{- $first := include "kvapp.firstShards" . | fromJsonArray }}
{{- $count := add (len $first) (int .Values.splits) | int }}
{{- if gt $count 16 }}
{{- fail (print "splits: a cluster has at most 16 shards, so use at most " (sub 16 (len $first))) }}
{{- end }}
{{- untilStep (len $first) $count 1 | toStrings | concat $first | toJson }}
{{- end }}

{{- /* true if a split creates this shard, otherwise empty */ -}}
{{- define "kvapp.isSplitOff" -}}
{{- if ge (int .Shard) (max 1 (int .Values.shards)) }}true{{ end }}
{{- end }}

{{- /* true if this shard is in `lostShards`, otherwise empty */ -}}
{{- define "kvapp.isLost" -}}
{{- if has (toString (int .Shard)) (.Values.lostShards | default list | toStrings) }}true{{ end }}
{{- end }}

{{- /*
(list ROOT COMPONENT): the component's label. Without `shards`, the first servers' selectors name no
shard, and some are immutable. So the servers of later shards need other labels.
*/ -}}
{{- define "kvapp.component" -}}
{{- $root := first . }}
{{- if and $root.Shard (not (int $root.Values.shards)) (has (last .) (list "server" "witness")) -}}
shard-
{{- end }}
{{- last . | default "" }}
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

{{- /* The hosts of this shard, as arguments of `kvapp client shard split` */ -}}
{{- define "kvapp.splitHosts" -}}
{{- $words := include "kvapp.addresses" . | replace "$(NAMESPACE)" .Release.Namespace
      | replace ":8080" "" | splitList ",\n" }}
{{- if (.Values.witness).enabled }}
{{- $words = append (initial $words) (print "--witness " (last $words)) }}
{{- end }}
{{- join " " $words }}
{{- end }}

{{- /* Another `shards` would start empty clusters, and fewer shards would drop their keys. */ -}}
{{- define "kvapp.checkShards" -}}
{{- $namespace := .Release.Namespace }}
{{- $see := ": see \"Shards\" in docs/KUBERNETES.md" }}
{{- $count := include "kvapp.shards" . | fromJsonArray | len }}
{{- range .Values.lostShards }}
{{- if or (eq $count 1) (ge (int .) $count) }}
{{- fail (print "lostShards: this release has no shard " . $see) }}
{{- end }}
{{- end }}
{{- with lookup "v1" "Service" $namespace (print (include "kvapp.name" .) "-members") }}
{{- $annotations := .metadata.annotations | default dict }}
{{- $present := get $annotations "kvapp/shards" | int }}
{{- if ne $present (int $.Values.shards) }}
{{- fail (print "shards: the release was installed with " $present ", which cannot change. Keep "
      "that value, and raise splits to add a shard" $see) }}
{{- end }}
{{- range untilStep $count (get $annotations "kvapp/splits" | add (max 1 $present) | int) 1 }}
{{- $name := include "kvapp.dataName" (set (omit $ "Shard") "Shard" (toString .)) }}
{{- if lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- fail (print "splits: this would remove shard " . ", but shards never merge. Keep splits at "
      (get $annotations "kvapp/splits") ". Only if `kvapp client shard list` does not show that "
      "shard, run `kubectl delete statefulset " $name "` and upgrade again" $see) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
