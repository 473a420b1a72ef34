# spec.standby.promote.clusterID: Required value
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: standby}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  standby: {store: {url: s3://a}, promote: {mode: Forced}}
