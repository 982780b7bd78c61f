{{/* Names and addresses that several templates use. */}}

{{- define "fen.name" -}}
{{ .Release.Name | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "fen.selector" -}}
app.kubernetes.io/name: fen
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "fen.labels" -}}
{{ include "fen.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "fen.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* The pods' client addresses, separated by commas. */}}
{{- define "fen.endpoints" -}}
{{- $name := include "fen.name" . -}}
{{- $addresses := list -}}
{{- range $place, $_ := .Values.nodes -}}
{{- $addresses = append $addresses (printf "%s-%d.%s-nodes.%s.svc:7001" $name $place $name $.Release.Namespace) -}}
{{- end -}}
{{ join "," $addresses }}
{{- end }}

{{/* Security restrictions for every container in the chart. */}}
{{- define "fen.container" -}}
image: {{ include "fen.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The credentials for s3:// URLs. `helm upgrade --reuse-values` from an earlier chart leaves newer values unset, hence the
parentheses here and elsewhere. */}}
{{- define "fen.objectStorage" -}}
{{- with (.Values.objectStorage).secret -}}
envFrom:
  - configMapRef: { name: {{ include "fen.name" $ }}-object-storage }
  - secretRef: { name: {{ . }} }
{{- end }}
{{- end }}

{{/* The volume with the backup key alone, and its mount. A node needs the key only to archive and back up, and says so if it is missing. */}}
{{- define "fen.backupKeyVolume" -}}
- name: backup-key
  secret: { secretName: {{ .Values.certificates.nodes }}, defaultMode: 0440, optional: true, items: [{ key: backup.key, path: backup.key }] }
{{- end }}

{{- define "fen.backupKeyMount" -}}
- { name: backup-key, mountPath: /etc/fen/backup-key, readOnly: true }
{{- end }}

{{/* The location of the backups that the cluster starts from; empty if it starts empty. */}}
{{- define "fen.sourceBackups" -}}
{{- if (.Values.restore).claim }}/mnt/source-backup/fen{{ else }}{{ (.Values.restore).url | default "" }}{{ end -}}
{{- end }}

{{/* The location of the log archive that continues those backups, if any. */}}
{{- define "fen.sourceArchive" -}}
{{- $archive := (.Values.restore).archive | default dict -}}
{{- if $archive.claim }}/mnt/source-archive/fen{{ else }}{{ $archive.url | default "" }}{{ end -}}
{{- end }}

{{/* The user that the image runs as owns its volumes. */}}
{{- define "fen.pod" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
automountServiceAccountToken: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A node's configuration: the chart's `sections`, each a list of lines, merged with the sections of the value `config`.
TOML allows a section only once. The lines before the first section have the name "". */}}
{{- define "fen.toml" -}}
{{- $sections := deepCopy .sections }}
{{- $section := "" }}
{{- range $line := splitList "\n" .config }}
  {{- if regexMatch `^\s*\[[\w.\s]+\]\s*(#.*)?$` $line }}
    {{- $section = regexFind `[\w.\s]+\]` $line | trimSuffix "]" | nospace }}
  {{- else if trim $line }}
    {{- $key := regexFind `^\s*\w+\s*=` $line | trimSuffix "=" | trim }}
    {{- range get $.sections $section | default list }}
      {{- if hasPrefix (printf "%s =" $key) . }}
        {{- fail (printf "config: the chart sets %s itself; use the corresponding value in values.yaml" (printf "%s.%s" $section $key | trimPrefix ".")) }}
      {{- end }}
    {{- end }}
    {{- $_ := set $sections $section (append (get $sections $section | default list) $line) }}
  {{- end }}
{{- end }}
{{- range $name, $lines := $sections }}
{{- if $name }}
[{{ $name }}]
{{- end }}
{{ join "\n" $lines }}
{{- end }}
{{- end }}

{{/* A pod that sends one command to the cluster. Takes a dictionary: the chart's `context`; `arguments`; the `secret` with the caller's
certificate, and its `items` if only some are needed; extra `mounts`; `usesObjectStorage`; and a `restartPolicy` (default OnFailure). */}}
{{- define "fen.order" -}}
{{- include "fen.pod" .context }}
restartPolicy: {{ .restartPolicy | default "OnFailure" }}
containers:
  - name: fen
    {{- include "fen.container" .context | nindent 4 }}
    args: {{ .arguments | toJson }}
    {{- if .usesObjectStorage }}
    {{- include "fen.objectStorage" .context | nindent 4 }}
    {{- end }}
    volumeMounts:
      - { name: nodes, mountPath: /etc/fen/nodes }
      - { name: certificates, mountPath: /etc/fen/certificates, readOnly: true }
      {{- range $name, $path := .mounts }}
      - { name: {{ $name }}, mountPath: {{ $path }} }
      {{- end }}
volumes:
  - { name: nodes, configMap: { name: {{ include "fen.name" .context }} } }
  - name: certificates
    secret:
      secretName: {{ .secret }}
      defaultMode: 0440
      {{- with .items }}
      items: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
