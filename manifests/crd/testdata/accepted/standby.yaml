apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: standby}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  standby: {store: {url: s3://a}, fenceStore: {url: s3://b}, scratch: {size: 200Gi, className: fast}}
  paused: true
