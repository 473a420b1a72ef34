apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: accepted}
spec:
  image: eraftkdb/eraftkdb:0.8.0
  import: {from: "rediss://redis.shop:6380", passwordSecretName: redis, maxSpool: 10Gi, scratch: {size: 50Gi}}
