{{- /*
The metadata and the spec of any pod of the chart. Its first container runs kvapp.
  root, name, component, annotations   as for kvapp.metadata
  options                              of kvapp, by their names
  env, volumes, volumeMounts           lists of extra entries, optional
  secret                               one more secret that the pod reads, optional
  serviceAccountName                   replaces the value of that name, optional
  container, spec                      more fields of the container and of the spec
  containers                           more containers, optional
*/ -}}
{{- define "kvapp.pod" -}}
{{- $values := .root.Values }}
{{- $annotations := deepCopy (.annotations | default dict) }}
{{- with include "kvapp.checksum" . }}
{{- $_ := set $annotations "checksum/secrets" . }}
{{- end }}
{{- $more := dict "labels" $values.podLabels "annotations" $annotations }}
{{- include "kvapp.metadata" (merge $more (pick . "root" "name" "component")) }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with .serviceAccountName | default $values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- with ($values.image).pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $values.priorityClass }}
  priorityClassName: {{ quote . }}
  {{- end }}
  {{- with include "kvapp.texts" (list $values.nodeSelector) }}
  nodeSelector:
    {{- . | nindent 4 }}
  {{- end }}
  {{- with $values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- $security := include "kvapp.security" .root | fromYaml }}
  securityContext:
    {{- mergeOverwrite $security.pod ($values.podSecurityContext | default dict)
        | toYaml | nindent 4 }}
  {{- $nodes := pick ($values.affinity | default dict) "nodeAffinity" }}
  {{- merge (empty $nodes | ternary dict (dict "affinity" $nodes)) .spec | toYaml | nindent 2 }}
  {{- $secrets := include "kvapp.secretVolumes" . | fromYamlArray }}
  {{- $mounts := .volumeMounts | default list }}
  {{- range $secrets }}
  {{- $mounts = append $mounts (dict "name" .name "mountPath" (print "/" .name) "readOnly" true) }}
  {{- end }}
  containers:
    - name: {{ has .component (list "server" "witness") | ternary "kvapp" .component }}
      image: {{ include "kvapp.image" .root | quote }}
      imagePullPolicy: {{ ($values.image).pullPolicy | default "IfNotPresent" }}
      {{- toYaml .container | nindent 6 }}
      env:
        {{- include "kvapp.environment" . | nindent 8 }}
      securityContext:
        {{- mergeOverwrite $security.container ($values.securityContext | default dict)
            | toYaml | nindent 8 }}
      {{- with $mounts }}
      volumeMounts:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with .containers }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with concat (.volumes | default list) $secrets }}
  volumes:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- define "kvapp.clientResources" -}}
{{- .Values.clientResources | default (dict "requests" (dict "cpu" "50m" "memory" "64Mi")
      "limits" (dict "cpu" "1" "memory" "256Mi")) | toYaml }}
{{- end }}

{{- /* As kvapp.pod, for `kvapp client` with the arguments `args` */ -}}
{{- define "kvapp.clientPod" -}}
{{- $resources := include "kvapp.clientResources" .root | fromYaml }}
{{- $pod := merge (dict "container" (dict "args" (prepend .args "client") "resources" $resources)
      "options" (include "kvapp.clientOptions" .root | fromYaml)) (omit . "root") }}
{{- /* The proxy of a service mesh exits with its pod only if it is a native sidecar. */}}
{{- if and (ne .spec.restartPolicy "Always") (include "kvapp.since" (list .root 29)) }}
{{- $native := dict "sidecar.istio.io/nativeSidecar" true
      "config.alpha.linkerd.io/proxy-enable-native-sidecar" true }}
{{- $_ := set $pod "annotations" (include "kvapp.texts" (list $native .annotations) | fromYaml) }}
{{- end }}
{{- include "kvapp.pod" (set $pod "root" .root) }}
{{- end }}

{{- define "kvapp.image" -}}
{{- $tag := include "kvapp.text" ((.Values.image).tag | default .Chart.AppVersion) }}
{{- (.Values.image).repository | default "kvapp" }}
{{- hasPrefix "sha256:" $tag | ternary "@" ":" }}{{ $tag }}
{{- end }}

{{- /* The restricted pod security standard. OpenShift refuses a user that it did not choose. */ -}}
{{- define "kvapp.security" -}}
pod:
  runAsNonRoot: true
  {{- if not (or .Values.openShift (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
container:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- /* Server-side apply rejects duplicate variables, so `env` replaces an option. */ -}}
{{- define "kvapp.environment" -}}
{{- $all := list }}
{{- range $name, $field := dict "POD_NAME" "metadata.name" "NAMESPACE" "metadata.namespace" }}
{{- $from := dict "fieldRef" (dict "fieldPath" $field) }}
{{- $all = append $all (dict "name" $name "valueFrom" $from) }}
{{- end }}
{{- range $name, $value := .options }}
{{- $variable := print "KVAPP_" (upper $name | replace "-" "_") }}
{{- $all = append $all (dict "name" $variable "value" $value) }}
{{- end }}
{{- $names := list }}
{{- $variables := dict }}
{{- range concat $all (.env | default list) }}
{{- $names = append $names .name }}
{{- $variable := deepCopy . }}
{{- if hasKey . "value" }}
{{- $_ := set $variable "value" (include "kvapp.text" .value) }}
{{- end }}
{{- $_ := set $variables .name $variable }}
{{- end }}
{{- $all = list }}
{{- range uniq $names }}
{{- $all = append $all (get $variables .) }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* Kubernetes updates the files of a running pod. A client gets only those that it needs. */ -}}
{{- define "kvapp.secretVolumes" -}}
{{- $values := .root.Values }}
{{- with ($values.tls).secret }}
- name: tls
  secret:
    secretName: {{ quote . }}
    defaultMode: 0440
    {{- if not (has $.component (list "server" "witness")) }}
    {{- $files := include "kvapp.tlsFiles" $.root | fromYaml }}
    items:
      {{- range list $files.authority $files.clientCertificate $files.clientKey | compact | uniq }}
      - {key: {{ quote . }}, path: {{ quote . }}}
      {{- end }}
    {{- end }}
{{- end }}
{{- with include "kvapp.passwordSecret" .root | fromYaml }}
- name: users
  secret:
    secretName: {{ quote .name }}
    defaultMode: 0440
    items:
      - {key: {{ quote .key }}, path: password}
      {{- if eq $.component "users" }}
      - {key: {{ $values.users.commandsKey | default "commands" | quote }}, path: commands}
      {{- end }}
{{- end }}
{{- end }}

{{- /*
A checksum that lets an upgrade replace the pods whose passwords have changed. The ids of the
secrets are part of it, so that nobody can guess a password from it. It is empty if Helm cannot
query the cluster.
*/ -}}
{{- define "kvapp.checksum" -}}
{{- $namespace := .root.Release.Namespace }}
{{- $users := .root.Values.users | default dict }}
{{- $parts := list }}
{{- with and $users.secret (lookup "v1" "Secret" $namespace $users.secret) }}
{{- $password := get (.data | default dict) ($users.passwordKey | default "password") }}
{{- $parts = list .metadata.uid $password }}
{{- end }}
{{- with and .secret (lookup "v1" "Secret" $namespace .secret) }}
{{- $parts = concat $parts (list .metadata.uid .data) }}
{{- end }}
{{- if $parts }}{{ toJson $parts | sha256sum }}{{ end }}
{{- end }}
