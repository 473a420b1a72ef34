# kubectl apply -f manifests/sample.yaml: a cluster of three meta servers, one shard group of three, and two proxies.
# `kubectl explain kdb.spec` describes every field.
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata:
  name: my
spec:
  image: eraftkdb/eraftkdb:0.11.0
