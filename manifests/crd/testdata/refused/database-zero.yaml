# only the databases 1 to 15 can have a limit
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.8.0
  databases: [{number: 0, maxSize: 5Gi}]
