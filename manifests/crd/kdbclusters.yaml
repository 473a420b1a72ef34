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
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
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
        - {name: Backups, type: string, jsonPath: '.status.conditions[?(@.type=="BackupHealthy")].reason'}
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
            - rule: self.spec.moveMembers || oldSelf.spec.moveMembers || self.spec.meta.storage.className == oldSelf.spec.meta.storage.className
              fieldPath: .spec.meta.storage.className
              message: "volumes cannot change their storage class: keep it, or set spec.moveMembers to replace the members"
            - rule: self.spec.moveMembers || oldSelf.spec.moveMembers || self.spec.shards.storage.className == oldSelf.spec.shards.storage.className
              fieldPath: .spec.shards.storage.className
              message: "volumes cannot change their storage class: keep it, or set spec.moveMembers to replace the members"
            - rule: >-
                has(self.spec.restore.store.url) || has(self.spec.restore.store.claimName) || has(self.spec.restore.backupName) ||
                !(has(oldSelf.spec.restore.store.url) || has(oldSelf.spec.restore.store.claimName) || has(oldSelf.spec.restore.backupName)) ||
                has(oldSelf.status.clusterID)
              fieldPath: .spec.restore
              message: "the restore has not finished: keep it, or delete this KDBCluster and its PVCs"
            # A restore can be corrected until the cluster has an id. A rollback may bring back the restore that the cluster came from.
            - rule: >-
                !(has(self.spec.restore.store.url) || has(self.spec.restore.store.claimName) || has(self.spec.restore.backupName)) ||
                (has(oldSelf.spec.restore.store.url) || has(oldSelf.spec.restore.store.claimName) || has(oldSelf.spec.restore.backupName)) &&
                (!has(oldSelf.status.clusterID) || self.spec.restore.clusterID == oldSelf.spec.restore.clusterID &&
                self.spec.restore.backup == oldSelf.spec.restore.backup && self.spec.restore.time == oldSelf.spec.restore.time &&
                (has(self.spec.restore.backupName) ? self.spec.restore.backupName : '') ==
                (has(oldSelf.spec.restore.backupName) ? oldSelf.spec.restore.backupName : '')) ||
                has(oldSelf.status.restored) && has(oldSelf.status.restored.source) && has(oldSelf.status.restored.store) &&
                (has(self.spec.restore.backupName) ?
                has(oldSelf.status.restored.backupName) && oldSelf.status.restored.backupName == self.spec.restore.backupName :
                oldSelf.status.restored.source == self.spec.restore.clusterID + '/' + self.spec.restore.backup + '/' + self.spec.restore.time)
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
            - rule: >-
                !(has(self.spec.standby.store.url) || has(self.spec.standby.store.claimName)) ||
                !(has(self.spec.restore.store.url) || has(self.spec.restore.store.claimName) || has(self.spec.restore.backupName))
              fieldPath: .spec.standby
              message: "standby and restore exclude each other: a standby gets its data from the primary's archive"
            - rule: >-
                !(has(self.spec.standby.store.url) || has(self.spec.standby.store.claimName)) || self.spec.__import__.from == ''
              fieldPath: .spec.standby
              message: "standby and import exclude each other: promote the standby and remove spec.standby first"
            # The operator writes status.standby as soon as it sees the field, and keeps it after the promotion.
            - rule: >-
                !(has(self.spec.standby.store.url) || has(self.spec.standby.store.claimName)) ||
                has(oldSelf.spec.standby.store.url) || has(oldSelf.spec.standby.store.claimName) || has(oldSelf.status.standby)
              fieldPath: .spec.standby
              message: "only a new cluster can become a standby: create another KDBCluster for it"
            - rule: >-
                has(self.spec.standby.store.url) || has(self.spec.standby.store.claimName) ||
                !(has(oldSelf.spec.standby.store.url) || has(oldSelf.spec.standby.store.claimName)) ||
                has(oldSelf.status.standby) || has(oldSelf.status.clusterID)
              fieldPath: .spec.standby
              message: "the operator has not seen this standby yet, and would create an empty cluster: keep spec.standby, or delete this KDBCluster"
            - rule: oldSelf.hasValue() || !has(self.spec.standby.promote)
              optionalOldSelf: true
              fieldPath: .spec.standby.promote
              message: "a new cluster cannot be promoted: remove promote, and set it once the standby has its status.clusterID"
            # `import` is a reserved word in these rules.
            - rule: >-
                self.spec.__import__.step != 'Done' || oldSelf.spec.__import__.step == 'Done' ||
                self.spec.__import__.from == '' || oldSelf.spec.__import__.from == '' ||
                has(oldSelf.status.__import__) && (has(oldSelf.status.__import__.clientsMayMove) ||
                has(oldSelf.status.__import__.cutoverStarted) && oldSelf.status.__import__.phase == 'Unknown')
              fieldPath: .spec.import.step
              message: "clients may not move yet: set Prepare and then Switch, wait until status.import.phase is ClientsMayMove, move the clients, and then set Done"
            - rule: >-
                self.spec.__import__.step != 'Abandon' || oldSelf.spec.__import__.step == 'Abandon' ||
                !has(oldSelf.status.__import__) ||
                !(has(oldSelf.status.__import__.clientsMayMove) || has(oldSelf.status.__import__.cutoverStarted))
              fieldPath: .spec.import.step
              message: "the cutover has started, so clients may have moved, and the data stays: finish the cutover, or empty `from` to stop the Job"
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
              description: The desired state of the cluster.
              type: object
              required: [image]
              properties:
                image:
                  description: >-
                    Container image of all servers, such as eraftkdb/eraftkdb:VERSION. The image contains kdb-kv, kdb-meta,
                    kdb-proxy, kdbctl and kdb-backup.
                  type: string
                  minLength: 1
                  maxLength: 512
                  x-kubernetes-validations:
                    - rule: >-
                        self.matches('^([A-Za-z0-9.-]+(:[0-9]+)?/)?[a-z0-9]+([._/-]+[a-z0-9]+)*(:[A-Za-z0-9_][A-Za-z0-9_.-]*)?(@sha256:[0-9a-f]+)?$')
                      message: "not the name of an image: write it like eraftkdb/eraftkdb:VERSION or registry.example.com/eraftkdb:VERSION"
                imagePullPolicy:
                  description: Pull policy for the image, as in any container.
                  type: string
                  enum: [Always, IfNotPresent, Never]
                  default: IfNotPresent
                meta:
                  description: The meta group. It keeps the catalog, which says which shard group owns which keys.
                  type: object
                  default: {}
                  properties:
                    replicas:
                      description: >-
                        Number of meta members. Three members survive one failure, five survive two, and a single member survives
                        none.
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
                          description: Size of each meta member's volume, at least 100Mi. Larger volumes stay without spec.moveMembers.
                          type: string
                          maxLength: 32
                          default: 1Gi
                          x-kubernetes-validations: &size
                            - rule: isQuantity(self)
                              message: "not a size: write it like 10Gi"
                            - rule: "!isQuantity(self) || !quantity(self).isLessThan(quantity('100Mi'))"
                              message: "the volume is too small: use at least 100Mi"
                        className: &className
                          description: >-
                            StorageClass of the members' volumes. Empty means the default class. Changing the class needs
                            spec.moveMembers.
                          type: string
                          maxLength: 253
                          default: ""
                        annotations: &claimAnnotations
                          description: >-
                            Annotations of the members' PVCs, for example for a CSI driver. A change also applies to existing
                            PVCs.
                          type: object
                          default: {}
                          maxProperties: 64
                          additionalProperties:
                            type: string
                          x-kubernetes-validations:
                            - rule: self.all(name, !name.startsWith('kdb.eraft.io/'))
                              message: "the operator keeps its own records under kdb.eraft.io/: use other annotations"
                    resources: &resources
                      description: >-
                        CPU and memory of each pod, as in any container. By default a pod requests 100m of CPU and 256Mi of
                        memory, with a memory limit of 512Mi. A missing request equals the limit. A missing memory limit equals
                        the request, but is at least 512Mi. The servers size their caches and buffers by the memory limit.
                      type: object
                      default: {}
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requests: &requests
                          description: Resources that each pod requests, such as cpu 500m and memory 1Gi.
                          type: object
                          default: {}
                          maxProperties: 32
                          additionalProperties: &amount
                            x-kubernetes-int-or-string: true
                            maxLength: 32
                            x-kubernetes-validations:
                              - rule: type(self) == int || isQuantity(string(self))
                                message: "not an amount: write it like 500m, 2 or 1Gi"
                        limits: &limits
                          description: Resource limits of each pod, such as cpu 2 and memory 4Gi.
                          type: object
                          default: {}
                          maxProperties: 32
                          additionalProperties: *amount
                    podTemplate:
                      description: Additions to the pods of meta, on top of spec.podTemplate.
                      type: object
                      default: {}
                      properties: &podTemplate
                        labels:
                          description: Extra labels for the pods.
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
                          description: Extra annotations for the pods.
                          type: object
                          default: {}
                          maxProperties: 64
                          additionalProperties:
                            type: string
                        spec:
                          description: >-
                            Pod spec fields that override the operator's values, such as imagePullSecrets, affinity, nodeSelector,
                            tolerations, priorityClassName and topologySpreadConstraints. Containers and volumes are merged by
                            name.
                          type: object
                          default: {}
                          x-kubernetes-preserve-unknown-fields: true
                shards:
                  description: The shard groups. Each group stores a part of the data, and replicates that part with Raft.
                  type: object
                  default: {}
                  properties:
                    count:
                      description: >-
                        Number of shard groups, from 1 to 1024. When the number changes, slots migrate while clients are served. A
                        removed group first gives its data to the other groups; then its pods and volumes are deleted.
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
                        Scale out from one group even if clients use commands that fail with CROSSSLOT on several groups. Examples
                        are SWAPDB, and FLUSHDB inside a transaction or script.
                      type: boolean
                      default: false
                    spread:
                      description: >-
                        What a change of count spreads over the groups. Databases pins database 0 to its group, and spreads only
                        the databases 1 to 15 that have keys, so job queues without hash tags keep their speed. All removes those
                        pins, and spreads every slot. While the field is unset, every slot that has no pin is spread.
                      type: string
                      enum: [All, Databases]
                    balance:
                      description: >-
                        Automatic balancing. Auto migrates slots when a group stays above the mean in size or load. Setting
                        Manual, or removing Auto, turns balancing off. While the field is unset, `kdbctl balance` controls
                        balancing.
                      type: string
                      enum: [Auto, Manual]
                    balanceLeaders:
                      description: Spread the leaders of the shard groups evenly over the nodes, with at most one transfer in 30 seconds.
                      type: boolean
                      default: true
                    leaderZone:
                      description: >-
                        Preferred zone of the shard groups' leaders, as in the node label topology.kubernetes.io/zone. A group's
                        leader moves there while the group has a healthy member in that zone.
                      type: string
                      maxLength: 63
                    replicas:
                      description: >-
                        Number of members in each shard group. Three members survive one failure, five survive two, and a single
                        member survives none.
                      type: integer
                      format: int32
                      enum: [1, 3, 5]
                      default: 3
                    storage:
                      description: The volume of each shard group member.
                      type: object
                      default: {}
                      x-kubernetes-validations:
                        - rule: >-
                            !has(self.maxSize) || !isQuantity(self.maxSize) || !isQuantity(self.size) ||
                            !quantity(self.maxSize).isLessThan(quantity(self.size))
                          message: "maxSize is below size: raise maxSize, or remove it"
                      properties:
                        size:
                          description: >-
                            Size of each shard group member's volume, at least 100Mi. Larger volumes stay without spec.moveMembers.
                          type: string
                          maxLength: 32
                          default: 10Gi
                          x-kubernetes-validations: *size
                        maxSize:
                          description: >-
                            If set, a group's volumes grow by half before they reach disk-warn, up to this size. The class must
                            allow expansion. With spec.moveMembers, only volumes above this size are shrunk.
                          type: string
                          maxLength: 32
                          x-kubernetes-validations: *size
                        className: *className
                        annotations: *claimAnnotations
                    resources: *resources
                    podTemplate:
                      description: Additions to the pods of the shard groups, on top of spec.podTemplate.
                      type: object
                      default: {}
                      properties: *podTemplate
                databases:
                  description: >-
                    Size limits (quotas) for the databases 1 to 15. Removing an entry removes its limit. The condition
                    DatabasesLimited shows whether the limits apply.
                  type: array
                  maxItems: 15
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [number]
                  items:
                    type: object
                    required: [number, maxSize]
                    properties:
                      number:
                        description: The database number that clients pass to SELECT, from 1 to 15.
                        type: integer
                        format: int32
                        x-kubernetes-validations:
                          - rule: self >= 1 && self <= 15
                            message: "only the databases 1 to 15 can have a limit: database 0 is spread over all groups, and never evicts"
                      maxSize:
                        description: >-
                          Size limit of the database, in live bytes before compression, such as 5Gi, 5G or 500mb. The minimum is
                          1Mi.
                        x-kubernetes-int-or-string: true
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: "type(self) == int ? self >= 1048576 : self.matches('^(?i)[0-9]+([.][0-9]+)? *([kmgt]i?)?b?$')"
                            message: "not a size of at least 1Mi: write it like 5Gi, 5G or 500mb"
                      whenFull:
                        description: >-
                          Policy for a full database. Refuse answers -OOM to commands that add data. EvictAny makes the database a
                          cache, which loses random keys. EvictVolatile evicts only keys with an expiry, and Evict takes those first.
                        type: string
                        enum: [Refuse, EvictAny, EvictVolatile, Evict]
                        default: Refuse
                      confirm:
                        description: >-
                          Confirms that a database with keys becomes a cache, or gets a limit below its size. The value repeats
                          number, whenFull and maxSize, such as db2-Evict-5Gi, so it confirms only this change.
                        type: string
                        maxLength: 52
                proxy:
                  description: The proxies that clients connect to. Proxies store no data, so their number can change at any time.
                  type: object
                  default: {}
                  properties:
                    replicas:
                      description: >-
                        Number of proxies. With 0, no client can connect. Unless the Helm values set this field, `helm upgrade`
                        keeps the number that `kubectl scale` or an autoscaler chose.
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
                      default: 2
                    maxUnavailable:
                      description: >-
                        Number of old proxies that may stop before their successors are ready, in a rolling restart. The default,
                        0, needs room for one more proxy.
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 1000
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
                        - rule: "!has(self.loadBalancerClass) || self.type == 'LoadBalancer'"
                          message: "loadBalancerClass needs the type LoadBalancer"
                        - rule: "!has(self.externalTrafficPolicy) || self.type != 'ClusterIP'"
                          message: "externalTrafficPolicy needs the type NodePort or LoadBalancer"
                        - rule: "!has(self.ipFamilies) || size(self.ipFamilies) < 2 || has(self.ipFamilyPolicy) && self.ipFamilyPolicy != 'SingleStack'"
                          message: "two ipFamilies need the ipFamilyPolicy PreferDualStack or RequireDualStack"
                      properties:
                        type:
                          description: >-
                            Type of the Service. ClusterIP serves only clients inside Kubernetes. NodePort and LoadBalancer also
                            serve external clients.
                          type: string
                          enum: [ClusterIP, NodePort, LoadBalancer]
                          default: ClusterIP
                        nodePort:
                          description: >-
                            Node port for Redis clients, with the type NodePort or LoadBalancer. If unset, Kubernetes picks a
                            port.
                          type: integer
                          format: int32
                          minimum: 1
                          maximum: 65535
                        loadBalancerClass:
                          description: >-
                            Class of the load balancer, such as service.k8s.aws/nlb. A load balancer cannot change its class, so
                            delete the Service after a change. The new Service has new addresses.
                          type: string
                          minLength: 1
                          maxLength: 317
                        ipFamilyPolicy:
                          description: >-
                            Whether the Service gets addresses of one or both IP families. A new Service gets one by default.
                          type: string
                          enum: [SingleStack, PreferDualStack, RequireDualStack]
                        ipFamilies:
                          description: >-
                            IP families of the Service, IPv4 or IPv6 or both. To change the first family, also delete the Service.
                          type: array
                          maxItems: 2
                          items:
                            type: string
                            enum: [IPv4, IPv6]
                        externalTrafficPolicy:
                          description: >-
                            Routing of external clients. Local uses only nodes that have a proxy, and keeps the clients'
                            addresses.
                          type: string
                          enum: [Cluster, Local]
                        internalTrafficPolicy:
                          description: Routing of clients inside Kubernetes. With Local, a client needs a proxy on its own node.
                          type: string
                          enum: [Cluster, Local]
                        trafficDistribution:
                          description: >-
                            Preference for nearby proxies, such as PreferClose for the client's zone. The field needs Kubernetes
                            1.31.
                          type: string
                          minLength: 1
                          maxLength: 63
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
                  description: Client authentication. By default the operator generates a password in the Secret NAME-auth.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: "!(has(self.disabled) && self.disabled && has(self.secretName) && self.secretName != '')"
                      message: "secretName and disabled exclude each other: remove secretName to serve without a password, or disabled to use the Secret"
                  properties:
                    secretName:
                      description: Name of your own Secret with the password. If empty, the operator generates a password.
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
                      description: If true, anyone who can reach the proxies can connect without a password.
                      type: boolean
                      default: false
                    usersSecretName:
                      description: >-
                        Name of a Secret with a Redis ACL file under the key users.acl. A line for the user default replaces the
                        cluster's password. The operator ignores and reports that line if its nopass rule would remove a password.
                      type: string
                      maxLength: 253
                      default: ""
                    proxyAdmin:
                      description: >-
                        Allows clients to run `shardgroup join`, `leave` and `move`. If false, only the operator and kdbctl can
                        change groups and slots. A change restarts the meta servers.
                      type: boolean
                      default: true
                config:
                  description: >-
                    Server settings, named like the flags without the leading dashes, such as `log-level`. Each program's `--help`
                    describes its settings.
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
                            self.all(name, name in ['balance-after', 'balance-rest', 'finalize-after', 'fsync-stall', 'hash-check',
                            'log-format', 'log-level', 'max-connections', 'preface-timeout', 'segment-size', 'tick'])
                          message: >-
                            only these settings of kdb-meta can be set: balance-after, balance-rest, finalize-after, fsync-stall,
                            hash-check, log-format, log-level, max-connections, preface-timeout, segment-size, tick
                    proxy:
                      description: Settings of kdb-proxy.
                      type: object
                      default: {}
                      maxProperties: 64
                      additionalProperties: *setting
                      x-kubernetes-validations:
                        - rule: >-
                            self.all(name, name in ['atomic-multi-key',
                            'cluster-announce', 'deadline', 'disable-commands', 'drain', 'io-threads', 'log-format', 'log-level',
                            'max-bulk', 'max-clients', 'max-input-total', 'max-key', 'max-output', 'max-output-total', 'max-queued',
                            'max-request', 'ordered-deletes', 'redis-mode', 'strict-order'])
                          message: >-
                            only these settings of kdb-proxy can be set: atomic-multi-key,
                            cluster-announce, deadline, disable-commands, drain, io-threads, log-format,
                            log-level, max-bulk, max-clients, max-input-total, max-key, max-output, max-output-total, max-queued,
                            max-request, ordered-deletes, redis-mode, strict-order
                podTemplate:
                  description: >-
                    Additions to every pod of the cluster. Anyone who can set this field can run any pod in the namespace, with
                    any Secret or service account of that namespace.
                  type: object
                  default: {}
                  properties: *podTemplate
                commonLabels:
                  description: Extra labels for all objects of the cluster. Pods get the labels too, so a change restarts the pods.
                  type: object
                  default: {}
                  maxProperties: 64
                  additionalProperties:
                    type: string
                    maxLength: 63
                  x-kubernetes-validations: *labels
                commonAnnotations:
                  description: >-
                    Extra annotations for all objects of the cluster. Pods get the annotations too, so a change restarts the pods.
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
                      description: Creates the NetworkPolicy. If unset, a cluster keeps its first default, which is on for a new cluster.
                      type: boolean
                    allowFrom:
                      description: Extra peers that may reach meta and the shard groups, written as in the `from` of a NetworkPolicy.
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
                    Encryption and certificates. The operator issues and renews all certificates, unless you name your own
                    Secrets.
                  type: object
                  default: {}
                  properties:
                    cluster:
                      description: >-
                        Mutual TLS between the servers. A change takes three rolling restarts. Removing the field keeps its last
                        value. If the field was never set, a cluster keeps its first default, which is on for a new cluster.
                      type: boolean
                    clients:
                      description: >-
                        TLS for clients, on the usual ports. Optional also accepts plaintext clients. Removing the field keeps its
                        last value. If the field was never set, a cluster keeps its first default, which is Optional for a
                        new cluster.
                      type: string
                      enum: [Disabled, Optional, Required]
                    hosts:
                      description: Extra DNS names or IP addresses for the certificate that the operator issues to the proxies.
                      type: array
                      maxItems: 64
                      items:
                        type: string
                        maxLength: 253
                        pattern: '^((\*\.)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?|[0-9a-f]*:[0-9a-f:]+)$'
                    caGeneration:
                      description: >-
                        Raise this number, which starts at 0, to replace the operator's CA and all certificates from that CA. No
                        pod restarts.
                      type: integer
                      format: int64
                      minimum: 0
                    clientOverlap:
                      description: >-
                        Time for clients to pick up a new CA from the connection Secret before the proxies use that CA, such as 0s
                        or 24h. The default is 720h.
                      type: string
                      maxLength: 24
                      x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{1,5}[hms])+$')
                          message: "not a duration: write it like 0s, 10m or 24h"
                    clusterSecrets:
                      description: >-
                        Your own certificates for the servers, instead of certificates from the operator's CA. Each Secret has
                        tls.crt and tls.key. Each certificate needs the URI kdb://NAME.NAMESPACE/ROLE, and must allow both server
                        and client authentication.
                      type: object
                      default: {}
                      x-kubernetes-validations:
                        - rule: >-
                            has(self.meta) == has(self.kv) && has(self.kv) == has(self.proxy) && has(self.proxy) == has(self.admin) &&
                            (has(self.admin) || !has(self.trust) && !has(self.backup))
                          message: "name a Secret for each of meta, kv, proxy and admin, or none at all"
                      properties:
                        meta:
                          description: Name of the Secret with the certificate of the meta servers.
                          type: string
                          minLength: 1
                          maxLength: 253
                        kv:
                          description: Name of the Secret with the certificate of the kv servers.
                          type: string
                          minLength: 1
                          maxLength: 253
                        proxy:
                          description: Name of the Secret with the certificate of the proxies, for their connections to the servers.
                          type: string
                          minLength: 1
                          maxLength: 253
                        admin:
                          description: Name of the Secret with the certificate of the role admin, which the operator and restores use.
                          type: string
                          minLength: 1
                          maxLength: 253
                        backup:
                          description: >-
                            Name of the Secret with the certificate of the role backup. Only a cluster with spec.backup needs this
                            Secret.
                          type: string
                          minLength: 1
                          maxLength: 253
                        trust:
                          description: >-
                            Name of the Secret whose ca.crt has the trusted CAs. If unset, the servers trust the ca.crt in the
                            Secrets for meta, kv, proxy and admin.
                          type: string
                          minLength: 1
                          maxLength: 253
                    clientsSecretName:
                      description: >-
                        Name of your own Secret with the tls.crt and tls.key that the proxies present to clients. The Secret's
                        ca.crt is copied to the connection Secret. If unset, the operator's CA issues the certificate.
                      type: string
                      maxLength: 253
                    clientCASecretName:
                      description: >-
                        Name of a Secret with a ca.crt. TLS clients must present a certificate from that CA. Removing the field
                        keeps its last value; an empty string turns the check off.
                      type: string
                      maxLength: 253
                backup:
                  description: Online backups. Backups are on if `store` has a url or a claimName. Changing these fields restarts no server.
                  type: object
                  default: {}
                  properties:
                    store: &store
                      description: The backup store, in S3, Google Cloud Storage or Azure Blob Storage, or on a PVC. Several clusters may share a store.
                      type: object
                      default: {}
                      x-kubernetes-validations:
                        - rule: "!(has(self.url) && has(self.claimName))"
                          message: "url and claimName exclude each other: name one store"
                        - rule: >-
                            has(self.url) || !(has(self.endpoint) || has(self.region) || has(self.credentialsSecretName) ||
                            has(self.caSecretName))
                          message: "endpoint, region and the Secrets are for a bucket: set url, such as s3://bucket/prefix"
                        - rule: has(self.url) || !(has(self.virtualHost) || has(self.encryption) || has(self.kmsKey))
                          message: "virtualHost, encryption and kmsKey are for S3: set url, such as s3://bucket/prefix"
                        - rule: >-
                            !has(self.url) || self.url.startsWith('s3://') ||
                            !(has(self.region) || has(self.virtualHost) || has(self.encryption) || has(self.kmsKey))
                          message: "region, virtualHost, encryption and kmsKey are only for s3://: remove them"
                        - rule: >-
                            !has(self.url) || !(self.url.startsWith('gs://') || self.url.startsWith('azure://')) ||
                            has(self.serviceAccountName) || has(self.credentialsSecretName)
                          message: "gs:// and azure:// need credentials: set serviceAccountName for a workload identity, or credentialsSecretName"
                      properties:
                        url:
                          description: >-
                            The bucket and an optional prefix, such as s3://backups/shop, gs://backups/shop or
                            azure://ACCOUNT/CONTAINER/shop.
                          type: string
                          maxLength: 1024
                          x-kubernetes-validations:
                            - rule: self.matches('^((s3|gs)://[^/@:]+|azure://[a-z0-9]+/[-a-z0-9]+)(/.*)?$')
                              message: "not a bucket: write it like s3://bucket/prefix, gs://bucket/prefix or azure://account/container/prefix"
                        endpoint:
                          description: URL of another server than the provider's, such as https://s3.example.com.
                          type: string
                          maxLength: 512
                          x-kubernetes-validations:
                            - rule: self.matches('^https?://[^@]+$')
                              message: "not an endpoint: write it like https://s3.example.com, without a password"
                        region:
                          description: The region of a bucket in S3, such as eu-west-1.
                          type: string
                          minLength: 1
                          maxLength: 64
                        virtualHost:
                          description: Addresses the bucket as BUCKET.HOST instead of HOST/BUCKET.
                          type: boolean
                        encryption:
                          description: Server-side encryption of new objects in S3. If unset, the bucket's default applies.
                          type: string
                          enum: [AES256, "aws:kms", "aws:kms:dsse"]
                        kmsKey:
                          description: ID, alias or ARN of the KMS key. Setting a key implies the encryption aws:kms.
                          type: string
                          minLength: 1
                          maxLength: 2048
                        credentialsSecretName:
                          description: >-
                            Name of a Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN. For
                            azure:// it has AZURE_STORAGE_KEY, and for gs:// the credentials.json of a workload identity
                            federation. A new key needs no restart.
                          type: string
                          minLength: 1
                          maxLength: 253
                        caSecretName:
                          description: Name of a Secret whose ca.crt has the endpoint's CA. If unset, the public CAs are trusted.
                          type: string
                          minLength: 1
                          maxLength: 253
                        serviceAccountName:
                          description: >-
                            Service account of the pods. Without credentialsSecretName, they use its workload identity: that of
                            GKE for gs://, that of AKS for azure://, and EKS Pod Identity or a web identity for s3://.
                          type: string
                          minLength: 1
                          maxLength: 253
                        claimName:
                          description: Name of your own PVC that stores the backups, instead of a bucket. The operator never deletes this PVC.
                          type: string
                          minLength: 1
                          maxLength: 253
                    schedule:
                      description: Cron schedule of full backups, in UTC. Empty means never.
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
                      description: Uploads the log continuously, for point-in-time recovery. If false, only full backups can be restored.
                      type: boolean
                      default: true
                    verifySchedule:
                      description: Cron schedule, in UTC, of a Job that downloads and replays a backup to verify it. Empty means never.
                      type: string
                      maxLength: 128
                      default: ""
                    maxAge:
                      description: >-
                        Age of the newest full backup at which BackupHealthy becomes False. Set more than the longest interval of
                        the schedule. A backup Job may run this long, and at least an hour.
                      type: string
                      maxLength: 8
                      default: 26h
                      x-kubernetes-validations: &age
                        - rule: self.matches('^[1-9][0-9]{0,4}[dhms]$')
                          message: "not a duration: write it like 90m, 36h or 14d"
                    maxVerifyAge:
                      description: >-
                        Age of the last verification at which BackupHealthy becomes False, if verifySchedule is set. Set more than
                        the longest interval of that schedule. A verification Job may run this long, and at least an hour.
                      type: string
                      maxLength: 8
                      default: 8d
                      x-kubernetes-validations: *age
                    anyArchitecture:
                      description: >-
                        Lets verifications and quorum-loss recoveries replay the log on any CPU architecture, also if the shard
                        groups have several. Some floating-point results may differ. Off by default.
                      type: boolean
                    scratch: &scratch
                      description: >-
                        Temporary space for a verification or restore, which must fit the largest shard group. On the node's disk,
                        15 % must stay free.
                      type: object
                      default: {}
                      properties: &scratchFields
                        size:
                          description: Size of each pod's scratch volume, such as 100Gi. If empty, the pod uses the node's disk. GKE Autopilot needs a size.
                          type: string
                          maxLength: 32
                          default: ""
                          x-kubernetes-validations: &optionalSize
                            - rule: self == '' || isQuantity(self)
                              message: "not a size: write it like 10Gi"
                        className:
                          description: StorageClass of the scratch volume. Empty means the default class.
                          type: string
                          maxLength: 253
                          default: ""
                    resources: &backupResources
                      description: >-
                        CPU and memory of each kdb-backup pod. A missing memory limit equals the request, but is at least 1Gi. On
                        the node's disk, a verification or restore requests 1Gi of ephemeral storage, and may also use the size of
                        all groups' volumes.
                      type: object
                      default: {}
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requests: *requests
                        limits: *limits
                    podTemplate: &backupPods
                      description: >-
                        Additions to the kdb-backup pods, on top of spec.podTemplate without its containers. The container is
                        named backup. An injected sidecar must be a native sidecar, or the Job never ends.
                      type: object
                      default: {}
                      properties: *podTemplate
                restore:
                  description: >-
                    Restores a backup into a new cluster before the proxies start. The restore is on with backupName, or if `store`
                    has a url or a claimName. Set this field when you create the cluster; you may remove it once the cluster is Ready.
                  type: object
                  # The API server checks the rules against this default, without the defaults of the fields.
                  default: {store: {}, clusterID: "", backup: "", time: ""}
                  x-kubernetes-validations:
                    - rule: has(self.store.url) || has(self.store.claimName) || self.clusterID == '' && self.backup == '' && self.time == ''
                      message: "a restore needs a store: set store.url or store.claimName"
                    - rule: self.backup == '' || self.time == ''
                      message: "backup and time exclude each other: name one, or neither for the newest point"
                    - rule: "!has(self.backupName) || self.clusterID == '' && self.backup == '' && self.time == ''"
                      message: "backupName chooses the backup: remove clusterID, backup and time"
                  properties:
                    backupName:
                      description: >-
                        Name of a KDBBackup in the same namespace, instead of clusterID, backup and time. `store` may be empty if
                        that KDBBackup's cluster or this cluster has the store in spec.backup.
                      type: string
                      minLength: 1
                      maxLength: 253
                    store: *store
                    clusterID:
                      description: >-
                        The status.clusterID of the cluster that took the backup. May be empty if the store has backups of only
                        one cluster.
                      type: string
                      maxLength: 64
                      default: ""
                    backup:
                      description: >-
                        ID of the full backup to restore, such as 20261227-204500-3fa9. Without `backup` and `time`, the newest
                        recovery point is restored.
                      type: string
                      maxLength: 64
                      default: ""
                    time:
                      description: Target time of a point-in-time recovery, with a time zone, such as 2026-12-27T20:45:00Z.
                      type: string
                      maxLength: 40
                      default: ""
                      x-kubernetes-validations:
                        - rule: self.matches('^([0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]+)?(Z|[+-][0-9]{2}:[0-9]{2}))?$')
                          message: "not a time with a zone: write it like 2026-12-27T20:45:00Z"
                    allowStale:
                      description: >-
                        If a shard group was down at the target time, restores its last state together with the other groups'
                        newer writes. By default, the newest recovery point is the last one at which all groups answered.
                      type: boolean
                    allowMismatch:
                      description: Accepts a restore whose replayed log gives a different state than the servers had. Off by default.
                      type: boolean
                    anyArchitecture:
                      description: >-
                        Allows replaying the log on a different CPU architecture than the servers had. Some floating-point results
                        may differ. Off by default.
                      type: boolean
                    scratch: *scratch
                    resources: *backupResources
                    podTemplate: *backupPods
                standby:
                  description: >-
                    Makes a new cluster a standby, which replays another cluster's archive and serves nothing until its promotion.
                    The standby is on if `store` has a url or a claimName. Set this field when you create the cluster. After the
                    promotion, the field is ignored.
                  type: object
                  default: {store: {}}
                  x-kubernetes-validations:
                    - rule: has(self.store.url) || has(self.store.claimName) || !has(self.promote)
                      message: "a promotion needs the standby's store: keep store.url or store.claimName"
                    - rule: >-
                        !has(self.fenceStore) || has(self.store.url) &&
                        self.fenceStore.url.startsWith('s3://') == self.store.url.startsWith('s3://') &&
                        self.fenceStore.url.startsWith('gs://') == self.store.url.startsWith('gs://')
                      message: "fenceStore uses the credentials of store: name a bucket of the same provider"
                  properties:
                    store: *store
                    clusterID:
                      description: The primary's status.clusterID. May be empty if the store has backups of only one cluster.
                      type: string
                      maxLength: 64
                      default: ""
                    fenceStore:
                      description: >-
                        The bucket that the primary's archiver writes to, if `store` is a one-way replica of that bucket. A forced
                        promotion leaves its fence there, with the endpoint and the credentials of `store`.
                      type: object
                      required: [url]
                      properties:
                        url:
                          description: The primary's backup.store.url.
                          type: string
                          maxLength: 1024
                          x-kubernetes-validations:
                            - rule: self.matches('^((s3|gs)://[^/@:]+|azure://[a-z0-9]+/[-a-z0-9]+)(/.*)?$')
                              message: "not a bucket: write it like s3://bucket/prefix, gs://bucket/prefix or azure://account/container/prefix"
                        region:
                          description: The region of that bucket in S3. If unset, store.region applies.
                          type: string
                          minLength: 1
                          maxLength: 64
                    promote:
                      description: >-
                        Promotes the standby. A new KDBCluster cannot have this field. Removing the field withdraws the request,
                        unless the promotion has fixed its recovery point.
                      type: object
                      required: [mode, clusterID]
                      properties:
                        mode:
                          description: >-
                            Planned waits for the primary's demotion, and loses nothing. Forced takes the newest recovery point, loses
                            all later writes, and tries to fence the primary. Drill takes that point, and leaves the primary alone.
                          type: string
                          enum: [Planned, Forced, Drill]
                        clusterID:
                          description: This standby's own status.clusterID. With another ID, the request is ignored.
                          type: string
                          minLength: 1
                          maxLength: 64
                        allowStale:
                          description: >-
                            With Forced or Drill, also takes a recovery point at which a shard group of the primary was down. Off by
                            default.
                          type: boolean
                    anyArchitecture:
                      description: >-
                        Allows replaying the log on a different CPU architecture than the primary has. Some floating-point results
                        may differ. Off by default.
                      type: boolean
                    scratch:
                      description: The replayer's volume, which has a copy of all data. It is deleted after the promotion.
                      type: object
                      default: {}
                      properties:
                        size:
                          description: >-
                            Twice the size of the primary's data, such as 200Gi. Empty means shards.storage.size times shards.count.
                            Raising the size grows the volume.
                          type: string
                          maxLength: 32
                          default: ""
                          x-kubernetes-validations: *optionalSize
                        className:
                          description: StorageClass of a new volume. Empty means the default class.
                          type: string
                          maxLength: 253
                          default: ""
                    resources:
                      description: CPU and memory of the replayer. A missing memory limit equals the request, but is at least 1Gi.
                      type: object
                      default: {}
                      x-kubernetes-preserve-unknown-fields: true
                      properties:
                        requests: *requests
                        limits: *limits
                    podTemplate:
                      description: Additions to the replayer's pod, as in spec.backup.podTemplate.
                      type: object
                      default: {}
                      properties: *podTemplate
                demote:
                  description: >-
                    Demotes the cluster for a switchover, so that clients get -READONLY for reads and writes. The cluster needs a
                    running archiver. Removing this field changes nothing; only `kdbctl demote --undo` reopens the cluster.
                  type: object
                  required: [clusterID, successor]
                  x-kubernetes-validations:
                    - rule: self.successor != self.clusterID
                      message: "a cluster cannot succeed itself: set successor to the standby's status.clusterID"
                  properties:
                    clusterID:
                      description: This cluster's own status.clusterID. With another ID, the request is ignored.
                      type: string
                      minLength: 1
                      maxLength: 64
                    successor:
                      description: The status.clusterID of the one standby that may take over. Empty means that only a restore may.
                      type: string
                      maxLength: 64
                import:
                  description: >-
                    Live migration from a running Redis or Valkey. The migration is on if `from` is set. The cluster must be
                    empty, or with `databases` only the target databases.
                  type: object
                  default: {}
                  properties:
                    from:
                      description: >-
                        Address of the source without a password, such as redis://redis:6379, or rediss:// for TLS. For a Redis
                        Cluster, name any node.
                      type: string
                      maxLength: 300
                      default: ""
                      x-kubernetes-validations:
                        - rule: "!self.contains('@')"
                          message: "the address must not have a login: set user and passwordSecretName"
                        - rule: self.matches('^((rediss?://)?[^ /?]+/?0?)?$')
                          message: "not an address: write it like redis://redis:6379, without a database; set databases to choose one"
                    databases:
                      description: >-
                        Copies only these databases, such as 3 or "0=2,3", where 0=2 puts the keys of database 0 into database 2.
                        Other applications may use the cluster's other databases. The Job then copies by SCAN, and leaves out
                        function libraries. Another value starts another migration. With `helm --set`, write a comma as `\,`.
                      x-kubernetes-int-or-string: true
                      maxLength: 200
                      x-kubernetes-validations:
                        - rule: >-
                            type(self) == int ? self >= 0 && self <= 15 :
                            self.matches('^(([0-9]{1,9}=)?(1[0-5]|[0-9])(,([0-9]{1,9}=)?(1[0-5]|[0-9]))*)?$')
                          message: "not a list of databases: write it like 3 or 0=2,3, without spaces; the cluster has the databases 0 to 15"
                        # One rule for all 16 targets would exceed the cost limit of older API servers, which ignore maxLength here.
                        - rule: >-
                            type(self) == int ||
                            !self.matches(r'\b(0,.*\b0|1,.*\b1|2,.*\b2|3,.*\b3|4,.*\b4|5,.*\b5|6,.*\b6|7,.*\b7|8,.*\b8)(,|$)')
                          message: "two databases have the same target: give each database a target of its own, as in 0=2,3"
                        - rule: >-
                            type(self) == int ||
                            !self.matches(r'\b(9,.*\b9|10,.*\b10|11,.*\b11|12,.*\b12|13,.*\b13|14,.*\b14|15,.*\b15)(,|$)')
                          message: "two databases have the same target: give each database a target of its own, as in 0=2,3"
                    skip:
                      description: If true, leaves out the keys and libraries that cannot be imported. The Job then copies by SCAN.
                      type: boolean
                    user:
                      description: User name for the login at the source. If unset, the Job logs in as default.
                      type: string
                      maxLength: 253
                    passwordSecretName:
                      description: Name of a Secret with the source's password.
                      type: string
                      maxLength: 253
                    passwordSecretKey:
                      description: The key of the source's password in the Secret that passwordSecretName names.
                      type: string
                      maxLength: 253
                      default: password
                    caSecretName:
                      description: >-
                        Name of a Secret whose ca.crt has the CA of the source's certificate. If unset, the public CAs are
                        trusted.
                      type: string
                      maxLength: 253
                    sourceCertificateSecretName:
                      description: Name of a Secret with tls.crt and tls.key, if the source requires a client certificate.
                      type: string
                      maxLength: 253
                    targetCertificateSecretName:
                      description: >-
                        Name of a Secret with tls.crt and tls.key, if this cluster requires a client certificate
                        (spec.tls.clientCASecretName).
                      type: string
                      maxLength: 253
                    step:
                      description: >-
                        Step of the live migration. Follow copies the data and all new writes. Prepare compares the data, so that
                        you can stop the workers. Switch pauses the source's writes for the cutover. Done confirms that all clients have moved.
                        Abandon stops a migration before its cutover, deletes everything in its target databases, and ends its expiry pause.
                      type: string
                      enum: [Follow, Prepare, Switch, Done, Abandon]
                      default: Follow
                    restart:
                      description: If true, deletes the data of an unfinished import and starts again. Other data is never deleted.
                      type: boolean
                    maxSpool:
                      description: Maximum size of the source's writes that wait to be applied. The default is 4Gi.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: isQuantity(self) && !quantity(self).isLessThan(quantity('1Mi'))
                          message: "not a size of at least 1Mi: write it like 10Gi"
                    scratch:
                      description: >-
                        Temporary space for the source's snapshot plus maxSpool. On the node's disk, the import stops before less
                        than 15 % is free.
                      type: object
                      default: {}
                      properties: *scratchFields
                    resources: *backupResources
                    podTemplate:
                      description: >-
                        Additions to the import's pod, as in spec.backup.podTemplate. Add labels if a NetworkPolicy protects the
                        source. KDB_MAX_PAUSE in the env of the container backup sets `--max-pause`.
                      type: object
                      default: {}
                      properties: *podTemplate
                rescue:
                  description: >-
                    Quorum-loss recovery. Abandons shard groups that have lost their majority, and recovers their slots into new
                    groups from the best copies. Acknowledged writes may be lost. The condition Ready shows the patch to apply.
                    The Job uses the store, scratch, resources and podTemplate of spec.backup.
                  type: object
                  default: {}
                  x-kubernetes-validations:
                    - rule: (has(self.groups) && size(self.groups) > 0) == has(self.acceptDataLoss)
                      message: "a rescue needs both groups and acceptDataLoss: the condition Ready has the patch"
                    - rule: has(self.acceptDataLoss) || !(has(self.acceptEmptySlots) || has(self.chooseAgain))
                      message: "acceptEmptySlots and chooseAgain belong to a rescue: set groups and acceptDataLoss, or remove them too"
                  properties:
                    groups:
                      description: IDs of the lost shard groups.
                      type: array
                      maxItems: 1024
                      items:
                        type: integer
                        format: int64
                        minimum: 1
                    acceptDataLoss:
                      description: >-
                        Set to status.outage.token to accept the data loss. The token names the cluster, the groups and their last
                        terms, so it is ignored in any other outage. The token also has the times of the best copies, and accepts
                        no older copy.
                      type: string
                      maxLength: 16384
                      x-kubernetes-validations: &token
                        - rule: self.matches('^[-0-9a-zA-Z]+-g[0-9]+t[0-9]+(w[0-9]+)?$')
                          message: "not the token of an outage: copy it from status.outage.token"
                    acceptEmptySlots:
                      description: Set to the token of acceptDataLoss to let slots become empty if no member and no backup has their data.
                      type: string
                      maxLength: 16384
                      x-kubernetes-validations: *token
                    chooseAgain:
                      description: Set to the token of acceptDataLoss to use the next best copy if the chosen copy is lost too.
                      type: string
                      maxLength: 16384
                      x-kubernetes-validations: *token
                placement:
                  description: >-
                    How the members of each group are kept apart. With Nodes or Zones, a pod stays Pending rather than give one
                    node or zone a majority. The default, Preferred, also works on one node. A change restarts no pod.
                  type: string
                  enum: [Preferred, Nodes, Zones]
                disruptionBudgets:
                  description: >-
                    If false, the cluster has no PodDisruptionBudgets. A drain then ends even on a single node, but may stop a
                    group's majority. The default is true.
                  type: boolean
                unhealthyPodEvictionPolicy:
                  description: >-
                    Policy of all PodDisruptionBudgets. With AlwaysAllow, a pod that is not ready never blocks a drain, even if
                    its group needs that member. The default is IfHealthyBudget.
                  type: string
                  enum: [IfHealthyBudget, AlwaysAllow]
                replacementDelay:
                  description: >-
                    How long a node may be unavailable before its members get new volumes on other nodes, such as 30s, 10m or
                    1h30m. The value Never turns off this replacement, and the replacement of quarantined members.
                  type: string
                  maxLength: 24
                  default: 10m
                  x-kubernetes-validations:
                    - rule: self.matches('^(Never|([0-9]{1,5}[hms])+)$')
                      message: "not a delay: write it like 30s, 10m or 1h30m, or Never"
                moveMembers:
                  description: >-
                    Lets the operator replace healthy members, one per group at a time, to change the storage class or size, or to
                    make FaultTolerant True. During a replacement, a group of three cannot survive another failure.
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
                    Policy for the data when the KDBCluster is deleted. Retain keeps the volumes and the generated Secret, which a
                    new KDBCluster of the same name reuses. Delete removes the volumes and that Secret.
                  type: string
                  enum: [Retain, Delete]
                  default: Retain
            status:
              description: The observed state of the cluster. Only the operator writes the status.
              type: object
              # A new cluster must not look finished to tools that compare observedGeneration with metadata.generation.
              default:
                observedGeneration: -1
                conditions:
                  - type: Ready
                    status: Unknown
                    reason: Pending
                    message: waiting for an operator that watches this namespace
                    lastTransitionTime: "1970-01-01T00:00:00Z"
              properties:
                observedGeneration:
                  description: The metadata.generation that this status describes.
                  type: integer
                  format: int64
                  default: -1
                clusterID:
                  description: ID that the cluster got at bootstrap. The volumes work only with this ID.
                  type: string
                version:
                  description: Version of ERaftKDB that the servers run.
                  type: string
                featureVersion:
                  description: Feature version of the cluster's data, as last seen. Absent below 15.
                  type: integer
                workingImage:
                  description: The last image that has served the data. Pods and Jobs keep this image while spec.image is too old or too new.
                  type: string
                upgrade:
                  description: Whether the last upgrade can be undone. If the cluster is too old, the message names the upgrade step.
                  type: object
                  properties:
                    finalized:
                      description: True once the upgrade is finalized, and in a new cluster.
                      type: boolean
                    rollbackPossible:
                      description: True while an earlier release can read the data. Absent if the operator cannot find out.
                      type: boolean
                    rollbackTo:
                      description: The oldest release that can read the data. Absent unless a rollback is possible.
                      type: string
                    waitsFor:
                      description: What finalization waits for, which is OldServer, ServerDown, OldProxy, Checking, Delay or Manual.
                      type: string
                    finalizesAt:
                      description: When meta's leader will finalize the upgrade to its own release, to within 30 seconds.
                      type: string
                    message:
                      description: The state in words, with the server or proxy that finalization waits for.
                      type: string
                architectures:
                  description: >-
                    CPU architecture of each shard group, by the group's number. The group's pods stay on that architecture.
                  type: object
                  additionalProperties:
                    type: string
                passwordSecret:
                  description: Name of the Secret with the password. The operator does not recreate this Secret if it is deleted.
                  type: string
                storage:
                  description: Sizes of the smallest volumes.
                  type: object
                  required: [meta, shards]
                  properties:
                    meta:
                      description: Size of the smallest volume of the meta group.
                      type: string
                      maxLength: 32
                    shards:
                      description: Size of the smallest volume of the shard groups.
                      type: string
                      maxLength: 32
                tls:
                  description: The TLS modes and certificates in use. Present while the cluster uses TLS.
                  type: object
                  properties:
                    cluster:
                      description: TLS step that the servers run or restart with, which is off, accept, dial or require.
                      type: string
                    clients:
                      description: TLS mode for clients, which is Disabled, Optional or Required.
                      type: string
                    expires:
                      description: When the first certificate or its CA expires.
                      type: string
                      format: date-time
                    rotation:
                      description: Step of a running CA rotation, which is Trusting, Reissuing, Dropping or WaitingForClients.
                      type: string
                backup:
                  description: State of the backups. Present while backups are on.
                  type: object
                  properties:
                    location:
                      description: The cluster ID and the store that status.backup describes.
                      type: string
                    restorableFrom:
                      description: Start of the newest window that can be restored.
                      type: string
                      format: date-time
                    restorableTo:
                      description: >-
                        End of the newest window that can be restored. The field is updated once a minute; the archive itself is a
                        few seconds old.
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
                    backupFailure:
                      description: The last failed backup Job. Present until a later backup succeeds.
                      type: object
                      properties: &failure
                        time:
                          description: When the Job failed.
                          type: string
                          format: date-time
                        message:
                          description: Why the Job failed.
                          type: string
                    verifyFailure:
                      description: The last failed verification Job. Present until a later verification succeeds.
                      type: object
                      properties: *failure
                restored:
                  description: The result of spec.restore.
                  type: object
                  properties:
                    backup:
                      description: ID of the full backup that was restored.
                      type: string
                    backupName:
                      description: Name of the KDBBackup that was restored, if spec.restore named one.
                      type: string
                      maxLength: 253
                    time:
                      description: The point in time that was restored.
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
                      description: The store that the backup was restored from.
                      type: string
                      maxLength: 2048
                    allowStale:
                      description: The value of spec.restore.allowStale during the restore. Present together with `store`.
                      type: boolean
                standby:
                  description: Present in a standby, also after its promotion.
                  type: object
                  properties:
                    primary:
                      description: ID of the cluster whose archive the standby replays.
                      type: string
                    time:
                      description: >-
                        The newest recovery point that all shard groups have. Absent while the replayer fills them. After the
                        promotion, the point that the cluster started from.
                      type: string
                      format: date-time
                    activity:
                      description: What the replayer does besides following, such as a fill.
                      type: string
                    problem:
                      description: Why the replayer does not advance, or does not promote.
                      type: string
                    promoted:
                      description: True once the cluster is an ordinary one.
                      type: boolean
                    loginWarnings:
                      description: The passwords and CAs that a promotion would change for clients.
                      type: array
                      items:
                        type: string
                    ignored:
                      description: Why spec.standby.promote does nothing.
                      type: string
                    declaredPromotion:
                      description: True if the request for promotion is from the spec, so that removing it there withdraws it.
                      type: boolean
                demotion:
                  description: Present while the cluster is demoted.
                  type: object
                  properties:
                    successor:
                      description: ID of the standby that may take over. Empty means that only a restore may.
                      type: string
                    finalTime:
                      description: The final recovery point, which has the last write. Absent until that point is stored.
                      type: string
                      format: date-time
                    fenced:
                      description: True if the successor was promoted by force, and its fence has demoted this cluster.
                      type: boolean
                declaredDemotion:
                  description: The operator's record of spec.demote, so that it never demotes the cluster again after an undo.
                  type: object
                  properties:
                    successor:
                      description: The value of spec.demote.successor.
                      type: string
                    afterUndo:
                      description: Index in meta's log of the last undo before the field was set.
                      type: integer
                      format: int64
                import:
                  description: Progress of the live migration. Present while spec.import has a source.
                  type: object
                  properties:
                    from:
                      description: Address of the source that status.import describes.
                      type: string
                    databases:
                      description: The value of spec.import.databases that status.import describes.
                      type: string
                    phase:
                      description: >-
                        Phase of the live migration. The order is Pending, Connecting, Receiving, Checking, Loading, Following,
                        CaughtUp, Comparing, Prepared, Pausing, ClientsMayMove, Switched. The other values are Failed, Skipped,
                        Abandoning, Abandoned and Unknown.
                      type: string
                    message:
                      description: The current activity of the import, or your next step.
                      type: string
                    reason:
                      description: >-
                        Present if the message needs your attention. A Warning Event has the same reason. The values are
                        UpgradeNeeded, CutoverFailed and SwitchedWithWarning.
                      type: string
                    pod:
                      description: The pod that runs the import, or that told clients to move.
                      type: string
                    lagBytes:
                      description: Bytes of the source's writes that are not applied yet.
                      type: integer
                      format: int64
                    lagSeconds:
                      description: Seconds by which the cluster lags behind the source.
                      type: integer
                      format: int64
                    percent:
                      description: Progress of the phase Receiving, Checking or Loading, in percent.
                      type: integer
                      format: int64
                    secondsLeft:
                      description: Estimated seconds until the current phase ends.
                      type: integer
                      format: int64
                    cutoverStarted:
                      description: True once the operator has told the running pod to start the cutover. Absent again after a failed cutover.
                      type: boolean
                    failedStep:
                      description: The step at which the cutover failed. No cutover starts until spec.import.step changes.
                      type: string
                    clientsMayMove:
                      description: True from the phase ClientsMayMove on. No new Job starts then.
                      type: boolean
                outage:
                  description: Details of a quorum loss. Present while a group has no majority.
                  type: object
                  properties:
                    token:
                      description: The value for spec.rescue.acceptDataLoss that abandons all lost shard groups.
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
                            description: The last Raft term in which the group had a leader.
                            type: integer
                            format: int64
                          forGood:
                            description: True if the loss is permanent. False if unavailable members could bring the majority back.
                            type: boolean
                          abandoned:
                            description: True if the group will never serve again, even if members return.
                            type: boolean
                          causes:
                            description: Why each missing member is unavailable.
                            type: string
                          bestCopy:
                            description: The member that has the newest data. The backup store may have newer data.
                            type: string
                          wholeUntil:
                            description: The best copy has every write that was acknowledged before this time.
                            type: string
                            format: date-time
                          bestSeen:
                            description: The best copy that any member has reported during this outage. That member may be unavailable now.
                            type: object
                            properties:
                              copy:
                                description: The member that reported the best copy during this outage.
                                type: string
                              wholeUntil:
                                description: The best reported copy has every write that was acknowledged before this time.
                                type: string
                                format: date-time
                operator:
                  description: The operator that manages the cluster.
                  type: object
                  properties:
                    namespace:
                      description: Namespace of the managing operator.
                      type: string
                    rival:
                      description: Namespace of a second operator, which takes over if the managing operator is silent for 90 seconds.
                      type: string
                    asked:
                      description: When the second operator last asked whether the managing operator is running.
                      type: string
                      format: date-time
                    answered:
                      description: True if the managing operator has answered the second operator's last request.
                      type: boolean
                rescue:
                  description: The running quorum-loss recovery, or else the last one.
                  type: object
                  properties:
                    groups:
                      description: IDs of the groups that the recovery abandons.
                      type: array
                      items:
                        type: integer
                        format: int64
                    slotsLeft:
                      description: Number of slots that are not served yet. Present once the copies are replayed.
                      type: integer
                      format: int32
                    wholeUntil:
                      description: Writes to the lost groups that were acknowledged after this time may be lost. Absent if unknown.
                      type: string
                      format: date-time
                    report:
                      description: Where each slot comes from, and what may be lost.
                      type: string
                    ended:
                      description: When the recovery ended.
                      type: string
                      format: date-time
                    keptClaims:
                      description: PVCs of the abandoned groups. These PVCs stay until you delete them.
                      type: array
                      items:
                        type: string
                    ignored:
                      description: Why spec.rescue has no effect.
                      type: string
                declaredTLS:
                  description: >-
                    The last explicit values of the fields that turn TLS on or off. Each value applies while spec.tls omits its
                    field.
                  type: object
                  properties:
                    cluster:
                      description: The last explicit value of spec.tls.cluster.
                      type: boolean
                    clients:
                      description: The last explicit value of spec.tls.clients.
                      type: string
                    clientCASecretName:
                      description: The last explicit value of spec.tls.clientCASecretName.
                      type: string
                declaredDatabases:
                  description: The databases in spec.databases, and removed entries whose limit may still apply.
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
                        description: The value to set as `confirm` in the entry of spec.databases.
                        type: string
                      message:
                        description: The risk of the new limit.
                        type: string
                balance:
                  description: State of automatic balancing. Present once balancing has been turned on.
                  type: object
                  properties:
                    declared:
                      description: True if spec.shards.balance has turned balancing on.
                      type: boolean
                    moves:
                      description: The balancer's latest slot migrations, oldest first.
                      type: array
                      items:
                        type: object
                        properties:
                          index:
                            description: Index of the slot migration in meta's log.
                            type: integer
                            format: int64
                          message:
                            description: Which slots migrated, and why.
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
                  description: Progress of scaling. Present while the number of groups differs from spec.shards.count, or slots migrate.
                  type: object
                  properties:
                    reason:
                      description: ScalingOut, ScalingIn, MovingSlots, or why scaling waits. The condition Progressing says more.
                      type: string
                    slotsLeft:
                      description: Number of slots that still have to migrate.
                      type: integer
                      format: int32
                    summary:
                      description: The reason and the remaining slots in one line, for `kubectl get`.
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
                          State of the group, which is Joining, Joined, Leaving (its slots are migrating away), Abandoned (by a
                          quorum-loss recovery) or Retired (its objects are being deleted).
                        type: string
                      leader:
                        description: Member ID of the leader, or 0 if no leader is known.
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
                              description: ID of the member. A group never reuses an ID.
                              type: integer
                              format: int64
                            address:
                              description: Host and port of the member.
                              type: string
                            state:
                              description: >-
                                The role that the member reports, such as leader or follower. The value is unknown if the server
                                does not answer, and lost if the server no longer has this member's data.
                              type: string
                            lag:
                              description: Number of log entries that the member does not have yet. A lag below 10,000 is shown as 0.
                              type: integer
                              format: int64
                conditions:
                  description: >-
                    Ready is True when every member and proxy works and runs the newest spec; scaling does not change it.
                    Available is True when clients are served. Progressing is True while the operator still has something to do.
                    FaultTolerant is True when clients are served without any one node or zone.
                    Secure is True when servers and clients must use TLS and prove who they are.
                    BackupHealthy is True when backups are recent and the last ones did not fail.
                    RoomToGrow is True when the volumes can still grow; only with spec.shards.storage.maxSize.
                    DatabasesLimited is True when the limits of spec.databases are in force.
                    Balanced is True when the balancer has nothing to move; only while it is on.
                    SourcePaused is True while a cutover pauses the source's writes; only with spec.import.
                    Standby is True while a standby follows its primary and is at most a minute behind.
                    Demoted is True once a demoted cluster has stored its final recovery point.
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
