# Chart settings. See README.md for instructions.

# The permanent cluster id: 32 random hexadecimal digits (openssl rand -hex 16).
cluster: ""

# The node ids of the pods, in order. A pod that has lost its volume needs an id that has never been used.
nodes: [1, 2, 3]

# Ids that have left `nodes` for good, because the node was removed or lost its volume. An upgrade that drops any other id is rejected.
retired: []

# The initial number of shards. More can be added later.
shards: 1

# Replicas per shard, if there are enough nodes: 3 or 5. Applies only when the cluster is initialised.
replicas: 3

image:
  repository: fen
  tag: ""                     # defaults to the chart's release
  pullPolicy: IfNotPresent
  pullSecrets: []

# Secrets that hold certificates. README.md shows how to create them.
certificates:
  nodes: fen-nodes            # authority.pem, backup.key, and each node's certificate under its pod's name: fen-0.pem, fen-0.key, ...
  operator: fen-operator      # authority.pem, client.pem and client.key for service/operator, the first administrator; later, for an operator

# Each pod's volume. Local disks are fastest, and Fen already stores three copies.
storage:
  size: 100Gi
  class: ""

resources:
  requests: { cpu: "2", memory: 8Gi }
  limits: { memory: 8Gi }

# Pod placement. No two pods share a machine unless topologyKey is empty, which is meant for evaluation.
nodeSelector: {}
tolerations: []
topologyKey: kubernetes.io/hostname

zones:
  # Spreads pods and each shard's replicas over the values of the node label topology.kubernetes.io/zone. Requires Kubernetes 1.35, or
  # 1.34 with the feature gate PodTopologyLabelsAdmission.
  enabled: false

updates:
  # Pauses a rolling update while another node is down. Creates a cluster-scoped ValidatingAdmissionPolicy, on Kubernetes 1.30 or later.
  guard: true

# Additional host names that browsers and clients use to reach the cluster.
hosts: []

# Extra configuration for every node, such as [limits], [clients] or [security.tokens]. `fen start --help` lists all keys.
# Keys that the chart sets are rejected here; use the values `hosts` and `archive` instead.
config: ""

# Statements and letters that the console prints.
documents:
  config: ""                  # the contents of paper.toml
  fontsClaim: ""              # a volume with fonts that all pods can mount; it appears as /usr/share/fen/fonts

# The store behind every s3:// URL below. Such a URL requires both values.
objectStorage:
  endpoint: ""                # for example https://s3.bank.example
  secret: ""                  # a secret whose keys become environment variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, ...

# The log archive. Together with a backup, it allows point-in-time recovery.
archive:
  claim: ""                   # a volume shared by all nodes (ReadWriteMany)
  url: ""                     # alternatively, s3://BUCKET/PREFIX
  everySeconds: 10

# The nodes take backups and try restoring them. `[backup]` in `config` changes the intervals and the retention.
backup:
  enabled: false
  claim: ""                   # the backup volume, which all pods must be able to mount, preferably at another site
  url: ""                     # alternatively, s3://BUCKET/PREFIX

# Starts the cluster from another cluster's backup instead of empty. Set either until, or at least one of name and standby.
restore:
  claim: ""                   # the volume with the backups, which all pods must be able to mount
  url: ""                     # alternatively, s3://BUCKET/PREFIX
  secret: ""                  # a secret with the key `backup.key`, if the other cluster's key is not this one's
  name: ""                    # the backup to restore, or to start a standby from: NAME.json
  until: ""                   # the point in time to restore: 2026-12-20T14:30:05+08:00
  standby: ""                 # this site's name, to keep following the other cluster
  archive:                    # the other cluster's log archive: for until and standby, and to repeat its erasures
    claim: ""
    url: ""

# Delivers events to webhooks and Apache Kafka.
relay:
  enabled: false
  certificates: fen-relay     # a secret with authority.pem, client.pem and client.key for a principal with the role relay
  secret: ""                  # a secret whose files appear in /etc/fen/secrets, such as the webhooks' signing secrets
  config: ""                  # relay.toml without cluster, certificates, state and watch_address
  size: 1Gi                   # the volume for positions and dead-lettered events
  resources:
    requests: { cpu: 100m, memory: 256Mi }

# Exchanges payments with other banks.
interbank:
  enabled: false
  certificates: fen-interbank # a secret with authority.pem, client.pem and client.key for a principal with the role payment-service and, with screening, auditor
  # A secret whose files appear in /etc/fen/secrets: state.key; tls.crt, tls.key and ca.crt for the API; the transport's certificates.
  secret: fen-interbank-secrets
  # interbank.toml without cluster, certificates, state, key, listen and [tls]. It must set position_limit, approve_above and
  # screening, each to a value or to "off".
  config: ""
  size: 100Gi                 # the volume for messages and payments
  storageClass: ""            # a class that outlives a machine, because this volume has no replicas; defaults to storage.class
  resources:
    requests: { cpu: 500m, memory: 1Gi }

# Scrapes the nodes and installs the alert rules. Requires the Prometheus operator.
monitoring:
  enabled: false
  labels: {}                  # the labels by which your Prometheus selects monitors and rules

# A membership change, requested by every `helm upgrade` while it is set. See "Replace a node" in README.md.
change:
  add: 0                      # the node to add
  lost: 0                     # the lost node that it replaces
  remove: 0                   # alternatively, the node to remove permanently after its replicas have been moved
