# Made from charts/eraftkdb-operator by `make manifests`.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kdb-operator
  namespace: "kdb-system"
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kdb-operator
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
rules:
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get]
  # To find lost nodes, the volumes that are local to them, and zones.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get]
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [kdb.eraft.io]
    resources: [kdbusers]
    verbs: [list, watch]
  - apiGroups: [kdb.eraft.io]
    resources: [kdbbackups]
    verbs: [list, watch, patch]
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters/status, kdbusers/status, kdbbackups/status]
    verbs: [patch]
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters/finalizers]
    verbs: [update]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: &objects [get, list, watch, create, patch, delete]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: *objects
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: *objects
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: *objects
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: *objects
  - apiGroups: [""]
    resources: [services, configmaps, secrets]
    verbs: *objects
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, create]
---
# These add to the built-in roles: view may look at clusters, users and backups, edit and admin may change them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kdb-operator-view
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters, kdbclusters/status, kdbclusters/scale, kdbusers, kdbusers/status, kdbbackups, kdbbackups/status]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kdb-operator-edit
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters, kdbclusters/scale, kdbusers, kdbbackups]
    verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kdb-operator
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kdb-operator
subjects:
  - kind: ServiceAccount
    name: kdb-operator
    namespace: "kdb-system"
---
# The Lease by which one of several operator pods is elected.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kdb-operator-lease
  namespace: "kdb-system"
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kdb-operator-lease
  namespace: "kdb-system"
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kdb-operator-lease
subjects:
  - kind: ServiceAccount
    name: kdb-operator
    namespace: "kdb-system"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kdb-operator
  namespace: "kdb-system"
  labels:
    app.kubernetes.io/name: kdb-operator
    app.kubernetes.io/instance: "kdb-operator"
    app.kubernetes.io/version: "0.11.0"
    app.kubernetes.io/part-of: eraftkdb
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kdb-operator
      app.kubernetes.io/instance: "kdb-operator"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kdb-operator
        app.kubernetes.io/instance: "kdb-operator"
    spec:
      serviceAccountName: kdb-operator
      automountServiceAccountToken: true
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: "eraftkdb/eraftkdb:0.11.0"
          imagePullPolicy: IfNotPresent
          command: [kdb-operator]
          args:
            - --admin-listen=:9080
            - --log-level=info
            - --log-format=text
          ports:
            - {name: admin, containerPort: 9080}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 100m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      # The operator repairs the loss of a node, so it must leave a lost node sooner than the default five minutes.
      tolerations:
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 15}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 15}
