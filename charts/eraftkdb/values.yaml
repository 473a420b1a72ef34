# All values but `name` and `podMonitor` are the fields of a KDBCluster's spec: `kubectl explain kdb.spec` describes them.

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
  resources: {}

# The data: `count` groups of 1, 3 or 5 replicas.
shards:
  # When it changes, slots move while clients go on. Groups that leave lose their pods and volumes.
  count: 1
  # true: scale out from one group even if clients use atomic commands with keys of several slots.
  allowCrossGroup: false
  # Spread the groups' leaders over the nodes.
  balanceLeaders: true
  replicas: 3
  storage:
    size: 10Gi
    className: ""
  resources: {}

# Redis clients connect to these.
proxy:
  replicas: 2
  resources: {}
  service:
    # ClusterIP, NodePort or LoadBalancer
    type: ClusterIP
    annotations: {}

# Clients need a password. By default the operator generates one.
auth:
  # A Secret of yours with the key `password`.
  secretName: ""
  # true: no password.
  disabled: false

# Settings by flag name, for example kv: {log-level: debug}.
config:
  kv: {}
  meta: {}
  proxy: {}

# Additions to every pod. spec: imagePullSecrets, affinity, nodeSelector, tolerations, priorityClassName, ...
podTemplate:
  labels: {}
  annotations: {}
  spec: {}

# true: the operator leaves the cluster as it is.
paused: false

# What happens to the data on `helm uninstall`: Retain keeps volumes and password, Delete removes them.
deletionPolicy: Retain

# Scrape all pods, where the Prometheus operator is installed.
podMonitor:
  enabled: true
  labels: {}
  interval: 15s
