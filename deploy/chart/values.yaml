# docs/KUBERNETES.md explains these values and the procedures. Helm rejects unknown keys.

# Three servers tolerate one failure, five two. Read "More servers" before you change this.
replicas: 3

# One more server, which votes and stores the log but holds no keys in memory. Use it with
# `replicas: 2`. Read "Witness" first.
witness:
  enabled: false
  resources: {} # merged into `resources`. By default, it requests 64Mi, with a limit of 128Mi.
  restart: # a Job that updates the witness after the data members. It needs a Role.
    enabled: true
    image: registry.k8s.io/kubectl:v1.31.0
  # If set, these replace the values of the same names:
  nodeSelector: {}
  tolerations: []
  affinity: {}

image:
  repository: kvapp
  tag: "" # or a digest; defaults to the chart's version
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [{name: registry}]

storage: # per server. Read "Larger volumes" before you change this.
  size: 10Gi # seven times the memory of all keys, plus 1 GB
  class: "" # empty: the default class; "-": none, for pre-provisioned volumes
  labels: {} # for the volume claims
  annotations: {}

# Each server holds all keys in memory. Puts are refused when only 10% of the limit is free.
resources:
  requests:
    cpu: 250m
    memory: 512Mi
  limits:
    memory: 1Gi

# For backups, the job that creates users, and the test. By default, they request 50m and 64Mi,
# with limits of one CPU and 256Mi.
clientResources: {}

# Extra options for `kvapp server`, such as {log-format: json, snapshot-rate: 128M}. With
# {etcd-port: 2379}, the client service also exposes that port. For a cache:
# {maxmemory: 768mb, maxmemory-policy: allkeys-lru}.
options: {}

tls:
  secret: "" # contains the files below; without a secret, connections are not encrypted
  mode: require # or allow, while clients migrate from plaintext
  # $(POD_NAME) expands to the pod's name, for per-pod certificates.
  certificate: tls.crt
  key: tls.key
  authority: ca.crt

users:
  secret: "" # contains the keys below; without a secret, every client has full access
  passwordKey: password # the default user's password
  commandsKey: commands # `kvapp client` commands that create the users
  annotations: {} # for the pods that run these commands, and the `helm test` pod

backup:
  enabled: false
  every: 1h
  logEvery: "" # such as 10s, to archive the log for point-in-time recovery
  schedule: "" # a cron schedule, such as "0 3 * * *", to run backups as jobs instead
  keep: 24
  annotations: {} # for the backup pods
  extraEnv: [] # overrides the chart's variables, for example if the secret has other keys
  # Backups go to a volume:
  size: 10Gi
  class: ""
  claim: "" # an existing volume claim
  # Or they go to a bucket:
  bucket: "" # s3://BUCKET/PREFIX
  region: ""
  endpoint: "" # such as https://minio.example:9000; defaults to Amazon S3
  secret: "" # contains AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the files below
  credentialsKey: "" # a file like ~/.aws/credentials, which is reloaded when it changes
  authorityKey: "" # the CA certificate for the endpoint
  serviceAccountName: "" # an existing account with an IAM role, instead of keys in the secret
  encryption: "" # server-side encryption: AES256, aws:kms or aws:kms:dsse
  kmsKey: "" # the ID, alias or ARN of a KMS key

service: # for clients
  type: ClusterIP # or LoadBalancer, or NodePort
  annotations: {}
  spec: {} # extra fields, such as loadBalancerSourceRanges

ipv6: false # true gives the services both IPv4 and IPv6 addresses in a dual-stack cluster
clusterDomain: cluster.local # the DNS domain of the Kubernetes cluster

ingress: # for the web console
  enabled: false
  host: "" # such as kvapp.example.com
  className: ""
  tlsSecret: "" # contains the certificate for this host
  annotations: {}

networkPolicy: # Only servers can reach the peer port.
  enabled: false
  clients: [] # `from` entries for the client port; defaults to this namespace
  http: [] # `from` entries for the HTTP port; defaults to all namespaces

monitoring:
  servers: false # a ServiceMonitor for the Prometheus operator
  alerts: false # a PrometheusRule
  labels: {} # labels that Prometheus selects them by
  endpoint: {} # extra fields of the ServiceMonitor's endpoint, such as interval and basicAuth
  dashboard: false # a ConfigMap for the Grafana sidecar

# For all objects and pods
fullnameOverride: "" # by default, names start with the release name
commonLabels: {}
commonAnnotations: {}

# For all pods
podLabels: {}
priorityClass: ""
nodeSelector: {}
tolerations: []
serviceAccountName: "" # an existing account; the pods need no permissions
# Pods meet the restricted Pod Security Standard and run as user 65532. These fields are merged in.
podSecurityContext: {}
securityContext: {}
openShift: false # lets the platform choose the user. Detected if Helm can query the cluster.

# For the server pods
annotations: {}
# Without podAntiAffinity, servers prefer different nodes and zones. nodeAffinity is for all pods.
affinity: {}
# [{topologyKey: topology.kubernetes.io/zone}] requires different zones. The chart adds the rest.
topologySpreadConstraints: []
preStopSeconds: 5 # A terminating pod serves this long, until no new connections are routed to it.
terminationGracePeriodSeconds: 30
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []
