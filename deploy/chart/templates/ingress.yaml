{{- if (.Values.ingress).enabled }}
{{- $ingress := .Values.ingress }}
{{- $host := required "ingress.enabled needs ingress.host" $ingress.host }}
{{- $scheme := include "kvapp.scheme" . }}
{{- $backend := dict "nginx.ingress.kubernetes.io/backend-protocol" (upper $scheme) }}
{{- $annotations := include "kvapp.texts" (list $backend $ingress.annotations) | fromYaml }}
{{- $roots := list }}
{{- range include "kvapp.shards" . | fromJsonArray }}
{{- $roots = append $roots (set (omit $ "Shard") "Shard" .) }}
{{- end }}
{{- /* A server draws only its own shard's graphs, so each shard has a service and a path. */}}
{{- range $roots -}}
# The page is needed most when no server is ready. A load balancer for clients does not expose it.
apiVersion: v1
kind: Service
{{ include "kvapp.metadata" (dict "root" . "name" (print (include "kvapp.dataName" .) "-page")
     "component" "page") }}
spec:
  publishNotReadyAddresses: true
  sessionAffinity: ClientIP
  {{- include "kvapp.service" (list . "server") | nindent 2 }}
  ports:
    - {name: {{ $scheme }}, port: 10080, targetPort: http, appProtocol: {{ $scheme }}}
---
{{ end -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "kvapp.metadata" (dict "root" . "suffix" "" "annotations" $annotations) }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {hosts: [{{ quote $host }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          {{- range $roots }}
          - path: {{ include "kvapp.pagePath" . }}
            pathType: Prefix
            backend:
              service: {name: {{ include "kvapp.dataName" . }}-page, port: {number: 10080}}
          {{- end }}
{{- end }}
