# The KDBBackup API. `make manifests` copies this file into the operator's chart.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kdbbackups.kdb.eraft.io
  labels:
    app.kubernetes.io/name: eraftkdb
  annotations:
    # `helm uninstall` keeps it: KDBBackups that were applied again would run again.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  group: kdb.eraft.io
  scope: Namespaced
  names:
    kind: KDBBackup
    listKind: KDBBackupList
    plural: kdbbackups
    singular: kdbbackup
    categories: [eraftkdb]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: State, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Backup, type: string, jsonPath: .status.backup}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: >-
            A KDBBackup takes one full backup of a KDBCluster, into the store of its spec.backup. The backup stays for
            spec.backup.keep, whether or not this object is deleted.
          type: object
          required: [spec]
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: The cluster to back up.
              type: object
              required: [cluster]
              properties:
                cluster:
                  description: Name of a KDBCluster in the same namespace. The field is immutable.
                  type: string
                  minLength: 1
                  maxLength: 40
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "a backup cannot move to another cluster: create another KDBBackup"
            status:
              description: The observed state. Only the operator writes the status.
              type: object
              default:
                observedGeneration: -1
                conditions:
                  - type: Ready
                    status: Unknown
                    reason: Pending
                    message: waiting for the operator, and for the KDBCluster to exist and not be paused
                    lastTransitionTime: "1970-01-01T00:00:00Z"
              properties:
                observedGeneration:
                  description: The metadata.generation that this status describes.
                  type: integer
                  format: int64
                job:
                  description: Name of the backup Job, which is deleted a day after it ends.
                  type: string
                location:
                  description: The cluster ID and the store that has the backup.
                  type: string
                backup:
                  description: ID of the backup, for spec.restore.backup.
                  type: string
                time:
                  description: The point in time that the backup restores.
                  type: string
                  format: date-time
                bytes:
                  description: Size of the backup, in bytes.
                  type: integer
                  format: int64
                uploadedBytes:
                  description: Bytes of the backup that were uploaded, because the store did not have them yet.
                  type: integer
                  format: int64
                conditions:
                  description: Ready is True when the backup is in the store. Its reason is Pending, Running, Succeeded or Failed.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type:
                        description: Name of the condition.
                        type: string
                      status:
                        description: Status of the condition, which is True, False or Unknown.
                        type: string
                        enum: ["True", "False", Unknown]
                      reason:
                        description: The cause of the condition's status, as one CamelCase word.
                        type: string
                      message:
                        description: Details of the condition, and the action to take.
                        type: string
                      lastTransitionTime:
                        description: When the condition's status last changed.
                        type: string
                        format: date-time
                      observedGeneration:
                        description: The metadata.generation that the condition describes.
                        type: integer
                        format: int64
