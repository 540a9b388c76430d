{{- /* The options of kvapp. The pods get them as variables. */ -}}

{{- /* The value `options`, with the names and the values that kvapp takes */ -}}
{{- define "kvapp.options" -}}
{{- $known := regexFindAll "\\S+" (.Files.Get "files/options.txt") -1 }}
{{- $fixed := dict "http-port" "10080" "client-port-offset" "1000" }}
{{- $mayBeEmpty := list "notify-keyspace-events" "changes-stream" }}
{{- $options := dict }}
{{- range $key, $value := .Values.options }}
{{- $name := lower $key | replace "_" "-" }}
{{- if eq $name "shard" }}
{{- fail (print "options." $key ": this would apply to all servers; use shards") }}
{{- end }}
{{- if not (has $name $known) }}
{{- fail (print "options." $key ": unknown option; see `kvapp server --help`") }}
{{- end }}
{{- if eq $name "witness" }}
{{- fail (print "options." $key ": this would apply to all servers; use witness.enabled") }}
{{- end }}
{{- if kindIs "bool" $value }}
{{- /* YAML parses yes, no and off as booleans. */}}
{{- $words := eq $name "tls" | ternary (list "require" "off") (list "yes" "no") }}
{{- $value = ternary (first $words) (last $words) $value }}
{{- else if kindIs "slice" $value }}
{{- $value = join "," $value }}
{{- else if and (eq (toString $value) "") (has $name $mayBeEmpty) }}
{{- /* kvapp ignores an empty variable, but takes quotes as an empty value. */}}
{{- $value = `""` }}
{{- end }}
{{- if and (hasKey $fixed $name) (ne (toString $value) (get $fixed $name)) }}
{{- fail (print "options." $key ": the services and probes need " (get $fixed $name)) }}
{{- end }}
{{- $_ := set $options $name $value }}
{{- end }}
{{- include "kvapp.texts" (list $options) }}
{{- end }}

{{- /* The names of the files in tls.secret */ -}}
{{- define "kvapp.tlsFiles" -}}
{{- $tls := .Values.tls }}
{{- $first := include "kvapp.firstPod" . }}
{{- $certificate := $tls.certificate | default "tls.crt" }}
{{- $key := $tls.key | default "tls.key" -}}
authority: {{ $tls.authority | default "ca.crt" | quote }}
certificate: {{ quote $certificate }}
key: {{ quote $key }}
{{- /* If clients need a certificate, the chart's clients present the first server's. */}}
{{- if eq (get (include "kvapp.options" . | fromYaml) "tls-clients") "required" }}
{{- range $field, $file := dict "clientCertificate" $certificate "clientKey" $key }}
{{- $file = $file | replace "$(POD_NAME)" $first | replace "$(NAMESPACE)" $.Release.Namespace }}
{{ $field }}: {{ quote $file }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The addresses of the cluster's servers, or of one shard's */ -}}
{{- define "kvapp.addresses" -}}
{{- $servers := list }}
{{- range until (int .Values.replicas) }}
{{- $host := printf "%s-%d.%s" (include "kvapp.dataName" $) . (include "kvapp.domain" $) }}
{{- $servers = append $servers (print $host ":8080") }}
{{- end }}
{{- if (.Values.witness).enabled }}
{{- $host := printf "%s-0.%s" (include "kvapp.witnessName" .) (include "kvapp.domain" .) }}
{{- $servers = append $servers (print $host ":8080") }}
{{- end }}
{{- join ",\n" $servers }}
{{- end }}

{{- /* What servers and clients must know: the servers, and the login. The list ends
with the first shards or with the pod's own, so that a later split does not restart the pod. */ -}}
{{- define "kvapp.commonOptions" -}}
{{- $shards := include "kvapp.firstShards" . | fromJsonArray }}
{{- if include "kvapp.isSplitOff" . }}
{{- $shards = slice (include "kvapp.shards" . | fromJsonArray) 0 (add1 .Shard) }}
{{- end }}
{{- $lists := list }}
{{- range $shards }}
{{- $lists = append $lists (include "kvapp.addresses" (set (omit $ "Shard") "Shard" .)) }}
{{- end -}}
cluster: {{ join "/\n" $lists | quote }}
{{ include "kvapp.clientLogin" . }}
{{- end }}

{{- define "kvapp.clientOptions" -}}
{{ include "kvapp.commonOptions" . }}
{{ include "kvapp.clientTls" . }}
{{- end }}

{{- define "kvapp.serverOptions" -}}
{{- $chart := include "kvapp.chartOptions" . | fromYaml }}
{{- $options := mergeOverwrite $chart (include "kvapp.options" . | fromYaml) }}
{{- $names := list (include "kvapp.httpNames" .) (get $options "http-names") }}
{{- set $options "http-names" (compact $names | join ",") | toYaml }}
{{- end }}

{{- /* All DNS names that resolve to a server: its pod's, and its services' */ -}}
{{- define "kvapp.httpNames" -}}
{{- $name := include "kvapp.name" . }}
{{- $domain := .Values.clusterDomain | default "cluster.local" | trimAll "." }}
{{- $names := list "$(POD_NAME)" }}
{{- $hosts := list (print "$(POD_NAME)." $name "-members") (print $name "-members") $name }}
{{- range $host := append $hosts (include "kvapp.dataName" .) | uniq }}
{{- $names = append $names $host }}
{{- range list "" ".svc" (print ".svc." $domain) }}
{{- $names = append $names (print $host ".$(NAMESPACE)" .) }}
{{- end }}
{{- end }}
{{- join ",\n" $names }}
{{- end }}

{{- /* The URL scheme of the servers' HTTP port */ -}}
{{- define "kvapp.scheme" -}}
{{- $options := include "kvapp.serverOptions" . | fromYaml }}
{{- and (hasKey $options "tls-cert") (ne (get $options "tls") "off") | ternary "https" "http" }}
{{- end }}

{{- /* The options that the chart gives to servers */ -}}
{{- define "kvapp.chartOptions" -}}
{{ include "kvapp.commonOptions" . }}
bind: $(POD_NAME).{{ include "kvapp.domain" . }}:8080
listen: "[::]:8080"
http-host: "::"
data-dir: /data
replace-lost: "yes"
{{- /* Unlike requirepass-file, the initial password never locks out the clients of a running
cluster. Servers ignore it without protected mode. */}}
{{- $given := include "kvapp.options" . | fromYaml }}
{{- if eq (include "kvapp.generatedPassword" .) "volume" }}
initial-password-file: /data/password
{{- else if (.Values.users).secret }}
{{- if ne (get $given "protected-mode") "no" }}
initial-password-file: /users/password
{{- else if not (pick $given "requirepass" "initial-admin") }}
requirepass-file: /users/password
{{- end }}
{{- end }}
{{- if (.Values.tls).secret }}
{{- $files := include "kvapp.tlsFiles" . | fromYaml }}
tls: {{ .Values.tls.mode | default "require" | quote }}
tls-ca: /tls/{{ $files.authority }}
tls-cert: /tls/{{ $files.certificate }}
tls-key: /tls/{{ $files.key }}
{{- end }}
{{- if (.Values.ingress).enabled }}
{{- $scheme := empty .Values.ingress.tlsSecret | ternary "http" "https" }}
http-url: {{ $scheme }}://{{ .Values.ingress.host }}{{ include "kvapp.pagePath" . }}
{{- end }}
{{- end }}

{{- /* The path of the console at the ingress */ -}}
{{- define "kvapp.pagePath" -}}
/{{ if int .Shard }}shard/{{ .Shard }}/{{ end }}
{{- end }}
