{{- if .Values.crd.create }}
{{ .Files.Get "files/kdbclusters.yaml" }}
---
{{ .Files.Get "files/kdbusers.yaml" }}
---
{{ .Files.Get "files/kdbbackups.yaml" }}
{{- end }}
