{{- if (.Values.ingress).enabled }}
{{- $ingress := .Values.ingress }}
{{- $host := required "ingress.enabled needs ingress.host" $ingress.host }}
{{- $scheme := include "kvapp.scheme" . }}
{{- $backend := dict "nginx.ingress.kubernetes.io/backend-protocol" (upper $scheme) }}
{{- $annotations := include "kvapp.texts" (list $backend $ingress.annotations) | fromYaml -}}
# The page is needed most when no server is ready. A load balancer for clients does not expose it.
apiVersion: v1
kind: Service
{{ include "kvapp.metadata" (dict "root" . "suffix" "-page" "component" "page") }}
spec:
  publishNotReadyAddresses: true
  sessionAffinity: ClientIP
  {{- include "kvapp.service" (list . "server") | nindent 2 }}
  ports:
    - {name: {{ $scheme }}, port: 10080, targetPort: http, appProtocol: {{ $scheme }}}
---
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
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ include "kvapp.name" . }}-page, port: {number: 10080}}
{{- end }}
