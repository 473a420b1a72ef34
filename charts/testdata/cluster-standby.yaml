# The values that cluster-all.yaml cannot have, because they exclude a restore and an import.
standby:
  store: {url: s3://replica/shop, region: eu-central-1, credentialsSecretName: s3}
  clusterID: 0b6f1c52-7a53-4c0e-9d0a-3e1f6f5a8c11
  fenceStore: {url: s3://original/shop, region: eu-west-1}
  anyArchitecture: true
  scratch: {size: 200Gi, className: fast}
  resources: {limits: {cpu: 1.5}}
  podTemplate: {labels: {tier: batch}}
demote: {clusterID: 5d0c9a7e-1b1f-4f43-8a55-6c2b7e9d0f22, successor: ""}
