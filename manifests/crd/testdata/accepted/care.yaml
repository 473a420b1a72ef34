apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: my}
spec:
  image: eraftkdb/eraftkdb:0.1.0
  replacementDelay: 1h30m
  hibernate: true
  commonLabels: {team: storage}
  commonAnnotations: {example.com/note: any text}
  auth: {secretName: mine, secretKey: redis}
  networkPolicy:
    enabled: true
    allowFrom: [{podSelector: {matchLabels: {app: tools}}}]
    metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  shards:
    podTemplate: {spec: {nodeSelector: {disk: fast}}}
  proxy:
    service: {type: LoadBalancer, nodePort: 30379, loadBalancerSourceRanges: [10.0.0.0/8]}
