{{- $name := include "fen.name" . }}
# One configuration per pod, keyed by pod name.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
  # checks.yaml compares a later installation with it, to protect the retained volumes.
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- range $place, $node := .Values.nodes }}
  {{- $host := printf "%s-%d.%s-nodes.%s.svc" $name $place $name $.Release.Namespace }}
  {{- $hosts := prepend $.Values.hosts (printf "%s.%s.svc" $name $.Release.Namespace) }}
  {{- $sections := dict
    "" (list
      (printf `cluster = "%s"` $.Values.cluster)
      (printf `node = %d` (int64 $node))
      `data = "/var/lib/fen"`
      `peer_address = "0.0.0.0:7101"`
      `client_address = "0.0.0.0:7001"`
      `watch_address = "127.0.0.1:7201"`)
    "advertise" (list
      (printf `peer = "%s:7101"` $host)
      (printf `client = "%s:7001"` $host))
    "security" (list
      `authority = "/etc/fen/certificates/authority.pem"`
      `certificate = "/etc/fen/certificates/node.pem"`
      `key = "/etc/fen/certificates/node.key"`
      `backup_key = "/etc/fen/backup-key/backup.key"`)
    "clients" (list (printf `hosts = %s` (toJson $hosts))) }}
  {{- if or $.Values.archive.claim $.Values.archive.url }}
  {{- $_ := set $sections "archive" (list (printf `directory = %q` ($.Values.archive.url | default "/mnt/archive/fen")) (printf `every_seconds = %d` (int64 $.Values.archive.everySeconds))) }}
  {{- end }}
  {{- if $.Values.backup.enabled }}
  {{- $_ := set $sections "backup" (list (printf `directory = %q` ($.Values.backup.url | default "/backup/fen"))) }}
  {{- end }}
  {{ $name }}-{{ $place }}.toml: |
    {{- include "fen.toml" (dict "sections" $sections "config" $.Values.config) | trim | nindent 4 }}
  {{- end }}
  {{- with (.Values.restore).standby }}
  standby.toml: |
    site = {{ . | quote }}
    backup = {{ include "fen.sourceBackups" $ | quote }}
    archive = {{ include "fen.sourceArchive" $ | quote }}
    nodes = [{{ range $place, $_ := $.Values.nodes }}"{{ $name }}-{{ $place }}.toml", {{ end }}]
  {{- end }}
{{- if (.Values.objectStorage).secret }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-object-storage
  labels: {{- include "fen.labels" . | nindent 4 }}
data:
  AWS_ENDPOINT_URL: {{ .Values.objectStorage.endpoint | quote }}
{{- end }}
{{- with (.Values.documents).config }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-documents
  labels: {{- include "fen.labels" $ | nindent 4 }}
data:
  paper.toml: {{ . | toJson }}
{{- end }}
