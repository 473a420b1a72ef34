# kubectl apply -k manifests: the operator, in the namespace kdb-system. Then create clusters: sample.yaml is one.
#
# kubectl delete -f manifests/operator.yaml removes the operator and keeps all clusters. With -k, Kubernetes would delete the
# KDBCluster API, too, and with it every cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - crd/kdbbackups.yaml
  - crd/kdbclusters.yaml
  - crd/kdbusers.yaml
  - operator.yaml
