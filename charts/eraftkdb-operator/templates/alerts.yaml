{{- if and .Values.alerts.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule") }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: kdb-alerts
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- with .Values.alerts.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $runbook := printf "runbook_url: %s#" (.Values.alerts.runbookUrl | default "docs/alerts.md") }}
  {{- .Files.Get "files/alerts.yaml" | replace "runbook_url: docs/alerts.md#" $runbook | nindent 2 }}
{{- end }}
