# Values of the chart eraftkdb for production in three zones. These values have never run on a cloud.
# Replace the image, the storage class, the store and the sizes.
image: registry.example.com/eraftkdb:0.11.0

# Use Nodes if you have fewer than three zones.
placement: Zones

# The class needs SSDs, volumeBindingMode: WaitForFirstConsumer and allowVolumeExpansion: true.
meta:
  storage: {size: 4Gi, className: ssd}
  resources:
    requests: {cpu: 250m, memory: 512Mi}

shards:
  count: 1
  # Twice the group's data, plus 4 GiB.
  storage: {size: 100Gi, className: ssd}
  resources:
    requests: {cpu: 2, memory: 8Gi}

proxy:
  replicas: 3
  resources:
    requests: {cpu: 1, memory: 1Gi}

tls:
  cluster: true
  clients: Required

auth:
  proxyAdmin: false

# An upgrade can be rolled back for a day.
config:
  meta: {finalize-after: 24h}

backup:
  store:
    url: s3://example-backups/my
    region: eu-west-1
    # The Secret has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    credentialsSecretName: s3
  verifySchedule: "0 4 * * 0"
  scratch: {size: 100Gi, className: ssd}
