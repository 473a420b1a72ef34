# All values but `name`, `enabled`, `certManager` and `podMonitor` are the fields of a KDBCluster's spec: `kubectl explain kdb.spec` describes them.

# Name of the KDBCluster, of at most 40 characters. Empty: the release's name.
name: ""

# Empty: eraftkdb/eraftkdb of the chart's appVersion.
image: ""
imagePullPolicy: IfNotPresent

# The catalog. 1, 3 or 5 replicas.
meta:
  replicas: 3
  storage:
    size: 1Gi
    # Empty: the default class of Kubernetes.
    className: ""
    # Annotations of the PVCs.
    annotations: {}
  # A missing request is the limit. A missing memory limit is the request, and at least 512Mi.
  resources: {}
  # Applied on top of the top-level podTemplate, like shards.podTemplate and proxy.podTemplate.
  podTemplate: {labels: {}, annotations: {}, spec: {}}

# The data: `count` groups of 1, 3 or 5 replicas.
shards:
  # When the count changes, slots migrate while clients are served. Removed groups lose their pods and volumes.
  count: 1
  # true: scale out from one group even if clients use commands that fail on several groups, such as FLUSHDB in a script.
  allowCrossGroup: false
  # Databases: database 0 stays in one group, and new groups take the databases 1 to 15. For job queues without hash tags.
  # All: the next change of count spreads database 0 again. Unset: all slots without a pin are spread.
  # spread: Databases
  # Auto: slots migrate when a group stays above the mean in size or load.
  # Manual: only scaling and kdbctl migrate slots. Unset: `kdbctl balance` decides.
  # balance: Auto
  # Spread the groups' leaders over the nodes.
  balanceLeaders: true
  # The leaders prefer this zone, such as that of the applications.
  # leaderZone: eu-west-1a
  replicas: 3
  storage:
    size: 10Gi
    # A group's volumes grow by themselves up to this size, if their class allows expansion.
    # maxSize: 100Gi
    className: ""
    annotations: {}
  resources: {}
  podTemplate: {labels: {}, annotations: {}, spec: {}}

# Size limits for the databases 1 to 15. A full database refuses writes, or evicts keys with whenFull: EvictAny.
databases: []
#   - {number: 1, maxSize: 2Gi}
#   - {number: 2, maxSize: 5Gi, whenFull: EvictAny}

# The proxies that Redis clients connect to.
proxy:
  # 2 by default. Omit this value if `kubectl scale` or an autoscaler sets it: upgrades then keep that number.
  # replicas: 2
  # 1: an old proxy stops first in a rolling restart, for nodes without room for one more.
  # maxUnavailable: 0
  resources: {}
  podTemplate: {labels: {}, annotations: {}, spec: {}}
  service:
    # ClusterIP, NodePort or LoadBalancer
    type: ClusterIP
    annotations: {}
    # nodePort: 30379
    loadBalancerSourceRanges: []
    # loadBalancerClass: service.k8s.aws/nlb
    # ipFamilyPolicy: PreferDualStack
    # ipFamilies: [IPv6, IPv4]
    # externalTrafficPolicy: Local
    # internalTrafficPolicy: Cluster
    # trafficDistribution: PreferClose

# Clients need a password. By default the operator generates one.
auth:
  # Your own Secret, and the key of the password in it.
  secretName: ""
  secretKey: password
  # true: no password.
  disabled: false
  # A Secret with a Redis ACL file under the key users.acl. A line `user default on nopass` is ignored if it would remove a password.
  usersSecretName: ""
  # false: clients may not run `shardgroup join`, `leave` and `move`.
  proxyAdmin: true

# Settings by flag name, for example kv: {log-level: debug}.
# You can roll an upgrade back for an hour. For longer, set meta: {finalize-after: 24h} or `never`.
config:
  kv: {}
  meta: {}
  proxy: {}

# Additions to every pod. spec: imagePullSecrets, affinity, nodeSelector, tolerations, priorityClassName, ...
podTemplate:
  labels: {}
  annotations: {}
  spec: {}

# For all objects of the cluster.
commonLabels: {}
commonAnnotations: {}

# Admits only the cluster's own pods and the operator to the servers behind the proxies.
networkPolicy:
  # By default a new cluster has the policy, and a cluster that was created without the policy has none.
  # enabled: true
  # More peers, as in the `from` of a NetworkPolicy.
  allowFrom: []
  # The peers that may reach the proxies. Empty: everybody.
  clientsFrom: []
  # The peers that may read metrics. Empty: everybody.
  metricsFrom: []

# A new cluster has mutual TLS between its servers and optional TLS for clients. A cluster keeps the defaults that it was created with.
# cluster, clients and clientCASecretName keep their last value when an upgrade or a rollback omits them.
# To turn them off, set false, Disabled and "".
tls:
  # cluster: true
  # Disabled, Optional or Required.
  # clients: Required
  # More names for the certificate that clients see.
  hosts: []
  # Raise this number to replace the operator's CA. Clients have clientOverlap to pick up the new CA.
  # caGeneration: 1
  # clientOverlap: 720h
  # Your own Secrets instead of the operator's CA: meta, kv, proxy, admin, backup (if backups are on) and optionally trust.
  clusterSecrets: {}
  # clientsSecretName: redis-example-com
  # Requires TLS clients to present a certificate from the CA in this Secret.
  # clientCASecretName: applications-ca

# Let cert-manager issue the certificates. Each value is an issuerRef, such as {kind: Issuer, name: kdb-ca}.
certManager:
  # For the servers. Whoever can use this issuer can get the role admin, so do not share it. It sets tls.clusterSecrets.
  clusterIssuer: {}
  # For the certificate that clients see. It has the names in tls.hosts, or else those of the Service. It sets tls.clientsSecretName.
  clientsIssuer: {}
  # false adds the names of the Service to tls.hosts. A public issuer refuses them: true leaves them out, and
  # announces the first host to cluster clients. Unset, it does neither.
  # onlyHosts: false

# Online backups. Backups are on if `store` has a url or a claimName.
backup:
  store: {}
  #   url: s3://backups/shop       # or gs://BUCKET/PREFIX, or azure://ACCOUNT/CONTAINER/PREFIX
  #   endpoint: https://s3.example.com
  #   region: eu-west-1
  #   virtualHost: true            # BUCKET.HOST instead of HOST/BUCKET
  #   encryption: aws:kms          # or AES256
  #   kmsKey: alias/backups
  #   credentialsSecretName: s3    # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_KEY
  #   caSecretName: s3-ca          # with ca.crt
  #   serviceAccountName: backups  # for the workload identity of EKS, GKE or AKS instead of credentials
  #   claimName: backups           # your own PVC instead of a bucket
  # Full backups, in UTC. Empty: none.
  schedule: "0 2 * * *"
  # How far back a restore can go. Empty: nothing is deleted.
  keep: 14d
  # Upload the log continuously, for point-in-time recovery.
  archive: true
  # When a backup is downloaded and replayed to check it, such as "0 4 * * 0". Empty: never.
  verifySchedule: ""
  # The newest backup and the last verification are overdue at these ages.
  maxAge: 26h
  maxVerifyAge: 8d
  # anyArchitecture: true  # verify and recover on a different CPU architecture
  # Temporary space for the largest shard group, while it is verified. An empty size: the node's disk.
  scratch: {size: "", className: ""}
  resources: {}
  podTemplate: {labels: {}, annotations: {}, spec: {}}

# Restores a backup into a new cluster. The restore is on with backupName or a store, and only `helm install` can turn it on.
restore:
  # A KDBBackup in this namespace, instead of the next four values.
  # backupName: before-upgrade
  # The same fields as backup.store.
  store: {}
  # ID of the cluster that took the backup. May be empty if the store has backups of only one cluster.
  clusterID: ""
  # The id of a full backup, or a time such as "2026-12-27T20:45:00Z". Neither: the newest recovery point.
  backup: ""
  time: ""
  # allowStale: true       # if a group was down, take the other groups' newer writes
  # allowMismatch: true    # accept a replay that differs from the servers
  # anyArchitecture: true  # replay on a different CPU architecture
  scratch: {size: "", className: ""}
  resources: {}
  podTemplate: {labels: {}, annotations: {}, spec: {}}

# Makes a new cluster a standby, which replays another cluster's archive. Only `helm install` can turn it on.
standby:
  # The primary's backup.store, or a replica of that bucket.
  store: {}
  # The primary's ID. May be empty if the store has backups of only one cluster.
  clusterID: ""
  # fenceStore: {url: s3://backups-west/shop}  # the primary's own bucket, if `store` is a one-way replica
  # promote: {mode: Planned, clusterID: ID}    # add it later, with this standby's own ID; or Forced, or Drill
  # anyArchitecture: true                      # replay on a different CPU architecture
  # The replayer's volume, for twice the data. An empty size: shards.storage.size times shards.count.
  scratch: {size: "", className: ""}
  resources: {}
  podTemplate: {labels: {}, annotations: {}, spec: {}}

# Stops serving clients, so that a standby can take over. Removing the value does not reopen the cluster.
# demote: {clusterID: OWN_ID, successor: STANDBY_ID}

# Live migration from a running Redis or Valkey into the empty cluster, or into empty databases. status.import has the phase and the lag.
import:
  # Such as redis://redis:6379, or rediss:// for TLS. Empty: off.
  from: ""
  # databases: "0=2,3"  # only these: 0 goes into 2, and 3 into 3. With --set, write a comma as \,
  # skip: true          # leave out the keys and libraries that cannot be imported
  user: ""
  # A Secret with the source's password, and the key of the password in it.
  passwordSecretName: ""
  passwordSecretKey: password
  # caSecretName: redis-ca               # with ca.crt
  # sourceCertificateSecretName: client  # with tls.crt and tls.key, if the source requires a client certificate
  # targetCertificateSecretName: client  # the same for this cluster
  # Follow; then Prepare, and stop the workers; then Switch, which pauses the source's writes; then Done, once all clients have moved.
  # Before the cutover, Abandon stops the migration and deletes its data.
  step: Follow
  # restart: true  # empty an unfinished import, and start again
  # maxSpool: 4Gi
  # Temporary space for the source's snapshot plus maxSpool. An empty size: the node's disk.
  scratch: {size: "", className: ""}
  resources: {}
  podTemplate: {labels: {}, annotations: {}, spec: {}}

# Quorum-loss recovery: abandons shard groups without a majority, and recovers their slots. The condition Ready shows the values.
rescue: {}
#   groups: [2]
#   acceptDataLoss: TOKEN
#   acceptEmptySlots: TOKEN  # slots without any copy become empty
#   chooseAgain: TOKEN       # the chosen copy is lost too

# Nodes or Zones: no node or zone gets the majority of a group. Set one of these in production.
# placement: Preferred

# false: no PodDisruptionBudgets. A drain then ends even on a single node, but may stop a group's majority.
# disruptionBudgets: true

# AlwaysAllow: a pod that is not ready never blocks a drain.
# unhealthyPodEvictionPolicy: IfHealthyBudget

# How long a node may be unavailable before its members get new volumes on other nodes, or Never.
replacementDelay: 10m

# Lets the operator replace healthy members: for another storage class or size, and to spread them over the nodes.
# Omit this value if `kubectl patch` sets it.
# moveMembers: false

# true: the cluster has no pods, and keeps its data. Omit this value if `kubectl patch` sets it: upgrades then keep that value.
# hibernate: false

# true: the operator leaves the cluster as it is. Omit this value if `kubectl patch` sets it.
# paused: false

# What happens to the data on `helm uninstall`: Retain keeps volumes and password, Delete removes them.
deletionPolicy: Retain

# Scrape all pods, where the Prometheus operator is installed.
podMonitor:
  enabled: true
  labels: {}
  interval: 15s
