# docs/KUBERNETES.md explains these values and the procedures. Helm refuses other names.

# Three servers survive the loss of one, five of two. Read "More servers" before you change this.
replicas: 3

image:
  repository: kvapp
  tag: "" # or a digest; without it, the chart's version
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{name: registry}]

storage: # of each server. Read "Larger volumes" before you change this.
  size: 10Gi # seven times the memory of all keys, and 1 GB
  class: "" # without it, the default one; "-": none, for volumes that you made
  labels: {} # of the claims
  annotations: {}

# Each server holds all keys in memory. When a tenth of the limit is left, puts are refused.
resources:
  requests:
    cpu: 250m
    memory: 512Mi
  limits:
    memory: 1Gi

# Of the backups, the job for the users and the test. Without it, they request 50m and 64Mi, and
# their limits are one processor and 256Mi.
clientResources: {}

# More options of `kvapp server`, such as {log-format: json, snapshot-rate: 128M}. With
# {etcd-port: 2379}, the service for clients also has that port. For a cache:
# {maxmemory: 768mb, maxmemory-policy: allkeys-lru}.
options: {}

tls:
  secret: "" # with these files; without a secret, connections are plain
  mode: require # or allow, while clients still change over from plain connections
  # $(POD_NAME) stands for the name of a pod, if each has a certificate of its own.
  certificate: tls.crt
  key: tls.key
  authority: ca.crt

users:
  secret: "" # with these files; without a secret, everybody may do everything
  passwordKey: password # that of the user default
  commandsKey: commands # those of `kvapp client` that make the users
  annotations: {} # of the pods that execute them, and of the pod of `helm test`

backup:
  enabled: false
  every: 1h
  schedule: "" # as for cron, such as "0 3 * * *": jobs then take the backups at these times
  keep: 24
  annotations: {} # of the pods
  extraEnv: [] # They replace those of the chart, as for a secret with other keys.
  # Backups go to a volume:
  size: 10Gi
  class: ""
  claim: "" # an existing volume claim
  # Or they go to a bucket:
  bucket: "" # s3://BUCKET/PREFIX
  region: ""
  endpoint: "" # such as https://minio.example:9000; without it, Amazon's
  secret: "" # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or with these files
  credentialsKey: "" # a file like ~/.aws/credentials, which is read again for each backup
  authorityKey: "" # the authority of the endpoint's certificate

service: # for clients
  type: ClusterIP # or LoadBalancer, or NodePort
  annotations: {}
  spec: {} # more fields, such as loadBalancerSourceRanges

ipv6: false # true gives the services both IPv4 and IPv6 addresses in a dual-stack cluster
clusterDomain: cluster.local # the DNS domain of the Kubernetes cluster

ingress: # for the web page
  enabled: false
  host: "" # such as kvapp.example.com
  className: ""
  tlsSecret: "" # with the certificate for this host
  annotations: {}

networkPolicy: # Only servers reach the port for members.
  enabled: false
  clients: [] # who reaches the port for clients, as under `from`; without it, this namespace
  http: [] # who reaches the HTTP port; without it, all namespaces

monitoring:
  servers: false # a ServiceMonitor for the Prometheus operator
  alerts: false # a PrometheusRule
  labels: {} # by which Prometheus finds them
  endpoint: {} # more fields of the ServiceMonitor's endpoint, such as interval and basicAuth
  dashboard: false # a ConfigMap that the sidecar of Grafana loads

# For all objects and pods
fullnameOverride: "" # without it, names begin with that of the release
commonLabels: {}
commonAnnotations: {}

# For all pods
podLabels: {}
priorityClass: ""
nodeSelector: {}
tolerations: []
serviceAccountName: "" # an existing one; the pods need no rights
# Pods keep the restricted pod security standard, as user 65532. These fields are added to that.
podSecurityContext: {}
securityContext: {}
openShift: false # lets the platform choose the user. Helm finds that out if it asks the cluster.

# For the pods of the servers
annotations: {}
# Without podAntiAffinity, servers prefer different nodes and zones. nodeAffinity is for all pods.
affinity: {}
# [{topologyKey: topology.kubernetes.io/zone}] insists on different zones. The chart adds the rest.
topologySpreadConstraints: []
preStopSeconds: 5 # A pod that must stop serves this long, until no new connection is sent to it.
terminationGracePeriodSeconds: 30
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []
