# The KDBUser API. `make manifests` copies this file into the operator's chart.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kdbusers.kdb.eraft.io
  labels:
    app.kubernetes.io/name: eraftkdb
  annotations:
    # `helm uninstall` keeps it: without it, the next operator would remove every declared user.
    helm.sh/resource-policy: keep
spec:
  group: kdb.eraft.io
  scope: Namespaced
  names:
    kind: KDBUser
    listKind: KDBUserList
    plural: kdbusers
    singular: kdbuser
    categories: [eraftkdb]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Cluster, type: string, jsonPath: .spec.cluster}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          description: A KDBUser is a user of a KDBCluster's proxies, with rules as in Redis's ACL SETUSER.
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
              description: What the user should be.
              type: object
              required: [cluster, rules]
              properties:
                cluster:
                  description: Name of a KDBCluster in the same namespace. It cannot change.
                  type: string
                  minLength: 1
                  maxLength: 40
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "a user cannot move to another cluster: create another KDBUser"
                username:
                  description: The name that clients give. If it is not set, it is the name of this object.
                  type: string
                  minLength: 1
                  maxLength: 256
                rules:
                  description: The user's rules, such as "~app:* +@read +@write". The user is on unless they say off.
                  type: string
                  maxLength: 32768
                  x-kubernetes-validations:
                    - rule: "!self.matches('(^|[[:space:]])[<>]')"
                      message: "a password does not belong in the rules: put it into a Secret, and name that in passwordSecretName"
                passwordSecretName:
                  description: Name of a Secret whose key `password` has the user's passwords, one on each line.
                  type: string
                  maxLength: 253
            status:
              description: What the operator found. It is never to be edited.
              type: object
              default:
                observedGeneration: -1
                conditions:
                  - type: Ready
                    status: Unknown
                    reason: Pending
                    message: waiting for the operator, and for the KDBCluster to exist, run and not be paused
                    lastTransitionTime: "1970-01-01T00:00:00Z"
              properties:
                observedGeneration:
                  description: The metadata.generation that this status is about.
                  type: integer
                  format: int64
                conditions:
                  description: Ready is True when the cluster has the user as specified.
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
                        description: True, False or Unknown.
                        type: string
                        enum: ["True", "False", Unknown]
                      reason:
                        description: One word for the cause.
                        type: string
                      message:
                        description: What is so, and what to do about it.
                        type: string
                      lastTransitionTime:
                        description: When the status last changed.
                        type: string
                        format: date-time
                      observedGeneration:
                        description: The metadata.generation that the condition is about.
                        type: integer
                        format: int64
