# standby and import exclude each other
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  standby: {store: {url: s3://a}}
  import: {from: "redis://redis:6379"}
