apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: backup}
spec:
  image: eraftkdb/eraftkdb:0.3.0
  backup:
    store: {url: s3://backups/shop, endpoint: "https://s3.example.com:9000", credentialsSecretName: s3, caSecretName: s3-ca}
    schedule: ""
    keep: 36h
    verifySchedule: 0 4 * * 0
    scratch: {size: 100Gi}
  restore: {store: {claimName: backups}, clusterID: 0a1b2c, time: "2026-12-27T21:45:00.5+01:00", allowStale: true}
