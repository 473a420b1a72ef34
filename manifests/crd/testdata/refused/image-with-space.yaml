# write it like eraftkdb/eraftkdb:VERSION
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb eraftkdb:0.1.0
