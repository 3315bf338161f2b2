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
  # Names and passwords for SASL PLAIN, such as `app: secret`. Without users, clients do not log in.
  users: {}
  # A secret whose key `jaas` has the users as a value of sasl.jaas.config.
  existingSecret: ""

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
# The address on which a node listens. Empty means all; "$(POD_IP)" leaves out loopback.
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
