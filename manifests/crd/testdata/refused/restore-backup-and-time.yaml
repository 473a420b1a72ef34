# backup and time exclude each other
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.3.0
  restore: {store: {url: s3://a}, backup: 20261227-204500-3fa9, time: "2026-12-27T20:45:00Z"}
