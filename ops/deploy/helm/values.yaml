# Chart settings. See README.md for instructions.

# The permanent cluster id: 32 random hexadecimal digits (openssl rand -hex 16).
cluster: ""

# The node ids of the pods, in order. A pod that has lost its volume needs an id that has never been used.
nodes: [1, 2, 3]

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
  nodes: fen-nodes            # authority.pem, and each node's certificate under its pod's name: fen-0.pem, fen-0.key, ...
  operator: fen-operator      # authority.pem, client.pem and client.key for a principal with the role operator
  backup: ""                  # the same for the role auditor; defaults to the operator's secret, which works until grants are enforced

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

# Additional host names that browsers and clients use to reach the cluster.
hosts: []

# Extra configuration for every node, such as [limits], [clients] or [security.tokens]. `fen start --help` lists all keys.
# Keys that the chart sets are rejected here; use the values `hosts` and `archive` instead.
config: ""

# A volume shared by all nodes (ReadWriteMany). Together with a backup, it allows point-in-time recovery.
archive:
  claim: ""
  everySeconds: 10

backup:
  enabled: false
  schedule: "30 1 * * *"
  claim: ""                   # the backup volume, preferably at another site
  secret: ""                  # a secret with the key `backup.key`, used to encrypt backups
  # Restores the latest backup in a separate pod and verifies the ledger. Requires Kubernetes 1.29.
  test:
    schedule: ""              # for example "30 4 * * 0"; empty disables the test
    auditor: service/backup   # a principal with the role auditor, used if grants are enforced
    size: ""                  # disk space for the data of all shards; defaults to storage.size

# Scrapes the nodes and installs the alert rules. Requires the Prometheus operator.
monitoring:
  enabled: false
  labels: {}                  # the labels by which your Prometheus selects monitors and rules

# A membership change, requested by every `helm upgrade` while it is set. See "Replace a node" in README.md.
change:
  add: 0                      # the node to add
  lost: 0                     # the lost node that it replaces
  remove: 0                   # alternatively, the node to remove permanently after its replicas have been moved
