# supported values: "Refuse", "EvictAny", "EvictVolatile", "Evict"
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.8.0
  databases: [{number: 2, maxSize: 5Gi, whenFull: allkeys-lru}]
