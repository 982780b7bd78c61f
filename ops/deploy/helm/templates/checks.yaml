{{- /* Rejects values that contradict each other, and upgrades that would orphan data. Renders nothing. */}}
{{- $name := include "fen.name" . }}
{{- $restore := .Values.restore | default dict }}

{{- $locations := dict "archive" .Values.archive "backup" .Values.backup "restore" $restore "restore.archive" ($restore.archive | default dict) }}
{{- range $key, $location := $locations }}
  {{- if and $location.claim $location.url }}{{ fail (printf "%s: set claim or url, not both" $key) }}{{ end }}
  {{- $store := $.Values.objectStorage | default dict }}
  {{- if and $location.url (not (and $store.endpoint $store.secret)) }}
    {{- fail (printf "%s.url needs objectStorage.endpoint and objectStorage.secret" $key) }}
  {{- end }}
{{- end }}
{{- if or .Values.backup.secret (.Values.objectStorage).keySecret }}
  {{- fail "backup.secret, objectStorage.keySecret: add their keys as lines of backup.key to the secret certificates.nodes, and set these values to \"\"" }}
{{- end }}
{{- if and .Values.backup.enabled (not (or .Values.backup.claim .Values.backup.url)) }}
  {{- fail "backup.enabled needs backup.claim or backup.url" }}
{{- end }}

{{- $isRestored := include "fen.sourceBackups" . }}
{{- $targets := len (compact (list $restore.until (or $restore.name $restore.standby))) }}
{{- if and $isRestored (ne $targets 1) }}
  {{- fail "restore: set either until, or at least one of name and standby, so that all pods restore the same state" }}
{{- else if and (not $isRestored) (gt $targets 0) }}
  {{- fail "restore: name, until and standby need restore.claim or restore.url" }}
{{- else if and (or $restore.until $restore.standby) (not (include "fen.sourceArchive" .)) }}
  {{- fail "restore: until and standby need restore.archive.claim or restore.archive.url" }}
{{- end }}

{{- $ids := list }}
{{- range .Values.nodes }}{{ $ids = append $ids (int64 .) }}{{ end }}
{{- $retired := list }}
{{- range .Values.retired }}
  {{- $retired = append $retired (int64 .) }}
  {{- if has (int64 .) $ids }}{{ fail (printf "nodes: node %d is retired, and its id cannot be used again" (int64 .)) }}{{ end }}
{{- end }}

{{- /* The ConfigMap records which node each volume belongs to. Like the volumes, it outlives `helm uninstall`. */}}
{{- $installed := (lookup "v1" "ConfigMap" .Release.Namespace $name).data | default dict }}
{{- $hasVolumes := false }}
{{- range $file, $_ := $installed }}
  {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s" (trimSuffix ".toml" $file)) }}{{ $hasVolumes = true }}{{ end }}
{{- end }}
{{- range $file, $config := $installed }}
{{- if and $hasVolumes (regexMatch `-\d+\.toml$` $file) }}
  {{- $pod := trimSuffix ".toml" $file }}
  {{- $ordinal := splitList "-" $pod | last | atoi }}
  {{- $cluster := regexFind `(?m)^cluster = "\w+` $config | trimPrefix `cluster = "` }}
  {{- $node := regexFind `(?m)^node = \d+` $config | trimPrefix "node = " | int64 }}
  {{- if ne $cluster $.Values.cluster }}
    {{- fail (printf "cluster: the volumes data-%s-* belong to cluster %s; keep that id, or install under another release name" $name $cluster) }}
  {{- end }}
  {{- $isKept := false }}
  {{- if lt $ordinal (len $ids) }}{{ $isKept = eq $node (index $ids $ordinal) }}{{ end }}
  {{- if not $isKept }}
    {{- if not (has $node $retired) }}
      {{- fail (printf "nodes: pod %s holds the data of node %d; keep its position, or list it in `retired` once it is removed or lost" $pod $node) }}
    {{- end }}
    {{- range ((lookup "v1" "Pod" $.Release.Namespace $pod).status).conditions }}
      {{- if and (eq .type "Ready") (eq .status "True") }}
        {{- fail (printf "retired: node %d is still serving in pod %s; remove it first with change.remove" $node $pod) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if and $isRestored (or (not $isKept) (not (hasKey $installed (printf "%s-%d.toml" $name (sub (len $ids) 1))))) }}
    {{- fail "nodes: clear `restore` first; otherwise a new node would start from the backup instead of joining" }}
  {{- end }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $claim := (first .spec.volumeClaimTemplates).spec }}
  {{- if ne ($claim.storageClassName | default "") $.Values.storage.class }}
    {{- fail "storage.class cannot change: the existing volumes would keep their class" }}
  {{- end }}
{{- end }}
