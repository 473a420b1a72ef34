# name a bucket of the same provider
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.10.0
  standby: {store: {url: s3://a}, fenceStore: {url: gs://b}}
