# The operator and a cluster, for Argo CD 3. This example has never run under Argo CD, or on a cloud.
# Register the registry in Argo CD as a Helm repository with enableOCI.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: kdb-operator, namespace: argocd}
spec:
  project: default
  destination: {name: in-cluster, namespace: kdb-system}
  source:
    repoURL: registry.example.com/charts
    chart: eraftkdb-operator
    targetRevision: 0.11.0
    helm:
      valuesObject:
        image: {repository: registry.example.com/eraftkdb}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true, ServerSideApply=true]
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: my, namespace: argocd}
spec:
  project: default
  destination: {name: in-cluster, namespace: shop}
  sources:
    - repoURL: registry.example.com/charts
      chart: eraftkdb
      targetRevision: 0.11.0
      helm:
        valueFiles: [$values/production.yaml]
    # This repository has your copy of production.yaml.
    - repoURL: https://git.example.com/shop/deploy.git
      targetRevision: main
      ref: values
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true, ServerSideApply=true]
    # The first attempts fail until the operator's CRDs exist.
    retry:
      limit: 10
      backoff: {duration: 10s, factor: 2, maxDuration: 3m}
