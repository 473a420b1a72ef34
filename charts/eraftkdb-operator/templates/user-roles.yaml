{{- if .Values.userRoles }}
# These add to the built-in roles: view may look at clusters, users and backups, edit and admin may change them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.clusterName" . }}-view
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters, kdbclusters/status, kdbclusters/scale, kdbusers, kdbusers/status, kdbbackups, kdbbackups/status]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.clusterName" . }}-edit
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kdb.eraft.io]
    resources: [kdbclusters, kdbclusters/scale, kdbusers, kdbbackups]
    verbs: [create, update, patch, delete, deletecollection]
{{- end }}
