# The operator and a cluster, for Flux 2.6 or later. This example has never run under Flux, or on a cloud.
# The ConfigMap my-values in flux-system has your copy of production.yaml, under the key values.yaml.
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata: {name: eraftkdb-operator, namespace: flux-system}
spec:
  interval: 1h
  url: oci://registry.example.com/charts/eraftkdb-operator
  ref:
    tag: 0.11.0
  layerSelector: {mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip, operation: copy}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: kdb-operator, namespace: flux-system}
spec:
  interval: 10m
  chartRef: {kind: OCIRepository, name: eraftkdb-operator}
  releaseName: kdb-operator
  targetNamespace: kdb-system
  storageNamespace: kdb-system
  install: {createNamespace: true}
  values:
    image: {repository: registry.example.com/eraftkdb}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata: {name: eraftkdb, namespace: flux-system}
spec:
  interval: 1h
  url: oci://registry.example.com/charts/eraftkdb
  ref:
    tag: 0.11.0
  layerSelector: {mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip, operation: copy}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: my, namespace: flux-system}
spec:
  interval: 10m
  chartRef: {kind: OCIRepository, name: eraftkdb}
  releaseName: my
  targetNamespace: shop
  storageNamespace: shop
  install: {createNamespace: true}
  dependsOn: [{name: kdb-operator}]
  # A rolling restart can outlast the default of five minutes.
  timeout: 1h
  # The operator stops a bad change at one member. A rollback would also undo a change that is only slow.
  upgrade:
    remediation: {retries: 0, remediateLastFailure: false}
  valuesFrom: [{kind: ConfigMap, name: my-values}]
