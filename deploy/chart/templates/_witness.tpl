{{- /*
The witness has its own StatefulSet, because it needs less memory. Kubernetes updates StatefulSets
independently, regardless of disruption budgets, so a bad image would stop two servers for good.
Therefore the witness is updated only when its pod is deleted, which witness_restart.yaml does.
*/ -}}

{{- define "kvapp.witnessName" -}}
{{ include "kvapp.shorten" (list (print (include "kvapp.dataName" .) "-witness") 52) }}
{{- end }}

{{- /* The values as they apply to the witness's pod */ -}}
{{- define "kvapp.witnessValues" -}}
{{- $values := deepCopy .Values }}
{{- range $name, $value := pick $values.witness "nodeSelector" "tolerations" "affinity" }}
{{- if $value }}
{{- $_ := set $values $name $value }}
{{- end }}
{{- end }}
{{- $memory := dict "requests" (dict "memory" "64Mi") "limits" (dict "memory" "128Mi") }}
{{- $own := $values.witness.resources | default dict }}
{{- $resources := mergeOverwrite ($values.resources | default dict) $memory $own }}
{{- set $values "resources" $resources | toYaml }}
{{- end }}

{{- /*
(list ROOT CHECKSUM): refuses values with which a release that has or gets a witness would lose its
quorum. CHECKSUM is that of the data members' new pod. A ready pod is a voter.
*/ -}}
{{- define "kvapp.checkQuorum" -}}
{{- $root := first . }}
{{- $isEnabled := ($root.Values.witness).enabled }}
{{- $replicas := int $root.Values.replicas }}
{{- $namespace := $root.Release.Namespace }}
{{- $name := include "kvapp.witnessName" $root }}
{{- $witness := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $data := lookup "apps/v1" "StatefulSet" $namespace (include "kvapp.dataName" $root) }}
{{- $problem := "" }}
{{- if and $isEnabled (has $replicas (list 1 9)) }}
{{- $problem = "witness.enabled needs 2 to 8 replicas" }}
{{- else if and $data $replicas (or $witness $isEnabled) }}
{{- $ready := int $data.status.readyReplicas }}
{{- $present := int $data.spec.replicas }}
{{- $votes := ($witness.status).readyReplicas }}
{{- $restarts := ne (last .) (get ($data.metadata.annotations | default dict) "checksum/pod") }}
{{- /* An upgrade that may repair the data members is always allowed. */}}
{{- $isHealthy := and $ready (eq $ready $present) }}
{{- if and (lt $replicas $present) (or (lt $replicas $ready) (not $votes)) }}
{{- $problem = "replicas: add the witness and run `member remove` before you lower this" }}
{{- else if and (not $isEnabled) (or $votes (lt $ready 3)) }}
{{- $problem = "witness.enabled: replace the witness with a data member before you disable it" }}
{{- else if and $isEnabled $witness $restarts $isHealthy }}
{{- if not $votes }}
{{- $problem = print $name "-0 is not ready, so the data members cannot be restarted safely" }}
{{- else if not $witness.status.updatedReplicas }}
{{- $problem = print "the witness lacks the previous upgrade. Wait until it has restarted, or run "
      "`kubectl delete pod " $name "-0` after the rollout" }}
{{- end }}
{{- end }}
{{- end }}
{{- with $problem }}
{{- fail (print . ": see \"Witness\" in docs/KUBERNETES.md") }}
{{- end }}
{{- end }}
