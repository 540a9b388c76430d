# docs/KUBERNETES.md explains the installation and the procedures. Helm rejects unknown keys.

# Three servers tolerate one failure, five two. Read "More servers" before you change this.
# After `kubectl scale`, Helm 4 needs --force-conflicts to change it.
replicas: 3

# Divides the keys among 2 to 16 shards, each with its own `replicas`, witness and volumes.
# Transactions then need hash tags or pins, so read "Shards" first. This cannot change later.
shards: 0
# The number of shards that were added after installation. To grow online, raise it by one, and run
# the `kvapp client shard split` command that Helm prints. The new pods are not ready before that,
# so omit --wait. Never lower it or roll back after the split.
splits: 0
# Set [0] if a release without `shards` was split, and shard 0 has lost all its volumes and has no
# backup. Its pods then start as a shard. Run `kvapp client shard assemble --force`, and clear this.
lostShards: []
# Omits the job that founds the cluster. Helm runs it only at installation. With `helm template` or
# Argo CD, set this after the first start, so that servers which lose all volumes found no new one.
skipFounding: false
# Omits the job that gives new shards their slots. Set it at installation if you run
# `kvapp client shard assemble` yourself, for example with pins.
skipAssemble: false

# One more server, which votes and stores the log but holds no keys in memory. Use it with
# `replicas: 2`. Read "Witness" first. It has the servers' volume size, TLS secret, disruption
# budget, anti-affinity and network policy. The client service and Prometheus do not use it.
witness:
  enabled: false
  resources: {} # merged into `resources`. By default, it requests 64Mi, with a limit of 128Mi.
  # A rolling update would stop the witness together with a data member. So after each upgrade or
  # rollback, a Job waits for the data members and then restarts the witness, with a Role for only
  # that pod. If you disable the Job, Helm prints the commands to run instead.
  restart:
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

# Per server. Read "Larger volumes" before you change this. To use existing volumes, name their
# claims data-kvapp-0 and so on. If they hold data, keep their namespace and `fullnameOverride`.
storage:
  size: 10Gi # nine times the memory of all keys, plus 3 GB
  class: "" # empty: the default class; "-": none, for pre-provisioned volumes
  labels: {} # for the volume claims
  annotations: {}

# Each server holds all keys in memory. Puts are refused when only 10% of the limit is free.
# In a namespace with a CPU quota, also set limits.cpu.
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
# {etcd-port: 2379}, the client service also exposes that port. For a cache, keep maxmemory below
# the memory limit: {maxmemory: 768mb, maxmemory-policy: allkeys-lru}.
options: {}

# The certificate must cover the pods and the service. With cert-manager, use these dnsNames:
# "*.kvapp-members.default.svc", kvapp, kvapp.default, kvapp.default.svc and
# kvapp.default.svc.cluster.local. Servers reload a renewed secret automatically.
# With options.tls-clients: required, the certificate must also be valid for client authentication,
# because probes, jobs and Prometheus present it.
tls:
  secret: "" # contains the files below; without a secret, connections are not encrypted
  mode: require # or allow, while clients migrate from plaintext
  # $(POD_NAME) expands to the pod's name, for per-pod certificates. Each must also cover
  # kvapp.default.svc.
  certificate: tls.crt
  key: tls.key
  authority: ca.crt

# A new cluster requires the password from the start. A job runs the commands at each install and
# upgrade; without Helm, recreate it. Avoid options.requirepass, which exposes the password in the
# pod spec.
users:
  secret: "" # contains the keys below; without a secret, the password is generated
  # Whether a generated password is kept in the secret NAME-password, or else on the first server's
  # volume. With `helm template` or Argo CD, which cannot keep that secret, set `secret` or false.
  generateSecret: true
  passwordKey: password # the default user's password
  commandsKey: commands # `kvapp client` commands that create the users
  # For the pods that run these commands, and the `helm test` pod. On Kubernetes 1.29 and later,
  # jobs request a native Istio or Linkerd sidecar. Annotations can exclude them from the mesh.
  annotations: {}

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
  # Instead of keys in the secret: an existing account with the annotation
  # eks.amazonaws.com/role-arn, which that role's trust policy allows (IRSA). Only the backup pods
  # use it. EKS Pod Identity is not supported.
  serviceAccountName: ""
  encryption: "" # server-side encryption: AES256, aws:kms or aws:kms:dsse
  kmsKey: "" # the ID, alias or ARN of a KMS key

# For clients. For Redis clients outside Kubernetes, enable TLS and users, and set the type
# LoadBalancer and options.redis-mode: standalone.
service:
  type: ClusterIP # or LoadBalancer, or NodePort
  annotations: {}
  spec: {} # extra fields, such as loadBalancerSourceRanges

ipv6: false # true gives the services both IPv4 and IPv6 addresses in a dual-stack cluster
clusterDomain: cluster.local # the DNS domain of the Kubernetes cluster

# For the web console. Browsing keys through it needs a password. If the servers use TLS, the
# controller must connect with HTTPS, which may need annotations unless it is ingress-nginx.
ingress:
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
  # Extra fields of the ServiceMonitor's endpoint, such as interval. Without basicAuth, Prometheus
  # logs in as the default user.
  endpoint: {}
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
# [{topologyKey: topology.kubernetes.io/zone}] requires different zones, and
# [{topologyKey: kubernetes.io/hostname}] different nodes. The chart adds the other fields.
topologySpreadConstraints: []
preStopSeconds: 5 # A terminating pod serves this long, until no new connections are routed to it.
terminationGracePeriodSeconds: 30
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []
