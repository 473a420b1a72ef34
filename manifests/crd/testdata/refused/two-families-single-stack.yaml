# two ipFamilies need
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: my}
spec:
  image: eraftkdb/eraftkdb:0.1.0
  proxy: {service: {ipFamilies: [IPv6, IPv4]}}
