# Every value other than its default.
replicas: 2
leaseDeadline: 1m
image: {repository: registry.example.com/eraftkdb, tag: 0.1.0-1, pullPolicy: Always}
imagePullSecrets: [{name: registry}]
namespaces: [kube-public, default]
crd: {create: false}
userRoles: false
log: {level: debug, format: json}
resources: {requests: {cpu: 1}}
podMonitor: {enabled: true, labels: {release: prometheus}, interval: 1m}
dashboards: {enabled: true, namespace: default, labels: {grafana_dashboard: "yes"}}
alerts: {enabled: true, labels: {release: prometheus}}
podLabels: {team: storage}
podAnnotations: {example.com/note: "yes"}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
affinity: {nodeAffinity: {}}
priorityClassName: system-cluster-critical
podSecurityContext: {runAsUser: 1000680000}
enabled: true
