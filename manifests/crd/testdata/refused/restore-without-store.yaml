# a restore needs a store
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.3.0
  restore: {time: "2026-12-27T20:45:00Z"}
