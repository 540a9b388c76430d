{{- $hook := dict "helm.sh/hook" "test"
      "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $pod := dict "root" . "component" "test" "args" (list "--timeout" "60000" "health")
      "annotations" (include "kvapp.texts" (list (.Values.users).annotations $hook) | fromYaml)
      "spec" (dict "restartPolicy" "Never") }}
{{- /* A pod is immutable, and `helm template` prints it. So the name has a checksum. */}}
{{- $checksum := include "kvapp.clientPod" $pod | sha256sum | trunc 5 }}
{{- $_ := set $pod "name" (print (include "kvapp.name" .) "-test-" $checksum) -}}
# `helm test`: does the cluster serve reads and writes?
apiVersion: v1
kind: Pod
{{ include "kvapp.clientPod" $pod }}
