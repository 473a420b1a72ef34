# not the token of an outage
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.7.0
  rescue: {groups: [2], acceptDataLoss: "true"}
