{{- /* (list ROOT COMPONENT): the fields that all services have */ -}}
{{- define "kvapp.service" -}}
{{- if (first .).Values.ipv6 -}}
ipFamilyPolicy: PreferDualStack
{{ end -}}
selector:
  {{- include "kvapp.selector" . | nindent 2 }}
{{- end }}

{{- $service := .Values.service | default dict }}
{{- $count := int .Values.shards }}
{{- $annotations := eq $count 0 | ternary dict (dict "kvapp/shards" $count) }}
{{- $splits := int .Values.splits }}
{{- if $splits }}
{{- $_ := set $annotations "kvapp/splits" $splits }}
{{- end -}}

# Gives each server a DNS name even before it is ready: servers need each other to become ready.
apiVersion: v1
kind: Service
{{ include "kvapp.metadata" (dict "root" . "suffix" "-members" "component" "members"
     "annotations" $annotations) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  {{- /* Witnesses and later shards share this domain, and thus the certificate. A service cannot
  select two components, and a new label would take the names of running pods away. So it selects
  the whole release, whose other pods have none of these ports. */}}
  {{- $component := or (.Values.witness).enabled $splits | empty | ternary "server" "" }}
  {{- include "kvapp.service" (list . $component) | nindent 2 }}
  # Without appProtocol, a service mesh would guess the protocol.
  ports:
    - {name: members, port: 8080, targetPort: members, appProtocol: tcp}
    - {name: client, port: 9080, targetPort: client, appProtocol: tcp}
    - {name: http, port: 10080, targetPort: http, appProtocol: {{ include "kvapp.scheme" . }}}
    {{- if or $count $splits }}
    - {name: direct, port: 12080, appProtocol: tcp}
    {{- end }}
---
# One address for clients: any server accepts requests from Redis clients.
apiVersion: v1
kind: Service
{{ include "kvapp.metadata" (dict "root" . "suffix" "" "component" "clients"
     "annotations" $service.annotations) }}
spec:
  {{- $spec := include "kvapp.service" (list . "server") | fromYaml }}
  {{- $_ := set $spec "type" ($service.type | default "ClusterIP") }}
  {{- $_ := set $spec "ports" (list
        (dict "name" "redis" "port" 6379 "targetPort" "client" "appProtocol" "tcp")
        (dict "name" "client" "port" 9080 "targetPort" "client" "appProtocol" "tcp")) }}
  {{- with get (include "kvapp.options" . | fromYaml) "etcd-port" | int }}
  {{- /* Only the pods of shard 0 name this port, so only they get its connections. */}}
  {{- $target := eq $count 0 | ternary . "etcd" }}
  {{- $_ := set $spec "ports" (append $spec.ports
        (dict "name" "etcd" "port" . "targetPort" $target "appProtocol" "tcp")) }}
  {{- end }}
  {{- mergeOverwrite $spec ($service.spec | default dict) | toYaml | nindent 2 }}
{{- range include "kvapp.shards" . | fromJsonArray | compact }}
{{- $root := set (omit $ "Shard") "Shard" . }}
---
# For clients that need one shard: Redis replicas, and etcd clients, whose keys are in shard 0.
apiVersion: v1
kind: Service
{{ include "kvapp.metadata" (dict "root" $root "name" (include "kvapp.dataName" $root)
     "component" "clients") }}
spec:
  {{- include "kvapp.service" (list $root "server") | nindent 2 }}
  ports:
    - {name: redis, port: 6379, targetPort: client, appProtocol: tcp}
    - {name: client, port: 9080, targetPort: client, appProtocol: tcp}
{{- end }}
