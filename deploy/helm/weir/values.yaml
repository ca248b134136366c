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

nodeSelector: {}
tolerations: []
