# group: members that elect their leader, and lose no acknowledged write. Choose it unless you need one of the others.
# standalone: one server. replication: a primary with replicas, and sentinels if enabled below. cluster: shards.
architecture: standalone

image:
  registry: ""
  repository: reprise
  tag: latest
  # sha256:…; wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

auth:
  enabled: true
  # Whether the sentinels ask for the password, too.
  sentinel: true
  # Empty: a password is generated at the installation, and kept by upgrades.
  password: ""
  existingSecret: ""
  existingSecretPasswordKey: redis-password

tls:
  # TLS for clients, replication, members, sentinels and the cluster bus. There is then no port without it.
  enabled: false
  # Whether clients need a certificate.
  authClients: true
  existingSecret: ""
  certFilename: tls.crt
  certKeyFilename: tls.key
  certCAFilename: ca.crt

# Lines of redis.conf for all servers. With a memory limit, set `maxmemory 75%`. For a cache without an append-only file, `appendonly no`.
commonConfiguration: ""

# The values from here to `podSecurityContext` apply to all servers. `master`, `replica` and `witness` may have each of
# them, too, for their own pods. With sentinels all pods are those of `replica`.

# More lines of redis.conf.
configuration: ""
# Options of the server, such as ["--maxmemory 1gb"].
extraFlags: []
# A group needs GROUP. Sentinels need CONFIG, INFO, REPLICAOF and SLAVEOF; a cluster needs CLIENT and CLUSTER.
disableCommands: []
extraEnvVars: []
extraVolumes: []
extraVolumeMounts: []
persistence:
  enabled: true
  # Empty: the default class. "-": none.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  size: 8Gi
  annotations: {}
resources: {}
nodeSelector: {}
tolerations: []
# Its podAntiAffinity wins over podAntiAffinityPreset.
affinity: {}
# soft: pods prefer different nodes. hard: they demand them. "": neither.
podAntiAffinityPreset: soft
topologySpreadConstraints: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# A maximum: a pod ends as soon as it has handed over, its replicas have caught up and its last snapshot is written.
terminationGracePeriodSeconds: 3600
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

group:
  # Pods with data: at least 3, or 2 with a witness. An upgrade adds or removes members.
  members: 3
  # For clients that ask the members as they would ask sentinels.
  name: mymaster

witness:
  # For `architecture: group` with an even number of members: one more pod, which votes and has no data.
  enabled: false
  persistence: {size: 1Gi}
  resources: {requests: {memory: 64Mi}}

master: {}

replica:
  # Without sentinels: replicas beside the primary. With them: all pods, at least 3.
  replicaCount: 3

sentinel:
  # For `architecture: replication`: each pod has a server and a sentinel.
  enabled: false
  masterSet: mymaster
  quorum: 2
  downAfterMilliseconds: 5000
  failoverTimeout: 15000
  parallelSyncs: 1
  # More lines of sentinel.conf.
  configuration: ""
  resources: {}

cluster:
  # All pods: at least 3 × (1 + replicas).
  nodes: 6
  # Replicas of each primary.
  replicas: 1
  # How nodes that are added get their share: slots, memory, load, or "no".
  rebalance: slots
  # Whether each shard is a group, which loses no acknowledged write in a failover. auto: a new release has that if it
  # has `persistence` and an append-only file, and an upgrade keeps what is installed.
  groupShards: auto

service:
  type: ClusterIP
  annotations: {}

pdb:
  create: true
  maxUnavailable: 1

metrics:
  # The servers export metrics themselves, on port 9121; sentinels on 9122.
  enabled: false
  serviceMonitor:
    enabled: false
    interval: 30s
    additionalLabels: {}
  prometheusRule:
    # The alerts of deploy/monitoring, for this release. Needs the ServiceMonitor.
    enabled: false
    additionalLabels: {}
    # More rules.
    rules: []

nameOverride: ""
fullnameOverride: ""
commonLabels: {}
clusterDomain: cluster.local
