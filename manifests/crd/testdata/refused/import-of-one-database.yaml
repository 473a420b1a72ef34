# without a database
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.8.0
  import: {from: "redis://redis:6379/2"}
