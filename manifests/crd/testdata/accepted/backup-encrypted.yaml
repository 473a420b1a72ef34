apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: backup-encrypted}
spec:
  image: eraftkdb/eraftkdb:0.3.0
  backup:
    store: {url: s3://backups, endpoint: "https://s3.example.com", virtualHost: true, encryption: "aws:kms", kmsKey: alias/backups}
    keep: ""
