# use other annotations
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: my}
spec:
  image: eraftkdb/eraftkdb:0.1.0
  shards: {storage: {annotations: {kdb.eraft.io/class: fast}}}
