# needs the type LoadBalancer
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: my}
spec:
  image: eraftkdb/eraftkdb:0.1.0
  proxy: {service: {type: NodePort, loadBalancerSourceRanges: [10.0.0.0/8]}}
