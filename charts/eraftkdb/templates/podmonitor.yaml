{{- if and .Values.podMonitor.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PodMonitor") }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "cluster.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (deepCopy .Values.podMonitor.labels) (include "cluster.labels" . | fromYaml) | toYaml | nindent 4 }}
  {{- with .Values.commonAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: eraftkdb
      app.kubernetes.io/instance: {{ include "cluster.name" . | quote }}
  podTargetLabels: [app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/component, kdb.eraft.io/group]
  podMetricsEndpoints:
    - port: admin
      interval: {{ .Values.podMonitor.interval }}
{{- end }}
