# The KDBCluster API. Every map has a default, because server-side apply turns a map that it empties into null.
# `make manifests` copies this file into the operator's chart; a test compares the settings under
# spec.config with those of the servers.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kdbclusters.kdb.eraft.io
  labels:
    app.kubernetes.io/name: eraftkdb
  annotations:
    # `helm uninstall` keeps it: without it, Kubernetes would delete every cluster.
    helm.sh/resource-policy: keep
spec:
  group: kdb.eraft.io
  scope: Namespaced
  names:
    kind: KDBCluster
    listKind: KDBClusterList
    plural: kdbclusters
    singular: kdbcluster
    shortNames: [kdb]
    categories: [eraftkdb]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.proxy.replicas
          statusReplicasPath: .status.proxyReplicas
          labelSelectorPath: .status.proxySelector
      additionalPrinterColumns:
        - {name: Version, type: string, jsonPath: .status.version}
        - {name: Shards, type: integer, jsonPath: .spec.shards.count}
        - {name: Members, type: string, jsonPath: .status.members}
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Reason, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Scaling, type: string, jsonPath: .status.scaling.summary}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Import, type: string, jsonPath: .status.import.phase, priority: 1}
        - {name: Lag, type: integer, jsonPath: .status.import.lagSeconds, priority: 1}
      schema:
        openAPIV3Schema:
          description: >-
            A KDBCluster is one ERaftKDB database: a replicated catalog (meta), one or more shard groups that hold the
            data, and proxies that Redis clients connect to.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 40
              fieldPath: .metadata.name
              message: "the name is too long: use at most 40 characters, because pods and Services get longer names made from it"
            - rule: size(self.metadata.name) > 40 || self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
              fieldPath: .metadata.name
              message: "the name is part of Service names: use only lower-case letters, digits and '-', no dots, and begin with a letter"
            # A rollback takes moveMembers back together with the storage.
            - rule: >-
                self.spec.moveMembers || oldSelf.spec.moveMembers ||
                !isQuantity(self.spec.meta.storage.size) || !isQuantity(oldSelf.spec.meta.storage.size) ||
                !quantity(self.spec.meta.storage.size).isLessThan(quantity(oldSelf.spec.meta.storage.size)) ||
                has(oldSelf.status.storage) &&
                !quantity(self.spec.meta.storage.size).isLessThan(quantity(oldSelf.status.storage.meta))
              fieldPath: .spec.meta.storage.size
              message: "volumes cannot shrink: keep at least status.storage.meta, or set spec.moveMembers to replace the members"
            - rule: self.spec.moveMembers || oldSelf.spec.moveMembers || self.spec.meta.storage.className == oldSelf.spec.meta.storage.className
              fieldPath: .spec.meta.storage.className
              message: "volumes cannot change their storage class: keep it, or set spec.moveMembers to replace the members"
            - rule: >-
                self.spec.moveMembers || oldSelf.spec.moveMembers ||
                !isQuantity(self.spec.shards.storage.size) || !isQuantity(oldSelf.spec.shards.storage.size) ||
                !quantity(self.spec.shards.storage.size).isLessThan(quantity(oldSelf.spec.shards.storage.size)) ||
                has(oldSelf.status.storage) &&
                !quantity(self.spec.shards.storage.size).isLessThan(quantity(oldSelf.status.storage.shards))
              fieldPath: .spec.shards.storage.size
              message: "volumes cannot shrink: keep at least status.storage.shards, or set spec.moveMembers to replace the members"
            - rule: self.spec.moveMembers || oldSelf.spec.moveMembers || self.spec.shards.storage.className == oldSelf.spec.shards.storage.className
              fieldPath: .spec.shards.storage.className
              message: "volumes cannot change their storage class: keep it, or set spec.moveMembers to replace the members"
            - rule: >-
                has(self.spec.restore.store.url) || has(self.spec.restore.store.claimName) ||
                !(has(oldSelf.spec.restore.store.url) || has(oldSelf.spec.restore.store.claimName)) || has(oldSelf.status.clusterID)
              fieldPath: .spec.restore
              message: "the restore has not finished: keep it, or delete this KDBCluster and its claims"
            # A rollback may bring back the restore that the cluster came from.
            - rule: >-
                !(has(self.spec.restore.store.url) || has(self.spec.restore.store.claimName)) ||
                (has(oldSelf.spec.restore.store.url) || has(oldSelf.spec.restore.store.claimName)) &&
                self.spec.restore.clusterID == oldSelf.spec.restore.clusterID &&
                self.spec.restore.backup == oldSelf.spec.restore.backup && self.spec.restore.time == oldSelf.spec.restore.time ||
                has(oldSelf.status.restored) && has(oldSelf.status.restored.source) && has(oldSelf.status.restored.store) &&
                oldSelf.status.restored.source == self.spec.restore.clusterID + '/' + self.spec.restore.backup + '/' + self.spec.restore.time
              fieldPath: .spec.restore
              message: "a restore is chosen when the cluster is created: create another KDBCluster for it"
            - rule: >-
                !(has(self.spec.restore.store.url) || has(self.spec.restore.store.claimName)) ||
                !has(oldSelf.status.restored) || !has(oldSelf.status.restored.store) || self.spec.restore == oldSelf.spec.restore ||
                oldSelf.status.restored.store == (has(self.spec.restore.store.claimName) ? 'claim ' + self.spec.restore.store.claimName :
                self.spec.restore.store.url + (has(self.spec.restore.store.endpoint) ? ' at ' + self.spec.restore.store.endpoint : '')) &&
                oldSelf.status.restored.allowStale == (has(self.spec.restore.allowStale) && self.spec.restore.allowStale)
              fieldPath: .spec.restore
              message: "the restore has ended, so another store or allowStale would do nothing: remove spec.restore, or create another KDBCluster for it"
            # `import` is a reserved word in these rules.
            - rule: >-
                self.spec.__import__.step != 'Done' || oldSelf.spec.__import__.step == 'Done' ||
                self.spec.__import__.from == '' || oldSelf.spec.__import__.from == '' ||
                has(oldSelf.status.__import__) && has(oldSelf.status.__import__.clientsMayMove)
              fieldPath: .spec.import.step
              message: "clients may not move yet: set Switch, wait until status.import.phase is ClientsMayMove, move them, and then set Done"
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
              properties:
                name:
                  type: string
            spec:
              description: What the cluster should be.
              type: object
              required: [image]
              properties:
                image:
                  description: >-
                    Container image of all servers, such as eraftkdb/eraftkdb:0.1.0. It has the programs kdb-kv, kdb-meta,
                    kdb-proxy, kdbctl and kdb-backup.
                  type: string
                  minLength: 1
                  maxLength: 512
                  x-kubernetes-validations:
                    - rule: >-
                        self.matches('^([A-Za-z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._/-]+[a-z0-9]+)*(:[A-Za-z0-9_][A-Za-z0-9_.-]*)?(@sha256:[0-9a-f]+)?$')
                      message: "not the name of an image: write it like eraftkdb/eraftkdb:0.1.0 or registry.example.com/eraftkdb:0.1.0"
                imagePullPolicy:
                  description: When nodes pull the image. Always, IfNotPresent or Never.
                  type: string
                  enum: [Always, IfNotPresent, Never]
                  default: IfNotPresent
                meta:
                  description: The meta group. It keeps the catalog, which says which shard group owns which keys.
                  type: object
                  default: {}
                  properties:
                    replicas:
                      description: Number of meta members. One does not survive the loss of its node; three survive one loss, five survive two.
                      type: integer
                      format: int32
                      enum: [1, 3, 5]
                      default: 3
                    storage:
                      description: The volume of each meta member.
                      type: object
                      default: {}
                      properties:
                        size:
                          description: Size of the volume, such as 1Gi. At least 100Mi. A smaller one than the volumes have needs moveMembers.
                          type: string
                          maxLength: 32
                          default: 1Gi
                          x-kubernetes-validations: &size
                            - rule: isQuantity(self)
                              message: "not a size: write it like 10Gi"
                            - rule: "!isQuantity(self) || !quantity(self).isLessThan(quantity('100Mi'))"
                              message: "the volume is too small: use at least 100Mi"
                        className: &className
                          description: Name of the StorageClass. Empty means the default class of Kubernetes. A change needs moveMembers.
                          type: string
                          maxLength: 253
                          default: ""
                    resources: &resources
                      description: >-
                        CPU and memory that each pod requests, and its limits, as in any container. A missing request is the limit.
                        A missing memory limit is the request, and at least 512Mi.
                      type: object
                      default: {}
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requests: &quantities
                          description: Amounts by resource name, such as cpu 500m and memory 1Gi.
                          type: object
                          default: {}
                          maxProperties: 32
                          additionalProperties:
                            x-kubernetes-int-or-string: true
                            maxLength: 32
                            x-kubernetes-validations:
                              - rule: type(self) == int || isQuantity(string(self))
                                message: "not an amount: write it like 500m, 2 or 1Gi"
                        limits: *quantities
                    podTemplate:
                      description: Additions to the pods of meta, on top of spec.podTemplate.
                      type: object
                      default: {}
                      properties: &podTemplate
                        labels:
                          description: More labels for the pods.
                          type: object
                          default: {}
                          maxProperties: 64
                          additionalProperties:
                            type: string
                            maxLength: 63
                          x-kubernetes-validations: &labels
                            - rule: >-
                                !['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/component',
                                'app.kubernetes.io/managed-by', 'kdb.eraft.io/group'].exists(name, name in self)
                              message: "the operator finds its pods by app.kubernetes.io/name, instance, component and managed-by, and by kdb.eraft.io/group: use other labels"
                        annotations:
                          description: More annotations for the pods.
                          type: object
                          default: {}
                          maxProperties: 64
                          additionalProperties:
                            type: string
                        spec:
                          description: >-
                            Fields of a pod's spec that replace those that the operator sets, such as imagePullSecrets, affinity,
                            nodeSelector, tolerations, priorityClassName and topologySpreadConstraints.
                          type: object
                          default: {}
                          x-kubernetes-preserve-unknown-fields: true
                shards:
                  description: The shard groups. Each holds a part of the data and replicates it by Raft.
                  type: object
                  default: {}
                  properties:
                    count:
                      description: >-
                        Number of shard groups, from 1 to 1024. When it changes, slots move while clients go on. Groups that are no
                        longer needed give their data to the others, and then their pods and volumes are deleted.
                      type: integer
                      format: int32
                      minimum: 1
                      maximum: 1024
                      default: 1
                      x-kubernetes-validations:
                        - rule: self >= 1
                          message: "the data needs at least one shard group: to remove the database, delete the KDBCluster"
                        - rule: self <= 1024
                          message: "there are 1024 slots, and every shard group needs one: use at most 1024 groups"
                    allowCrossGroup:
                      description: >-
                        Scale out from one group even if clients use commands that fail with CROSSSLOT on several groups: SWAPDB,
                        and flushes and the like inside transactions and scripts.
                      type: boolean
                      default: false
                    balance:
                      description: >-
                        Auto moves slots when a group stays above the mean in size or load. Manual turns that off, and so does
                        removing Auto. While it is not set, `kdbctl balance` decides.
                      type: string
                      enum: [Auto, Manual]
                    balanceLeaders:
                      description: Spread the leaders of the shard groups evenly over the nodes, with at most one transfer in 30 seconds.
                      type: boolean
                      default: true
                    replicas:
                      description: Number of members of each group. One does not survive the loss of its node; three survive one loss, five survive two.
                      type: integer
                      format: int32
                      enum: [1, 3, 5]
                      default: 3
                    storage:
                      description: The volume of each member.
                      type: object
                      default: {}
                      properties:
                        size:
                          description: Size of the volume, such as 10Gi. At least 100Mi. A smaller one than the volumes have needs moveMembers.
                          type: string
                          maxLength: 32
                          default: 10Gi
                          x-kubernetes-validations: *size
                        className: *className
                    resources: *resources
                    podTemplate:
                      description: Additions to the pods of the shard groups, on top of spec.podTemplate.
                      type: object
                      default: {}
                      properties: *podTemplate
                databases:
                  description: >-
                    Limits for the databases 1 to 15. Removing an entry removes its limit. The condition DatabasesLimited says
                    whether they are in force.
                  type: array
                  maxItems: 15
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [number]
                  items:
                    type: object
                    required: [number, maxSize]
                    properties:
                      number:
                        description: The number that clients give to SELECT, from 1 to 15.
                        type: integer
                        format: int32
                        x-kubernetes-validations:
                          - rule: self >= 1 && self <= 15
                            message: "only the databases 1 to 15 can have a limit: database 0 is spread over all groups, and never evicts"
                      maxSize:
                        description: Live bytes before compression, such as 5Gi, 5G or 500mb. At least 1Mi.
                        x-kubernetes-int-or-string: true
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: "type(self) == int ? self >= 1048576 : self.matches('^(?i)[0-9]+([.][0-9]+)? *([kmgt]i?)?b?$')"
                            message: "not a size of at least 1Mi: write it like 5Gi, 5G or 500mb"
                      whenFull:
                        description: Refuse answers -OOM to commands that grow the database. Evict makes it a cache, which may lose any key.
                        type: string
                        enum: [Refuse, Evict]
                        default: Refuse
                      confirm:
                        description: >-
                          Accepts that a database with keys becomes a cache, or gets a limit below its size. It repeats number, whenFull and
                          maxSize, such as db2-Evict-5Gi, so it does not cover a later change or another database.
                        type: string
                        maxLength: 44
                proxy:
                  description: The proxies. They hold no data, so their number can change at any time.
                  type: object
                  default: {}
                  properties:
                    replicas:
                      description: Number of proxies; `kubectl scale` changes it. With 0, no client can connect.
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      default: 2
                    resources: *resources
                    podTemplate:
                      description: Additions to the pods of the proxies, on top of spec.podTemplate.
                      type: object
                      default: {}
                      properties: *podTemplate
                    service:
                      description: The Service that clients connect to.
                      type: object
                      default: {}
                      x-kubernetes-validations:
                        - rule: "!has(self.nodePort) || self.type != 'ClusterIP'"
                          message: "nodePort needs the type NodePort or LoadBalancer"
                        - rule: "!has(self.loadBalancerSourceRanges) || size(self.loadBalancerSourceRanges) == 0 || self.type == 'LoadBalancer'"
                          message: "loadBalancerSourceRanges needs the type LoadBalancer"
                      properties:
                        type:
                          description: ClusterIP serves clients inside Kubernetes only. NodePort and LoadBalancer also serve clients outside.
                          type: string
                          enum: [ClusterIP, NodePort, LoadBalancer]
                          default: ClusterIP
                        nodePort:
                          description: The port of the nodes for Redis clients. If it is not set, Kubernetes picks one.
                          type: integer
                          format: int32
                          minimum: 1
                          maximum: 65535
                        loadBalancerSourceRanges:
                          description: The networks that the load balancer admits, such as 10.0.0.0/8. Empty means all.
                          type: array
                          maxItems: 256
                          items:
                            type: string
                            maxLength: 64
                        annotations:
                          description: Annotations of the Service, for example for the cloud's load balancer.
                          type: object
                          default: {}
                          maxProperties: 64
                          additionalProperties:
                            type: string
                auth:
                  description: The password that clients must give. By default the operator generates one, in the Secret NAME-auth.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!(has(self.disabled) && self.disabled && has(self.secretName) && self.secretName != '')"
                      message: "secretName and disabled exclude each other: remove secretName to serve without a password, or disabled to use the Secret"
                  properties:
                    secretName:
                      description: Name of a Secret of yours that has the password. Empty means a generated one.
                      type: string
                      maxLength: 253
                      default: ""
                    secretKey:
                      description: The key of the password in the Secret that secretName names.
                      type: string
                      minLength: 1
                      maxLength: 253
                      default: password
                    disabled:
                      description: Serve everybody who can reach the proxies, without a password.
                      type: boolean
                      default: false
                    usersSecretName:
                      description: Name of a Secret whose key users.acl has more users, as in the ACL file of Redis. Empty means none.
                      type: string
                      maxLength: 253
                      default: ""
                    proxyAdmin:
                      description: >-
                        Clients may run `shardgroup join`, `leave` and `move`. With false, only the operator and kdbctl change
                        groups and slots. A change restarts the meta servers.
                      type: boolean
                      default: true
                config:
                  description: >-
                    Settings of the servers, named like their flags without the dashes, such as `log-level`. `kdb-kv --help`
                    describes them.
                  type: object
                  default: {}
                  properties:
                    kv:
                      description: Settings of kdb-kv, the servers of the shard groups.
                      type: object
                      default: {}
                      maxProperties: 64
                      additionalProperties: &setting
                        x-kubernetes-int-or-string: true
                        maxLength: 256
                      x-kubernetes-validations:
                        - rule: >-
                            self.all(name, name in ['block-cache', 'disk-full', 'disk-warn', 'flush-log', 'fsync-stall',
                            'hash-check', 'hash-check-rate', 'key-cache', 'lease-reads', 'log-cache', 'log-format', 'log-hold',
                            'log-keep', 'log-level', 'max-connections', 'max-in-flight', 'memtable', 'op-memory', 'preface-timeout',
                            'prefetch-threads', 'reader-threads', 'record-cache', 'segment-size', 'snapshot-rate', 'tick',
                            'value-cache'])
                          message: >-
                            only these settings of kdb-kv can be set: block-cache, disk-full, disk-warn, flush-log, fsync-stall,
                            hash-check, hash-check-rate, key-cache, lease-reads, log-cache, log-format, log-hold, log-keep,
                            log-level, max-connections, max-in-flight, memtable, op-memory, preface-timeout, prefetch-threads,
                            reader-threads, record-cache, segment-size, snapshot-rate, tick, value-cache
                    meta:
                      description: Settings of kdb-meta.
                      type: object
                      default: {}
                      maxProperties: 64
                      additionalProperties: *setting
                      x-kubernetes-validations:
                        - rule: >-
                            self.all(name, name in ['balance-after', 'balance-rest', 'fsync-stall', 'hash-check', 'log-format', 'log-level',
                            'max-connections', 'preface-timeout', 'segment-size', 'tick'])
                          message: >-
                            only these settings of kdb-meta can be set: balance-after, balance-rest, fsync-stall, hash-check, log-format,
                            log-level, max-connections, preface-timeout, segment-size, tick
                    proxy:
                      description: Settings of kdb-proxy.
                      type: object
                      default: {}
                      maxProperties: 64
                      additionalProperties: *setting
                      x-kubernetes-validations:
                        - rule: >-
                            self.all(name, name in ['atomic-multi-key',
                            'cluster-announce', 'deadline', 'drain', 'io-threads', 'log-format', 'log-level',
                            'max-bulk', 'max-clients', 'max-input-total', 'max-key', 'max-output', 'max-output-total', 'max-queued',
                            'max-request', 'redis-mode', 'strict-order'])
                          message: >-
                            only these settings of kdb-proxy can be set: atomic-multi-key,
                            cluster-announce, deadline, drain, io-threads, log-format,
                            log-level, max-bulk, max-clients, max-input-total, max-key, max-output, max-output-total, max-queued,
                            max-request, redis-mode, strict-order
                podTemplate:
                  description: >-
                    Additions to every pod of the cluster. Whoever may set this can run any pod in the namespace, with any of its
                    Secrets and service accounts.
                  type: object
                  default: {}
                  properties: *podTemplate
                commonLabels:
                  description: More labels for all objects of the cluster, its pods included.
                  type: object
                  default: {}
                  maxProperties: 64
                  additionalProperties:
                    type: string
                    maxLength: 63
                  x-kubernetes-validations: *labels
                commonAnnotations:
                  description: More annotations for all objects of the cluster, its pods included.
                  type: object
                  default: {}
                  maxProperties: 64
                  additionalProperties:
                    type: string
                networkPolicy:
                  description: >-
                    A NetworkPolicy that admits only the cluster's own pods and the operator to meta and the shard groups.
                    The proxies admit everybody, unless clientsFrom lists peers.
                  type: object
                  default: {}
                  properties:
                    enabled:
                      description: If it is not set, clusters founded by operator 0.2.0 or later have the policy, and older ones do not.
                      type: boolean
                    allowFrom:
                      description: More peers that may reach the servers, written as in the `from` of a NetworkPolicy.
                      type: array
                      maxItems: 64
                      items: &peer
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                    clientsFrom:
                      description: The peers that may reach the proxies at ports 6379 and 6380. Empty means everybody.
                      type: array
                      maxItems: 64
                      items: *peer
                    metricsFrom:
                      description: The peers that may read the servers' metrics at port 9080. Empty means everybody.
                      type: array
                      maxItems: 64
                      items: *peer
                tls:
                  description: >-
                    Encryption and certificates. It needs an image of 0.3.0 or later. Without Secrets of yours, the operator issues
                    and renews all certificates.
                  type: object
                  default: {}
                  properties:
                    cluster:
                      description: >-
                        Mutual TLS between the servers. A change restarts them three times, one by one. If it is not set, clusters
                        founded with 0.3.0 or later have it, and older ones do not.
                      type: boolean
                    clients:
                      description: >-
                        TLS for clients, on the usual ports. Optional also serves plain clients. If it is not set, it is Optional
                        for clusters founded with 0.3.0 or later, and Disabled for older ones.
                      type: string
                      enum: [Disabled, Optional, Required]
                    hosts:
                      description: More DNS names or IP addresses for the certificate that the operator issues to the proxies.
                      type: array
                      maxItems: 64
                      items:
                        type: string
                        maxLength: 253
                        pattern: '^((\*\.)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?|[0-9a-f]*:[0-9a-f:]+)$'
                    caGeneration:
                      description: Raise this number to replace the operator's CA and all that it has issued. No pod restarts.
                      type: integer
                      format: int64
                      minimum: 0
                    clientOverlap:
                      description: >-
                        How long clients have to pick up a new CA from the connection Secret before the proxies use it, such as 0s
                        or 24h. If it is not set, they have 720h.
                      type: string
                      maxLength: 24
                      x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,5}[hms])+$')
                          message: "not a duration: write it like 0s, 10m or 24h"
                    clusterSecrets:
                      description: >-
                        Secrets of yours for the servers, with tls.crt and tls.key as cert-manager writes them. Each certificate has
                        the URI kdb://NAME.NAMESPACE/ROLE, and is for both server and client authentication.
                      type: object
                      default: {}
                      x-kubernetes-validations:
                        - rule: >-
                            has(self.meta) == has(self.kv) && has(self.kv) == has(self.proxy) && has(self.proxy) == has(self.admin) &&
                            (has(self.admin) || !has(self.trust) && !has(self.backup))
                          message: "name a Secret for each of meta, kv, proxy and admin, or none at all"
                      properties:
                        meta: &roleSecret
                          description: Name of the Secret with the certificate of this role. The operator has the role admin.
                          type: string
                          minLength: 1
                          maxLength: 253
                        kv: *roleSecret
                        proxy: *roleSecret
                        admin: *roleSecret
                        backup:
                          description: Name of the Secret with the certificate of the role backup. Only spec.backup needs it.
                          type: string
                          minLength: 1
                          maxLength: 253
                        trust:
                          description: Name of the Secret whose ca.crt has the CAs to trust. If it is not set, the ca.crt of the four count.
                          type: string
                          minLength: 1
                          maxLength: 253
                    clientsSecretName:
                      description: Name of a Secret of yours with the tls.crt and tls.key that clients see. Its ca.crt goes into the connection Secret.
                      type: string
                      maxLength: 253
                    clientCASecretName:
                      description: Name of a Secret with a ca.crt. Clients that use TLS must then show a certificate from that CA.
                      type: string
                      maxLength: 253
                backup:
                  description: Backups while the cluster serves. They are on if `store` has a url or a claimName. No change here restarts a server.
                  type: object
                  default: {}
                  properties:
                    store: &store
                      description: Where the backups lie, in S3 or on a volume. Clusters may share a store.
                      type: object
                      default: {}
                      x-kubernetes-validations:
                        - rule: "!(has(self.url) && has(self.claimName))"
                          message: "url and claimName exclude each other: name one store"
                        - rule: >-
                            has(self.url) || !(has(self.endpoint) || has(self.region) || has(self.credentialsSecretName) ||
                            has(self.caSecretName))
                          message: "endpoint, region and the Secrets are for S3: set url, such as s3://bucket/prefix"
                        - rule: has(self.url) || !(has(self.virtualHost) || has(self.encryption) || has(self.kmsKey))
                          message: "virtualHost, encryption and kmsKey are for S3: set url, such as s3://bucket/prefix"
                      properties:
                        url:
                          description: The bucket and an optional prefix, such as s3://backups/shop.
                          type: string
                          maxLength: 1024
                          x-kubernetes-validations:
                            - rule: self.matches('^s3://[^/@:]+(/.*)?$')
                              message: "not a place in S3: write it like s3://bucket/prefix"
                        endpoint:
                          description: Address of a store other than Amazon's, such as https://s3.example.com.
                          type: string
                          maxLength: 512
                          x-kubernetes-validations:
                            - rule: self.matches('^https?://[^@]+$')
                              message: "not an endpoint: write it like https://s3.example.com, without a password"
                        region:
                          description: The bucket's region, such as eu-west-1.
                          type: string
                          minLength: 1
                          maxLength: 64
                        virtualHost:
                          description: Put the bucket's name before the endpoint's host, not into its path.
                          type: boolean
                        encryption:
                          description: The server encrypts new objects in this way. If it is not set, the bucket's default applies.
                          type: string
                          enum: [AES256, "aws:kms", "aws:kms:dsse"]
                        kmsKey:
                          description: Id, alias or ARN of the key for aws:kms, which it implies.
                          type: string
                          minLength: 1
                          maxLength: 2048
                        credentialsSecretName:
                          description: Name of a Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN.
                          type: string
                          minLength: 1
                          maxLength: 253
                        caSecretName:
                          description: Name of a Secret whose ca.crt has the endpoint's CA. If it is not set, the public CAs count.
                          type: string
                          minLength: 1
                          maxLength: 253
                        serviceAccountName:
                          description: The service account of the pods, for a platform that gives them a web identity or a pod identity instead of credentials.
                          type: string
                          minLength: 1
                          maxLength: 253
                        claimName:
                          description: Name of a PersistentVolumeClaim of yours, instead of S3. The operator never deletes it.
                          type: string
                          minLength: 1
                          maxLength: 253
                    schedule:
                      description: When a full backup starts, as in a CronJob, in UTC. Empty means never.
                      type: string
                      maxLength: 128
                      default: 0 2 * * *
                    keep:
                      description: How far back a restore can go, such as 36h or 14d. The newest backup always stays. Empty means that nothing is deleted.
                      type: string
                      maxLength: 8
                      default: 14d
                      x-kubernetes-validations:
                        - rule: self.matches('^([1-9][0-9]{0,4}[dhms])?$')
                          message: "not a duration: write it like 90m, 36h or 14d"
                    archive:
                      description: Upload the log all the time, so that any second can be restored.
                      type: boolean
                      default: true
                    verifySchedule:
                      description: When a Job downloads and replays a backup to check it, as in a CronJob, in UTC. Empty means never.
                      type: string
                      maxLength: 128
                      default: ""
                    maxAge:
                      description: BackupHealthy is False if the newest full backup is older. Make it longer than the schedule's longest pause.
                      type: string
                      maxLength: 8
                      default: 26h
                      x-kubernetes-validations: &age
                        - rule: self.matches('^[1-9][0-9]{0,4}[dhms]$')
                          message: "not a duration: write it like 90m, 36h or 14d"
                    maxVerifyAge:
                      description: The same for the last verification, if there is a verifySchedule.
                      type: string
                      maxLength: 8
                      default: 8d
                      x-kubernetes-validations: *age
                    scratch: &scratch
                      description: Room for the data of the largest shard group, while it is verified or restored.
                      type: object
                      default: {}
                      properties: &scratchFields
                        size:
                          description: Size of a volume for each pod, such as 100Gi. Empty means the node's disk.
                          type: string
                          maxLength: 32
                          default: ""
                          x-kubernetes-validations:
                            - rule: self == '' || isQuantity(self)
                              message: "not a size: write it like 10Gi"
                        className:
                          description: Name of that volume's StorageClass. Empty means the default class of Kubernetes.
                          type: string
                          maxLength: 253
                          default: ""
                    resources: &backupResources
                      description: CPU and memory of each pod, as for the servers. A missing memory limit is the request, and at least 1Gi.
                      type: object
                      default: {}
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requests: *quantities
                        limits: *quantities
                    podTemplate: &backupPods
                      description: Additions to these pods, on top of spec.podTemplate without its containers. The container's name is backup.
                      type: object
                      default: {}
                      properties: *podTemplate
                restore:
                  description: >-
                    Fills a new cluster from a backup before its proxies start. It is on if `store` has a url or a claimName. It can be set
                    only at creation, and may stay or go once the cluster is Ready.
                  type: object
                  # The API server checks the rules against this default, without the defaults of the fields.
                  default: {store: {}, clusterID: "", backup: "", time: ""}
                  x-kubernetes-validations:
                    - rule: has(self.store.url) || has(self.store.claimName) || self.clusterID == '' && self.backup == '' && self.time == ''
                      message: "a restore needs a store: set store.url or store.claimName"
                    - rule: self.backup == '' || self.time == ''
                      message: "backup and time exclude each other: name one, or neither for the newest point"
                  properties:
                    store: *store
                    clusterID:
                      description: The status.clusterID of the cluster that made the backup. It may be empty if the store has only one.
                      type: string
                      maxLength: 64
                      default: ""
                    backup:
                      description: Id of a full backup, such as 20261227-204500-3fa9. Without it and `time`, the newest point is restored.
                      type: string
                      maxLength: 64
                      default: ""
                    time:
                      description: The time to restore, with its zone, such as 2026-12-27T20:45:00Z.
                      type: string
                      maxLength: 40
                      default: ""
                      x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?(Z|[+-][0-9]{2}:[0-9]{2}))?$')
                          message: "not a time with a zone: write it like 2026-12-27T20:45:00Z"
                    allowStale:
                      description: >-
                        If a group did not answer at that time, take its last state and the other groups' newer writes. Otherwise the
                        newest point is the last one at which all groups answered.
                      type: boolean
                    allowMismatch:
                      description: Accept a replay that ends in another state than the servers had.
                      type: boolean
                    anyArchitecture:
                      description: Replay on another kind of processor than the servers had. Some floating point results may differ.
                      type: boolean
                    scratch: *scratch
                    resources: *backupResources
                    podTemplate: *backupPods
                import:
                  description: Fills the empty cluster from a running Redis or Valkey, and follows its writes. It is on if `from` is set.
                  type: object
                  default: {}
                  properties:
                    from:
                      description: The source, such as redis://redis:6379, or rediss:// for TLS.
                      type: string
                      maxLength: 300
                      default: ""
                      x-kubernetes-validations:
                        - rule: "!self.contains('@')"
                          message: "the address must not have a login: set user and passwordSecretName"
                        - rule: self.matches('^((rediss?://)?[^ /?]+/?0?)?$')
                          message: "not an address: write it like redis://redis:6379, without a database"
                    user:
                      description: The user at the source.
                      type: string
                      maxLength: 253
                    passwordSecretName:
                      description: Name of a Secret with the source's password.
                      type: string
                      maxLength: 253
                    passwordSecretKey:
                      description: The key of the password in that Secret.
                      type: string
                      maxLength: 253
                      default: password
                    caSecretName:
                      description: Name of a Secret with the ca.crt of the source's certificate.
                      type: string
                      maxLength: 253
                    sourceCertificateSecretName:
                      description: Name of a Secret with tls.crt and tls.key, if the source demands a client certificate.
                      type: string
                      maxLength: 253
                    targetCertificateSecretName:
                      description: The same for this cluster, if it has tls.clientCASecretName.
                      type: string
                      maxLength: 253
                    step:
                      description: Switch compares the data and pauses the source's writes. Done confirms that all clients have moved.
                      type: string
                      enum: [Follow, Switch, Done]
                      default: Follow
                    restart:
                      description: Empties an unfinished import, and starts again. It never empties other data.
                      type: boolean
                    maxSpool:
                      description: The most writes that may wait to be applied, 4Gi by default.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: isQuantity(self) && !quantity(self).isLessThan(quantity('1Mi'))
                          message: "not a size of at least 1Mi: write it like 10Gi"
                    scratch:
                      description: Room for the source's snapshot plus maxSpool.
                      type: object
                      default: {}
                      properties: *scratchFields
                    resources: *backupResources
                    podTemplate: *backupPods
                rescue:
                  description: >-
                    Gives up shard groups that have lost their majority, and fills their slots into new groups from the best copies.
                    Acknowledged writes may be lost. The condition Ready has the patch. The Job uses the store, scratch, resources and
                    podTemplate of `backup`.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: (has(self.groups) && size(self.groups) > 0) == has(self.acceptDataLoss)
                      message: "a rescue needs both groups and acceptDataLoss: the condition Ready has the patch"
                    - rule: has(self.acceptDataLoss) || !(has(self.acceptEmptySlots) || has(self.chooseAgain))
                      message: "acceptEmptySlots and chooseAgain belong to a rescue: set groups and acceptDataLoss, or remove them too"
                  properties:
                    groups:
                      description: Ids of the lost shard groups.
                      type: array
                      maxItems: 1024
                      items:
                        type: integer
                        format: int64
                        minimum: 1
                    acceptDataLoss:
                      description: >-
                        The token in status.outage.token. It names the cluster, the groups and their last terms, so it is ignored at
                        any other outage. It also has the times of their best copies, and accepts no older ones.
                      type: string
                      maxLength: 16384
                      x-kubernetes-validations: &token
                        - rule: self.matches('^[-0-9a-zA-Z]+-g[0-9]+t[0-9]+(w[0-9]+)?$')
                          message: "not the token of an outage: copy it from status.outage.token"
                    acceptEmptySlots:
                      description: The same token, to let slots become empty if no member and no store has them.
                      type: string
                      maxLength: 16384
                      x-kubernetes-validations: *token
                    chooseAgain:
                      description: The same token, to take the next best copy if the chosen one is lost too.
                      type: string
                      maxLength: 16384
                      x-kubernetes-validations: *token
                replacementDelay:
                  description: >-
                    How long a node may be away before its members get new volumes on other nodes, such as 30s, 10m or 1h30m. Never
                    turns that off, and also the replacement of quarantined members.
                  type: string
                  maxLength: 24
                  default: 10m
                  x-kubernetes-validations:
                    - rule: self.matches('^(Never|([0-9]{1,5}[hms])+)$')
                      message: "not a delay: write it like 30s, 10m or 1h30m, or Never"
                moveMembers:
                  description: >-
                    Lets the operator replace healthy members, one in a group at a time: for another storage class or size, and to
                    make FaultTolerant True. A group of three has no spare member meanwhile.
                  type: boolean
                  default: false
                hibernate:
                  description: While true, the cluster has no pods. Its volumes, password and Services stay.
                  type: boolean
                  default: false
                paused:
                  description: While true, the operator changes nothing. The servers keep running.
                  type: boolean
                  default: false
                deletionPolicy:
                  description: >-
                    What happens to the data when the KDBCluster is deleted. Retain keeps the volumes and the generated Secret, and a
                    new KDBCluster of the same name uses them again. Delete removes them.
                  type: string
                  enum: [Retain, Delete]
                  default: Retain
            status:
              description: What the operator found. It is never to be edited.
              type: object
              # A new cluster must not look finished to tools that compare observedGeneration with metadata.generation.
              default: {observedGeneration: -1}
              properties:
                observedGeneration:
                  description: The metadata.generation that this status is about.
                  type: integer
                  format: int64
                  default: -1
                clusterID:
                  description: Id that the cluster got when it was created. Its volumes accept no other.
                  type: string
                version:
                  description: Version of ERaftKDB that the servers run.
                  type: string
                passwordSecret:
                  description: Name of the Secret that has the password. The operator does not make it anew if it is deleted.
                  type: string
                storage:
                  description: The size of the smallest volume. The sizes in the spec can be lowered as far as this.
                  type: object
                  required: [meta, shards]
                  properties:
                    meta:
                      description: The size for the meta group.
                      type: string
                      maxLength: 32
                    shards:
                      description: The size for the shard groups.
                      type: string
                      maxLength: 32
                tls:
                  description: Present while the cluster uses TLS.
                  type: object
                  properties:
                    cluster:
                      description: The step that the servers have or restart with. It is off, accept, dial or require.
                      type: string
                    clients:
                      description: Disabled, Optional or Required.
                      type: string
                    expires:
                      description: When the first certificate or its CA expires.
                      type: string
                      format: date-time
                    rotation:
                      description: Present while the CA changes. It is Trusting, Reissuing, Dropping or WaitingForClients.
                      type: string
                backup:
                  description: Present while the cluster makes backups.
                  type: object
                  properties:
                    location:
                      description: The cluster's id and its store. All other fields are about this location.
                      type: string
                    restorableFrom:
                      description: Start of the newest window that can be restored.
                      type: string
                      format: date-time
                    restorableTo:
                      description: Its end. It moves once a minute; the archive itself is a few seconds old.
                      type: string
                      format: date-time
                    newest:
                      description: Time of the newest full backup.
                      type: string
                      format: date-time
                    verified:
                      description: When a verification last succeeded.
                      type: string
                      format: date-time
                    backupFailure: &failure
                      description: The last Job of this kind that failed, until a later one succeeds.
                      type: object
                      properties:
                        time:
                          description: When it failed.
                          type: string
                          format: date-time
                        message:
                          description: Why it failed.
                          type: string
                    verifyFailure: *failure
                restored:
                  description: What spec.restore has restored.
                  type: object
                  properties:
                    backup:
                      description: Id of the full backup.
                      type: string
                    time:
                      description: The time that the data is from.
                      type: string
                      format: date-time
                    warnings:
                      description: How the data may differ from what you expect, such as newer writes that were left out.
                      type: array
                      items:
                        type: string
                    keptVolumes:
                      description: True if this KDBCluster restored nothing, because kept volumes had the data of the same restore.
                      type: boolean
                    source:
                      description: The clusterID, backup and time of spec.restore, with slashes between them.
                      type: string
                      maxLength: 256
                    store:
                      description: Its store.
                      type: string
                      maxLength: 2048
                    allowStale:
                      description: Its allowStale. It is present with the store.
                      type: boolean
                import:
                  description: Present while spec.import has a source.
                  type: object
                  properties:
                    from:
                      description: The source that the other fields are about.
                      type: string
                    phase:
                      description: >-
                        Pending, Connecting, Receiving, Checking, Loading, Following, CaughtUp, Comparing, Pausing, ClientsMayMove or
                        Switched, in this order. Otherwise Failed, Skipped or Unknown.
                      type: string
                    message:
                      description: What happens, or what to do.
                      type: string
                    pod:
                      description: The pod that runs the import, or that told clients to move.
                      type: string
                    lagBytes:
                      description: Bytes of the source's writes that are not applied yet.
                      type: integer
                      format: int64
                    lagSeconds:
                      description: How far the cluster is behind the source.
                      type: integer
                      format: int64
                    percent:
                      description: Progress of Receiving, Checking or Loading.
                      type: integer
                      format: int64
                    secondsLeft:
                      description: An estimate for this phase.
                      type: integer
                      format: int64
                    clientsMayMove:
                      description: True from the phase ClientsMayMove on. No new Job starts then.
                      type: boolean
                outage:
                  description: Present while groups have no majority.
                  type: object
                  properties:
                    token:
                      description: The value for spec.rescue.acceptDataLoss that gives up all of these shard groups.
                      type: string
                    command:
                      description: The kubectl command that sets spec.rescue.
                      type: string
                    groups:
                      description: The lost groups; gid 0 is meta.
                      type: array
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [gid]
                      items:
                        type: object
                        required: [gid]
                        properties:
                          gid:
                            description: Number of the group.
                            type: integer
                            format: int64
                          term:
                            description: The last term in which it had a leader.
                            type: integer
                            format: int64
                          forGood:
                            description: True if waiting does not help. False if members that are away could bring the majority back.
                            type: boolean
                          abandoned:
                            description: True if it never serves again, whichever members return.
                            type: boolean
                          causes:
                            description: What became of its members.
                            type: string
                          bestCopy:
                            description: The member that has the newest data. The backup store may have newer data.
                            type: string
                          wholeUntil:
                            description: That member has every write that was acknowledged before this time.
                            type: string
                            format: date-time
                          bestSeen:
                            description: The best copy that a member has reported during this outage. That member may be away now.
                            type: object
                            properties:
                              copy:
                                description: As bestCopy.
                                type: string
                              wholeUntil:
                                description: As wholeUntil.
                                type: string
                                format: date-time
                operator:
                  description: Which operator acts on the cluster.
                  type: object
                  properties:
                    namespace:
                      description: Its namespace.
                      type: string
                    rival:
                      description: The namespace of another operator, which takes over if the first does not answer it.
                      type: string
                    asked:
                      description: When the other operator asked last.
                      type: string
                      format: date-time
                    answered:
                      description: True if the acting operator has answered since.
                      type: boolean
                rescue:
                  description: The rescue that is under way, or else the last one.
                  type: object
                  properties:
                    groups:
                      description: Ids of the groups that it gives up.
                      type: array
                      items:
                        type: integer
                        format: int64
                    slotsLeft:
                      description: Slots that are not served yet. It is present once the copies are replayed.
                      type: integer
                      format: int32
                    wholeUntil:
                      description: Writes to these groups that were acknowledged after this time may be lost. Absent if not known.
                      type: string
                      format: date-time
                    report:
                      description: Where each slot comes from, and what may be lost.
                      type: string
                    ended:
                      description: When it ended.
                      type: string
                      format: date-time
                    keptClaims:
                      description: The claims of rescued groups. They stay until you delete them.
                      type: array
                      items:
                        type: string
                    ignored:
                      description: Why spec.rescue has no effect.
                      type: string
                declaredDatabases:
                  description: The databases of spec.databases, and those that have left it but may still have their limit.
                  type: array
                  items:
                    type: integer
                    format: int32
                heldLimits:
                  description: The entries of spec.databases that wait for a confirmation.
                  type: array
                  items:
                    type: object
                    properties:
                      number:
                        description: Number of the database.
                        type: integer
                        format: int32
                      confirm:
                        description: The value that the entry needs.
                        type: string
                      message:
                        description: What the change would endanger.
                        type: string
                balance:
                  description: Present once the cluster balances itself.
                  type: object
                  properties:
                    declared:
                      description: True if spec.shards.balance has turned balancing on.
                      type: boolean
                    moves:
                      description: The balancer's newest moves, the oldest first.
                      type: array
                      items:
                        type: object
                        properties:
                          index:
                            description: The move's place in meta's log.
                            type: integer
                            format: int64
                          message:
                            description: What moved, and why.
                            type: string
                proxyReplicas:
                  description: Number of proxy pods.
                  type: integer
                  format: int32
                proxySelector:
                  description: Label selector of the proxy pods, for autoscalers.
                  type: string
                members:
                  description: Healthy members and all members, of meta and all shard groups, such as 7/7.
                  type: string
                scaling:
                  description: Present while the number of groups differs from shards.count, or slots move.
                  type: object
                  properties:
                    reason:
                      description: ScalingOut, ScalingIn, MovingSlots, or why scaling waits. The condition Progressing says more.
                      type: string
                    slotsLeft:
                      description: Slots that still have to move.
                      type: integer
                      format: int32
                    summary:
                      description: Both in one line, for `kubectl get`.
                      type: string
                groups:
                  description: The groups as their leaders see them; gid 0 is meta.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [gid]
                  items:
                    type: object
                    required: [gid]
                    properties:
                      gid:
                        description: Number of the group.
                        type: integer
                        format: int64
                      state:
                        description: >-
                          Joining, Joined, Leaving (it gives its slots away), Abandoned (a rescue takes them) or Retired (its objects
                          are being deleted).
                        type: string
                      leader:
                        description: Id of the member that leads; 0 if none is known.
                        type: integer
                        format: int64
                      slots:
                        description: Slots that the group owns, such as 0-1023.
                        type: string
                      members:
                        description: Members of the group.
                        type: array
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys: [id]
                        items:
                          type: object
                          required: [id]
                          properties:
                            id:
                              description: Id of the member. It is never used again in the group.
                              type: integer
                              format: int64
                            address:
                              description: Where the member is reached.
                              type: string
                            state:
                              description: How the leader sees the member.
                              type: string
                            lag:
                              description: Log entries that the member does not have yet.
                              type: integer
                              format: int64
                conditions:
                  description: >-
                    Ready is True when every member and proxy works and runs the newest spec; scaling does not change it.
                    Available is True when clients are served. Progressing is True while the operator still has something to do.
                    FaultTolerant is True when clients are served without any one node or zone.
                    Secure is True when servers and clients must use TLS and prove who they are.
                    BackupHealthy is True when backups are recent and the last ones did not fail; only with spec.backup.
                    DatabasesLimited is True when the limits of spec.databases are in force.
                    Balanced is True when the balancer has nothing to move; only while it is on.
                    Stalled is True when somebody has to act.
                    SoleOperator is False while two operators watch the cluster, and absent otherwise.
                    Unknown means that the operator could not find out.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type:
                        description: Name of the condition, such as Ready.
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
