apiVersion: v2
name: eraftkdb-operator
description: The operator of ERaftKDB. It makes database clusters from KDBCluster objects and keeps them running.
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.30.0-0"
keywords: [database, redis, raft, operator]
