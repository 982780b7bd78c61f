# Settings of the chart; README.md has the steps.

# The cluster's id: 32 hexadecimal digits, drawn once for ever (openssl rand -hex 16).
cluster: ""

# The node ids of the pods, in order. A pod that lost its volume gets an id that was never used.
nodes: [1, 2, 3]

# How many shards the cluster is founded with. More can be added later.
shards: 1

# How many nodes hold each shard, where there are so many: 3 or 5. It counts when the cluster is founded.
replicas: 3

image:
  repository: fen
  tag: ""                     # the chart's release where it is empty
  pullPolicy: IfNotPresent
  pullSecrets: []

# Secrets with certificates; README.md shows how they are made.
certificates:
  nodes: fen-nodes            # authority.pem, and each node's certificate under its pod's name: fen-0.pem, fen-0.key, ...
  operator: fen-operator      # authority.pem, client.pem and client.key of somebody with the role operator
  backup: ""                  # the same of somebody with the role auditor; the operator's where it is empty, until grants are in force

# Each pod's own disk. Local disks are fastest: three copies are kept anyway.
storage:
  size: 100Gi
  class: ""

resources:
  requests: { cpu: "2", memory: 8Gi }
  limits: { memory: 8Gi }

# Where pods run. No two of them share a machine; an empty topologyKey allows it, for trying out.
nodeSelector: {}
tolerations: []
topologyKey: kubernetes.io/hostname

# Further host names by which browsers and clients reach the cluster.
hosts: []

# Further lines for every node's configuration, such as [limits], [clients] or [security.tokens]: `fen start --help` shows all keys.
# Keys that the chart sets itself are refused: use the values `hosts` and `archive`.
config: ""

# A volume that all nodes share (ReadWriteMany): any moment can be restored from it and a backup.
archive:
  claim: ""
  everySeconds: 10

backup:
  enabled: false
  schedule: "30 1 * * *"
  claim: ""                   # a volume for the backups, on another site if you can
  secret: ""                  # encrypts them: a secret with the key `backup.key`
  # Restores the newest backup into a pod of its own, and verifies its books. Needs Kubernetes 1.29.
  test:
    schedule: ""              # such as "30 4 * * 0"; never where it is empty
    auditor: service/backup   # a name with the role auditor, where grants are in force
    size: ""                  # room for the books of all shards; storage.size where it is empty

# With the Prometheus operator: scrape the nodes and take over the alerts.
monitoring:
  enabled: false
  labels: {}                  # as your Prometheus selects monitors and rules by

# A change of the cluster's nodes, asked for by each `helm upgrade` while it is set; README.md, "Replace a node".
change:
  add: 0                      # this node joins
  lost: 0                     # and takes the place of this one
  remove: 0                   # or this node leaves for good, after it has handed over all that it holds
