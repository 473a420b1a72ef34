{{- $name := include "cluster.name" . }}
{{- range $role := list "meta" "kv" "proxy" "admin" "backup" "clients" }}
{{- $issuer := get ($.Values.certManager | default dict) (eq $role "clients" | ternary "clientsIssuer" "clusterIssuer") }}
{{- if $issuer }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-tls-{{ $role }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "cluster.labels" $ | nindent 4 }}
  {{- with $.Values.commonAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  secretName: {{ $name }}-tls-{{ $role }}
  issuerRef: {{- toYaml $issuer | nindent 4 }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  # The alert for expiry fires at most 30 days ahead. cert-manager renews a shorter certificate with a third of its life left.
  renewBefore: 1080h
  {{- if eq $role "clients" }}
  {{- $service := printf "%s-proxy.%s" $name $.Release.Namespace }}
  {{- $hosts := ($.Values.tls).hosts | default list }}
  {{- if and $.Values.certManager.onlyHosts (not $hosts) }}
  {{- fail "certManager.onlyHosts needs a name in tls.hosts" }}
  {{- end }}
  {{- /* Unset is not false: the issuer may be public, and would stop renewing if it got the Service's names. */}}
  {{- if or (not $hosts) (eq (toString $.Values.certManager.onlyHosts) "false") }}
  {{- $hosts = concat (list (printf "%s.svc" $service) (printf "%s.svc.cluster.local" $service) $service (printf "%s-proxy" $name)) $hosts | uniq }}
  {{- end }}
  {{- $fields := dict }}
  {{- range $hosts }}
  {{- $field := regexMatch "^[0-9.]+$|:" . | ternary "ipAddresses" "dnsNames" }}
  {{- $_ := set $fields $field (append (get $fields $field | default list) .) }}
  {{- end }}
  {{- toYaml $fields | nindent 2 }}
  usages: [digital signature, server auth]
  {{- else }}
  commonName: {{ $name }}-{{ $role }}
  uris: ["kdb://{{ $name }}.{{ $.Release.Namespace }}/{{ $role }}"]
  usages: [digital signature, server auth, client auth]
  {{- end }}
{{- end }}
{{- end }}
