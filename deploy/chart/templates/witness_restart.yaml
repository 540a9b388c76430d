{{- /*
Restarts an outdated witness once the data members are updated and ready: see _witness.tpl. The Job
is not a hook, so it also runs after `helm template`, and `helm upgrade` does not wait for it.
*/ -}}
{{- define "kvapp.witnessRestart" -}}
{{- $restart := (.Values.witness).restart | default dict }}
{{- $isEnabled := hasKey $restart "enabled" | ternary $restart.enabled true }}
{{- if and (.Values.witness).enabled $isEnabled (int .Values.replicas) }}
{{- $data := include "kvapp.dataName" . }}
{{- $pod := print (include "kvapp.witnessName" .) "-0" }}
{{- $name := include "kvapp.shorten" (list (print $data "-restart") 52) }}
{{- $witness := include "kvapp.statefulSet" (list . "witness") | fromYaml }}
{{- $revision := get $witness.spec.template.metadata.labels "kvapp/revision" }}
{{- $servers := include "kvapp.statefulSet" (list . "server") }}
{{- $security := include "kvapp.security" . | fromYaml }}
{{- $container := dict
      "image" ($restart.image | default "registry.k8s.io/kubectl:v1.31.0")
      "command" (list "kubectl")
      "resources" (include "kvapp.clientResources" . | fromYaml)
      "securityContext" (.Values.securityContext | default dict
          | mergeOverwrite $security.container) }}
{{- $wait := list "rollout" "status" (print "statefulset/" $data) }}
{{- $delete := list "delete" "pods" "--wait=false" (print "--field-selector=metadata.name=" $pod)
      (print "--selector=kvapp/revision!=" $revision) }}
{{- $spec := dict "restartPolicy" "OnFailure" "serviceAccountName" $name
      "securityContext" (mergeOverwrite $security.pod (.Values.podSecurityContext | default dict))
      "initContainers" (list (merge (dict "name" "wait" "args" $wait) $container))
      "containers" (list (merge (dict "name" "restart" "args" $delete) $container)) }}
{{- $placement := dict "imagePullSecrets" (.Values.image).pullSecrets
      "nodeSelector" (include "kvapp.texts" (list .Values.nodeSelector) | fromYaml)
      "tolerations" .Values.tolerations }}
{{- range $field, $value := $placement }}
{{- if $value }}
{{- $_ := set $spec $field $value }}
{{- end }}
{{- end }}
{{- /* A service mesh's proxy would start after the init container, and outlive the Job. */}}
{{- $noMesh := dict "sidecar.istio.io/inject" false "linkerd.io/inject" "disabled" }}
{{- $metadata := include "kvapp.metadata" (dict "root" . "component" "restart"
      "labels" .Values.podLabels "annotations" $noMesh) }}
{{- $checksum := print $servers $metadata (toJson $spec) | sha256sum | trunc 5 -}}
apiVersion: v1
kind: ServiceAccount
{{ include "kvapp.metadata" (dict "root" . "name" $name) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "kvapp.metadata" (dict "root" . "name" $name) }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ quote $data }}]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ quote $pod }}]
    verbs: [list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "kvapp.metadata" (dict "root" . "name" $name) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $name }}}
---
apiVersion: batch/v1
kind: Job
{{ include "kvapp.metadata" (dict "root" . "name" (print $name "-" $checksum)) }}
spec:
  backoffLimit: 100
  template:
    {{- $metadata | nindent 4 }}
    spec:
      {{- toYaml $spec | nindent 6 }}
{{- end }}
{{- end }}

{{- range $index, $shard := include "kvapp.shards" . | fromJsonArray }}
{{- if $index }}
---
{{ end }}
{{- include "kvapp.witnessRestart" (set (omit $ "Shard") "Shard" $shard) }}
{{- end }}
