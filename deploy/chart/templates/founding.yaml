# Only a server with an empty volume uses this option, so changing it restarts no pod.
apiVersion: v1
kind: ConfigMap
{{ include "kvapp.metadata" (dict "root" . "suffix" "-founding") }}
data:
  founding: {{ include "kvapp.founding" . }}
