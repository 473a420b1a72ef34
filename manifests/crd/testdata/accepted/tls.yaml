apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: tls}
spec:
  image: eraftkdb/eraftkdb:0.3.0
  tls:
    cluster: true
    clients: Required
    hosts: [redis.example.com, "*.example.com", 192.0.2.1, "2001:db8::1"]
    caGeneration: 1
    clientOverlap: 24h
    clusterSecrets: {meta: a, kv: b, proxy: c, admin: d, trust: e}
    clientsSecretName: f
    clientCASecretName: g
