# a promotion needs the standby's store
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: standby}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  standby: {promote: {mode: Forced, clusterID: a}}
