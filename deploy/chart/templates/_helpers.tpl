{{- /*
Names, labels and the conversion of values.

`helm upgrade --reuse-values` gives the templates only the values of the installed version. So any
value or group of values may be missing, and the templates know the defaults of the newer ones.
*/ -}}

{{- /* (list NAME LENGTH): a name that is too long ends in a checksum, so that names differ. */ -}}
{{- define "kvapp.shorten" -}}
{{- $name := first . }}
{{- if gt (len $name) (last .) }}
{{- $name | trunc (sub (last .) 9 | int) | trimSuffix "-" }}-{{ sha256sum $name | trunc 8 }}
{{- else }}
{{- $name }}
{{- end }}
{{- end }}

{{- /* The name of a StatefulSet has at most 52 characters, and that of a Service has no dot and
begins with a letter. */ -}}
{{- define "kvapp.name" -}}
{{- $name := print .Release.Name (contains "kvapp" .Release.Name | ternary "" "-kvapp") }}
{{- $name = .Values.fullnameOverride | default $name | replace "." "-" }}
{{- include "kvapp.shorten" (list (regexReplaceAll "^[0-9]" $name "kv-${0}") 52) }}
{{- end }}

{{- /* The domain of the servers' names. Kubernetes replaces $(NAMESPACE). */ -}}
{{- define "kvapp.domain" -}}
{{ include "kvapp.name" . }}-members.$(NAMESPACE).svc
{{- end }}

{{- /* A value as it was written. Helm would print a large number as a power of ten. */ -}}
{{- define "kvapp.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{- /* (list MAP...): one map whose values are all text. Later maps take precedence. */ -}}
{{- define "kvapp.texts" -}}
{{- $all := dict }}
{{- range compact . }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $_ := set $all $key (include "kvapp.text" $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- if $all }}{{ toYaml $all }}{{ end }}
{{- end }}

{{- /* (list ROOT COMPONENT): the labels that select a component; with "", the whole release. */ -}}
{{- define "kvapp.selector" -}}
app.kubernetes.io/name: kvapp
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- with include "kvapp.component" . }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- with (first .).Shard }}
kvapp/shard: {{ quote . }}
{{- end }}
{{- end }}

{{- /* The label selector for one shard's servers, including the witness. Without `Shard`, it
selects the servers of all shards. */ -}}
{{- define "kvapp.members" -}}
{{- $roots := list . }}
{{- if and (not (hasKey . "Shard")) (int .Values.splits) }}
{{- $roots = append $roots (set (omit . "Shard") "Shard" "1") }}
{{- end }}
{{- $components := list }}
{{- range $roots }}
{{- $components = append $components (include "kvapp.component" (list . "server")) }}
{{- if (.Values.witness).enabled }}
{{- $components = append $components (include "kvapp.component" (list . "witness")) }}
{{- end }}
{{- end }}
{{- $components = uniq $components -}}
matchLabels:
{{- if rest $components }}
  {{- include "kvapp.selector" (list . "") | nindent 2 }}
matchExpressions:
  - {key: app.kubernetes.io/component, operator: In, values: [{{ join ", " $components }}]}
{{- else }}
  {{- include "kvapp.selector" (list . "server") | nindent 2 }}
{{- end }}
{{- end }}

{{- /*
The metadata of an object or a pod.
  root                 the context of the chart
  suffix               what follows the chart's name; without it and `name`, there is no name
  name                 the full name
  component            for the label, optional
  labels, annotations  extra entries, optional
*/ -}}
{{- define "kvapp.metadata" -}}
{{- $values := .root.Values }}
{{- $own := include "kvapp.selector" (list .root .component) | fromYaml }}
{{- $_ := set $own "app.kubernetes.io/version" .root.Chart.AppVersion -}}
metadata:
  {{- if or .name (hasKey . "suffix") }}
  name: {{ .name | default (print (include "kvapp.name" .root) .suffix) | quote }}
  {{- /* deploy/kubernetes.yaml sets no namespace, so it works in any. */}}
  {{- if ne .root.Release.Namespace "default" }}
  namespace: {{ .root.Release.Namespace | quote }}
  {{- end }}
  {{- end }}
  labels:
    {{- include "kvapp.texts" (list $values.commonLabels .labels $own) | nindent 4 }}
  {{- with include "kvapp.texts" (list $values.commonAnnotations .annotations) }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
{{- end }}

{{- /* The spec of a volume claim, from a group of values with `size` and `class` */ -}}
{{- define "kvapp.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .class }}
storageClassName: {{ eq . "-" | ternary "" . | quote }}
{{- end }}
resources:
  requests:
    storage: {{ include "kvapp.text" (.size | default "10Gi") | quote }}
{{- end }}

{{- /* The number of bytes in a size such as 10Gi. Kubernetes stores 1024Mi as 1Gi. */ -}}
{{- define "kvapp.bytes" -}}
{{- $size := include "kvapp.text" . }}
{{- $bytes := regexFind "^[0-9.]+" $size }}
{{- range $power, $unit := list "K" "M" "G" "T" "P" }}
{{- if contains $unit (upper $size) }}
{{- range until (add1 $power | int) }}
{{- $bytes = mulf $bytes (hasSuffix "i" $size | ternary 1024 1000) }}
{{- end }}
{{- end }}
{{- end }}
{{- ceil $bytes | int64 }}
{{- end }}

{{- /* (list ROOT MINOR): true from Kubernetes 1.MINOR on, otherwise empty */ -}}
{{- define "kvapp.since" -}}
{{- $version := (first .).Capabilities.KubeVersion.Version }}
{{- if semverCompare (printf ">=1.%d.0-0" (last .)) $version }}true{{ end }}
{{- end }}

{{- /* How a cluster without users.secret gets its password: "secret", from password.yaml; "volume",
from its first server; or "", if the options decide. */ -}}
{{- define "kvapp.generatedPassword" -}}
{{- $options := include "kvapp.options" . | fromYaml }}
{{- $isSet := pick $options "requirepass" "requirepass-file" "initial-admin"
      "initial-password-file" }}
{{- if not (or (.Values.users).secret $isSet (eq (get $options "protected-mode") "no")) }}
{{- eq (toString (.Values.users).generateSecret) "false" | ternary "volume" "secret" }}
{{- end }}
{{- end }}

{{- /* The option `founding`. A job cannot log in with a password that is on a volume. That
password is lost with the data, so applications cannot log in to a second cluster either. */ -}}
{{- define "kvapp.founding" -}}
{{- $usual := eq (include "kvapp.generatedPassword" .) "volume" | ternary "automatic" "manual" }}
{{- get (include "kvapp.options" . | fromYaml) "founding" | default $usual }}
{{- end }}

{{- /* The `name` and `key` of the secret with the default user's password, if there is one. Every
pod mounts it as /users/password. */ -}}
{{- define "kvapp.passwordSecret" -}}
{{- if (.Values.users).secret -}}
name: {{ quote .Values.users.secret }}
key: {{ .Values.users.passwordKey | default "password" | quote }}
{{- else if eq (include "kvapp.generatedPassword" .) "secret" -}}
name: {{ print (include "kvapp.name" .) "-password" | quote }}
key: password
{{- end }}
{{- end }}

{{- /* The options with which kvapp's clients log in, also under `kubectl exec` in a server's pod.
They fall back to initial-password-file, so a password in extraEnv takes precedence over it. */ -}}
{{- define "kvapp.clientLogin" -}}
{{- if (.Values.users).secret -}}
password-file: /users/password
{{- else if include "kvapp.passwordSecret" . -}}
initial-password-file: /users/password
{{- else }}
{{- with get (include "kvapp.options" . | fromYaml) "requirepass" -}}
password: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The TLS options of a client. kvapp.clientPod has these, the login, and their volumes. */ -}}
{{- define "kvapp.clientTls" -}}
{{- if (.Values.tls).secret }}
{{- $files := include "kvapp.tlsFiles" . | fromYaml -}}
tls: {{ .Values.tls.mode | default "require" | quote }}
tls-ca: /tls/{{ $files.authority }}
{{- if $files.clientKey }}
tls-cert: /tls/{{ $files.clientCertificate }}
tls-key: /tls/{{ $files.clientKey }}
{{- end }}
{{- end }}
{{- end }}
