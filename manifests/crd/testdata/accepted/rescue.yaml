apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata: {name: rescue}
spec:
  image: eraftkdb/eraftkdb:0.7.0
  rescue: {groups: [2, 3], acceptDataLoss: 3fa9-g2t5-g3t1, acceptEmptySlots: 3fa9-g2t5-g3t1, chooseAgain: 3fa9-g1t1}
