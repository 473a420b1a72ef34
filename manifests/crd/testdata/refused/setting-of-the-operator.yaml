# only these settings of kdb-proxy can be set: atomic-multi-key, cluster-announce
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.1.0
  config: {proxy: {listen: "0.0.0.0:1"}}
