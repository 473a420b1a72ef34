apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: demoted}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  demote: {clusterID: a, successor: b}
