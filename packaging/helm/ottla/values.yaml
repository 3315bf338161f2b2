image:
  repository: ottla
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The name of the service, and the start of all other names. The default is RELEASE-ottla.
fullnameOverride: ""
clusterDomain: cluster.local

# The number of nodes. Run `ottla balance` after raising it, and `ottla drain` before lowering it.
replicaCount: 3
# The first so many nodes are controllers too. The default is 3, or 1 with fewer than three nodes.
# It cannot change after the installation: Kubernetes refuses such an upgrade. To grow a cluster that began with fewer than
# three nodes, set it to 1.
controllerCount: null
# The default is made from the namespace, the name and the number of controllers, so that a node refuses the volume of
# another quorum. It cannot change while the volumes exist.
clusterId: ""

# Settings of server.properties, such as `log.retention.hours: 24`.
config: {}
# Topics that are created if they do not exist, such as `{name: orders, partitions: 6}`.
# `replicationFactor` and `cleanupPolicy` are optional.
topics: []
logLevel: INFO
# human or json
logFormat: human

tls:
  # Clients use TLS, and nodes show their certificate to each other.
  enabled: true
  # A secret with ca.crt, and with the key and certificate in tls-combined.pem. Without one, the chart makes an authority.
  existingSecret: ""
  # How long the chart's own certificates are valid.
  days: 3650

auth:
  # PLAIN, SCRAM-SHA-512 or SCRAM-SHA-256. With SCRAM, a job stores the users after each installation and upgrade.
  mechanism: PLAIN
  # Names and passwords, such as `app: secret`. Without users, clients do not log in.
  users: {}
  # A secret in place of `users`. With PLAIN, its key `jaas` has a value of sasl.jaas.config.
  # With SCRAM, each key is a user's name, and its value is the password.
  existingSecret: ""
  # Users may do only what ACLs allow.
  authorizer: false
  # Names of users who may do everything.
  superUsers: []
  # A secret whose key `secret` has at least 16 characters. The console, the registry and Connect log in to each other with it.
  # Without one, the chart makes it.
  existingNodeSecret: ""

# Each node takes its zone as broker.rack, and the nodes are spread evenly over the zones.
# The zone is the pod's label topology.kubernetes.io/zone, which Kubernetes sets from 1.35 on.
# Consumers with a client.rack then read in their own zone.
racks:
  enabled: false
  # The subnets of the clients in each zone, such as {eu-west-1a: [10.0.0.0/19]}. Consumers there need no client.rack.
  subnets: {}

# The schema registry runs inside each node, on port 8081 of the clients' service.
schemaRegistry:
  enabled: false
  # Settings of schema-registry.properties.
  config: {}

# PostgreSQL's clients read topics and views at port 8432 of the clients' service. The users of `auth` log in there, only over TLS.
# Without users, it is open to all who reach it. Views need `connect`.
postgresql:
  enabled: false

# Connect workers, behind the service NAME-connect on port 8083.
connect:
  enabled: false
  replicaCount: 1
  # Settings of connect-distributed.properties.
  config: {}
  # A volume for the state of SQL queries. Without it, the state is on the disk of the pod's machine, and a new pod restores it
  # from its changelog topics. Kubernetes cannot change this in a StatefulSet that exists.
  persistence:
    enabled: false
    size: 8Gi
    storageClass: ""
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# The web console, behind the service NAME-console on port 8080.
console:
  enabled: false
  # Settings with their whole names, such as `ottla.console.read.only: true`.
  config: {}
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# One service for each node, for clients outside of Kubernetes.
external:
  # HOST:PORT by which those clients reach each node, in the order of the nodes. Empty for no such services.
  addresses: []
  # With NodePort, the ports of the addresses are the node ports.
  type: NodePort
  annotations: {}

persistence:
  enabled: true
  size: 8Gi
  storageClass: ""

# Topics with remote.storage.enable=true move their closed segments to an S3 bucket.
tieredStorage:
  enabled: false
  bucket: ""
  region: ""
  # log.retention.ms. It holds for all topics, so a topic that is not tiered keeps this much on the volumes.
  retentionMs: null
  # log.local.retention.ms: how long tiered topics keep records on the volumes too.
  localRetentionMs: null
  # A secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""

resources:
  requests:
    cpu: 100m
    memory: 256Mi

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1
# How long a node that is asked to stop waits for replicas on other nodes to catch up.
safeToStopSeconds: 120

# Annotations by which Prometheus finds /metrics on port 9404.
prometheusAnnotations: true
# The same for the Prometheus Operator.
serviceMonitor:
  enabled: false
  # The labels by which your Prometheus selects monitors, such as `release: prometheus`.
  labels: {}
  interval: 30s

# Only pods of this release reach the ports between the nodes. The ports of `external` stay open to all.
networkPolicy:
  enabled: false
  # Who else reaches the brokers, the registry, PostgreSQL's port, Connect and the console, as in `from` of a NetworkPolicy.
  # The default is all pods of the namespace.
  clients:
    - podSelector: {}
  # Who else reaches the nodes' metrics. The default is all pods of all namespaces.
  monitoring:
    - namespaceSelector: {}

# The address on which a pod listens. Empty means all; "$(POD_IP)" leaves out loopback.
bindAddress: ""

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
# The default prefers a separate machine for each node.
affinity: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
