# name a Secret for each of meta, kv, proxy and admin
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.3.0
  tls: {clusterSecrets: {meta: mine}}
