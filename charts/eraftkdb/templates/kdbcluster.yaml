{{- $spec := deepCopy (omit .Values "certManager" "enabled" "global" "name" "podMonitor") }}
{{- if not $spec.image }}
{{- $_ := set $spec "image" (printf "eraftkdb/eraftkdb:%s" .Chart.AppVersion) }}
{{- end }}
{{- range $part := list $spec.meta $spec.shards $spec.proxy }}
{{- $_ := set $part "resources" (include "cluster.resources" $part.resources | fromYaml) }}
{{- end }}
{{- range $part := list $spec.backup $spec.restore $spec.standby $spec.import }}
{{- if ($part).resources }}
{{- $_ := set $part "resources" (include "cluster.resources" $part.resources | fromYaml) }}
{{- end }}
{{- end }}
{{- /* The API takes a setting as text or as an integer. */}}
{{- range $settings := values ($spec.config | default dict) }}
{{- range $key, $value := $settings }}
{{- if kindIs "bool" $value }}
{{- $_ := set $settings $key (toString $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not ($spec.import).from }}
{{- $_ := unset $spec "import" }}
{{- end }}
{{- if not (or ($spec.standby).store ($spec.standby).promote) }}
{{- $_ := unset $spec "standby" }}
{{- end }}
{{- $name := include "cluster.name" . }}
{{- /* Helm would adopt the object, which then disappears from a release that counts as deployed. */}}
{{- if .Capabilities.APIVersions.Has "kdb.eraft.io/v1alpha1" }}
{{- if ((lookup "kdb.eraft.io/v1alpha1" "KDBCluster" .Release.Namespace $name).metadata).deletionTimestamp }}
{{- fail (printf "the KDBCluster %s is still being deleted: run `kubectl -n %s wait --for=delete kdb/%s --timeout=10m`, and try again" $name .Release.Namespace $name) }}
{{- end }}
{{- end }}
{{- if (.Values.certManager).clusterIssuer }}
{{- range $role := list "meta" "kv" "proxy" "admin" "backup" }}
{{- $_ := merge $spec (dict "tls" (dict "clusterSecrets" (dict $role (printf "%s-tls-%s" $name $role)))) }}
{{- end }}
{{- end }}
{{- if (.Values.certManager).clientsIssuer }}
{{- $_ := merge $spec (dict "tls" (dict "clientsSecretName" (printf "%s-tls-clients" $name))) }}
{{- /* Cluster clients check the announced name against the certificate. The first name wins, after the user's own setting. */}}
{{- if and .Values.certManager.onlyHosts (eq (get (($spec.config).proxy | default dict) "redis-mode") "cluster") }}
{{- range ($spec.tls).hosts }}
{{- if not (hasPrefix "*" .) }}
{{- $_ := merge $spec.config.proxy (dict "cluster-announce" (printf (contains ":" . | ternary "[%s]:6379" "%s:6379") .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- include "cluster.prune" $spec }}
apiVersion: kdb.eraft.io/v1alpha1
kind: KDBCluster
metadata:
  name: {{ include "cluster.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cluster.labels" . | nindent 4 }}
  {{- with .Values.commonAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec: {{- toYaml $spec | nindent 2 }}
