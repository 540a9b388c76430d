{{- if (.Values.networkPolicy).enabled }}
{{- $policy := .Values.networkPolicy -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "kvapp.metadata" (dict "root" . "suffix" "") }}
spec:
  podSelector:
    {{- include "kvapp.members" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8080}]
      from:
        - podSelector:
            {{- include "kvapp.members" . | nindent 12 }}
    # Servers query each other for the cluster page, and the other pods are clients.
    - ports: [{port: 9080}, {port: 10080}, {port: 12080}]
      from:
        - podSelector:
            matchLabels:
              {{- include "kvapp.selector" (list . "") | nindent 14 }}
    {{- $etcd := get (include "kvapp.options" . | fromYaml) "etcd-port" | int }}
    - ports: [{port: 9080}, {port: 12080}{{ if $etcd }}, {port: {{ $etcd }}}{{ end }}]
      from: {{ $policy.clients | default (list (dict "podSelector" dict)) | toJson }}
    - ports: [{port: 10080}]
      from: {{ $policy.http | default (list (dict "namespaceSelector" dict)) | toJson }}
{{- end }}
