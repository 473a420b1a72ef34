# acceptEmptySlots and chooseAgain belong to a rescue
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: refused}
spec:
  image: eraftkdb/eraftkdb:0.7.0
  rescue: {acceptEmptySlots: 3fa9-g2t5}
