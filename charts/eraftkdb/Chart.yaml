apiVersion: v2
name: eraftkdb
description: An ERaftKDB cluster, the strongly consistent database that speaks the Redis protocol. Needs the chart eraftkdb-operator.
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.30.0-0"
keywords: [database, redis, raft]
