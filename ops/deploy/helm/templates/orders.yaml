{{- $name := include "fen.name" . }}
{{- $files := list }}
{{- range $place, $_ := .Values.nodes }}
{{- $files = append $files (printf "/etc/fen/nodes/%s-%d.toml" $name $place) }}
{{- end }}
{{- $reach := list "--endpoint" (include "fen.endpoints" .) "--certificates" "/etc/fen/certificates" }}
{{- /* An upgrade deletes the previous revision's job, so it needs its own if that one has not succeeded. */}}
{{- $isUninitialised := .Release.IsInstall }}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- if and (regexMatch (printf `^%s-found(-\d+)?$` (regexQuoteMeta $name)) .metadata.name) (not (.status).succeeded) }}
{{- $isUninitialised = true }}
{{- end }}
{{- end }}
{{- if and $isUninitialised (not (include "fen.sourceBackups" .)) }}
# Initialises the cluster as soon as all nodes respond.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-found{{ if .Release.IsUpgrade }}-{{ .Release.Revision }}{{ end }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  backoffLimit: 100
  template:
    spec:
      {{- $arguments := concat (list "fen" "cluster" "init" "--shards" (toString .Values.shards) "--replicas" (toString .Values.replicas)) $files }}
      {{- $items := list (dict "key" "authority.pem" "path" "authority.pem") }}
      {{- $items = append $items (dict "key" (printf "%s-0.pem" $name) "path" "node.pem") }}
      {{- $items = append $items (dict "key" (printf "%s-0.key" $name) "path" "node.key") }}
      {{- $who := dict "secret" .Values.certificates.nodes "items" $items }}
      {{- include "fen.order" (merge (dict "context" . "arguments" $arguments) $who) | nindent 6 }}
{{- end }}
{{- with .Values.change }}
{{- if or .add .remove }}
{{- $arguments := list }}
{{- if .add }}
{{- $place := -1 }}
{{- range $at, $node := $.Values.nodes }}{{ if eq (int $node) (int $.Values.change.add) }}{{ $place = $at }}{{ end }}{{ end }}
{{- if lt $place 0 }}{{ fail (printf "change.add: node %v is not among nodes" .add) }}{{ end }}
{{- $file := index $files $place }}
{{- $arguments = ternary (list "replace-node" "--lost" (toString .lost) $file) (list "add-node" $file) (ne (int .lost) 0) }}
{{- else }}
{{- $arguments = list "remove-node" "--node" (toString .remove) }}
{{- end }}
---
# The cluster stores the request and executes it on its own. This job monitors the progress.
apiVersion: batch/v1
kind: Job
metadata:
  # Jobs are immutable, so each revision that requests a change gets its own job.
  name: {{ $name }}-{{ first $arguments }}-{{ $.Release.Revision }}
  labels: {{- include "fen.labels" $ | nindent 4 }}
spec:
  backoffLimit: 10
  # Retry only if the cluster is unreachable. Exit code 1 means a rejection, or a proposal awaiting a second operator.
  # A retry after its approval would create another proposal.
  podFailurePolicy:
    rules:
      - { action: FailJob, onExitCodes: { operator: In, values: [1, 2] } }
  template:
    spec:
      {{- $arguments = concat (list "fen" "cluster") $arguments $reach }}
      {{- $order := dict "context" $ "arguments" $arguments "secret" $.Values.certificates.operator "restartPolicy" "Never" }}
      {{- include "fen.order" $order | nindent 6 }}
{{- end }}
{{- end }}
