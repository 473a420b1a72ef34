# should be greater than or equal to 1
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.7.0
  rescue: {groups: [0], acceptDataLoss: 3fa9-g0t5}
