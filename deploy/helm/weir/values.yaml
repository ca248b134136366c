# docs/guides/production.md explains these values.

image: weir   # built from the same checkout as this chart; name it with its version in your registry
pullPolicy: IfNotPresent

# Where checkpoints and tables are. Every pod must see them: a bucket (s3://, gs://, az://).
checkpoints: ""   # s3://bucket/weir/checkpoints
lake: ""          # s3://bucket/weir/lake
kafka: ""         # kafka:9092

# The Secret with ca.pem, secret, node.pem and node-key.pem. The notes of the chart say how to create it.
keys: weir-keys

# A Secret whose keys jobs and settings refer to as secret:NAME. Every pod mounts it at /secrets.
secrets: ""

# Permissions for the bucket: a service account, or variables from a Secret of yours.
serviceAccount: default
env: []            # - {name: AWS_REGION, value: eu-central-1}
envFrom: []        # - secretRef: {name: weir-bucket}

# Any flag of `weir jobmanager` as a key: lease, keep-jobs, set, ...
config: {}

# For single sign-on, put the oidc-... flags into config, and name a Secret with the key client-secret here.
# Only the job managers mount it.
oidcSecret: ""

# /tmp and the home folder are writable in either case.
readOnlyRootFilesystem: true

jobManagers:
  count: 3         # 1, 3 or 5: three survive the loss of one
  storage: 5Gi
  storageClass: ""
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}

taskManagers:
  image: ""        # if it differs from image: with more Python packages, or to upgrade after the job managers
  count: 2
  autoscaled: false  # an autoscaler sets the count
  slots: 4
  stateBudget: ""  # memory for keyed state; 512MiB if empty
  localStorage: 20Gi  # copies of the jobs' state, which a new pod fetches again
  # The grace period of a pod is the sum of these two, plus 30 s.
  drainWithin: 90s # before SIGTERM: how long DAG tasks may take to finish, while jobs move away
  leaveWithin: 90s # after SIGTERM: how long the remaining jobs may take to move (--leave-within)
  resources:
    requests: {cpu: "2", memory: 4Gi}
    limits: {memory: 4Gi}

# Every task manager accepts the webhooks of flows with `nodes: ingress`. Each flow needs TLS, and a token or an HMAC.
webhooks:
  enabled: false
  service: {type: ClusterIP, port: 8443, annotations: {}}

# The PostgreSQL protocol server. Clients need TLS and a token.
sql:
  enabled: false
  count: 1
  spark: false     # also serve Spark Connect, on port 15002
  memory: 1GiB     # for each running query
  # connections: 1000
  # queries: 4     # that run at a time; if only connections is set, as many as those
  # timeZone: UTC  # needed if the projects have different zones
  # operators: postgresql  # or duckdb; without it, a write whose rows depend on the choice is refused
  indexCache: 256MiB # the indexes themselves take ephemeral storage
  service: {type: ClusterIP, port: 5433, annotations: {}}
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 6Gi}

# The Hive Metastore server. Clients need TLS and a token.
metastore:
  enabled: false
  service: {type: ClusterIP, port: 9083, annotations: {}}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# These apply to all pods. jobManagers, taskManagers, sql and metastore each take the same keys, which override these:
# maps are merged, and lists are replaced.
nodeSelector: {}
tolerations: []
affinity: {}       # without a podAntiAffinity here, the pods of a role prefer different nodes
topologySpreadConstraints: []
priorityClassName: ""
imagePullSecrets: []   # - name: registry
annotations: {}    # of the StatefulSets and Deployments
podAnnotations: {}
podLabels: {}
extraVolumes: []
extraVolumeMounts: []
# These are merged into the chart's own, which meet the restricted Pod Security Standard. null removes a field.
podSecurityContext: {}
containerSecurityContext: {}

# The web console and the REST API. The controller must speak HTTPS to the pods, which the chart tells ingress-nginx.
ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []        # - host: weir.example.com
  tls: []          # required for every host: - {secretName: weir-tls, hosts: [weir.example.com]}

# For the Prometheus Operator. It scrapes all job managers.
serviceMonitor:
  enabled: false
  tokenSecret: ""  # a Secret whose key token has a viewer's token
  serverName: localhost  # a name in node.pem; weir ca always adds this one
  interval: 15s
  labels: {}       # by which your Prometheus selects it

# Only the pods of this release reach the ports between nodes. Outgoing connections are not limited.
networkPolicy:
  enabled: false
  allowExternal: true  # anyone reaches the ports for clients; if false, only those whom extraIngress allows
  extraIngress: []     # more rules, also for ports that jobs listen on
