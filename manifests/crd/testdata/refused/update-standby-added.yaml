# only a new cluster can become a standby
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: full}
spec:
  image: localhost:5000/eraftkdb:0.1.0
  imagePullPolicy: Always
  meta:
    replicas: 1
    storage: {size: 1Gi, className: fast}
    resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
  shards:
    count: 4
    replicas: 5
    storage: {size: 1.5Ti}
    resources: {requests: {cpu: 2, memory: 4Gi}, limits: {memory: 4Gi}}
  proxy:
    replicas: 0
    resources: {requests: {cpu: 500m}}
    service:
      type: LoadBalancer
      annotations: {example.com/internal: "true"}
  auth: {secretName: my-password}
  config:
    kv: {block-cache: 1GiB, disk-warn: 80, log-level: debug}
    meta: {tick: 100ms}
    proxy: {max-clients: 50000, deadline: 5s}
  podTemplate:
    labels: {team: storage}
    annotations: {example.com/note: any text}
    spec:
      imagePullSecrets: [{name: registry}]
      tolerations: [{key: dedicated, operator: Exists}]
      priorityClassName: high
  paused: true
  deletionPolicy: Delete
  standby: {store: {url: s3://a}}
