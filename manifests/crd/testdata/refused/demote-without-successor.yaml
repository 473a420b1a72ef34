# spec.demote.successor: Required value
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  demote: {clusterID: a}
