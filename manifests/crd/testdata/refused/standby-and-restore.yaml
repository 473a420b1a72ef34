# standby and restore exclude each other
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  standby: {store: {url: s3://a}}
  restore: {backupName: b}
