# set user and passwordSecretName
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.8.0
  import: {from: "redis://:secret@redis:6379"}
