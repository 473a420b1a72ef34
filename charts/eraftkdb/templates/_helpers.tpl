{{- define "cluster.name" -}}
{{ .Values.name | default .Release.Name }}
{{- end }}

{{- define "cluster.labels" -}}
app.kubernetes.io/name: eraftkdb
app.kubernetes.io/instance: {{ include "cluster.name" . | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- with omit (.Values.commonLabels | default dict) "helm.sh/chart" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Amounts as text: the API takes "0.5", but not 0.5. */}}
{{- define "cluster.resources" -}}
{{- $resources := deepCopy . }}
{{- range $amounts := values $resources }}
{{- range $name, $amount := $amounts }}
{{- $_ := set $amounts $name ($amount | toJson | trimAll "\"") }}
{{- end }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* Removes empty maps and lists, which server-side apply cannot take back. In a pod's spec, an empty map has a meaning. */}}
{{- define "cluster.prune" -}}
{{- $map := . }}
{{- range $key, $value := $map }}
{{- if and (kindIs "map" $value) (ne $key "spec") }}
{{- include "cluster.prune" $value }}
{{- end }}
{{- if and (or (kindIs "map" $value) (kindIs "slice" $value)) (empty $value) }}
{{- $_ := unset $map $key }}
{{- end }}
{{- end }}
{{- end }}
