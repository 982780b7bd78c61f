{{- $name := include "fen.name" . }}
{{- $restore := .Values.restore | default dict }}
{{- $documents := .Values.documents | default dict }}
{{- $backupClaim := and .Values.backup.enabled .Values.backup.claim }}
{{- $sourceBackups := include "fen.sourceBackups" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ len .Values.nodes }}
  # No pod is ready until the cluster is initialised, which requires all pods to be running.
  podManagementPolicy: Parallel
  # Update one pod at a time. A pod is ready once its replicas have caught up; update-guard.yaml waits for the other pods.
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: 15
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: {{- include "fen.selector" . | nindent 6 }}
  # The template must not depend on `nodes`: changing it starts a rolling update, which would stop a healthy pod while
  # the one to be replaced is down. With `restore` it does, so checks.yaml then rejects a change of `nodes`.
  template:
    metadata:
      labels: {{- include "fen.labels" . | nindent 8 }}
    spec:
      {{- include "fen.pod" . | nindent 6 }}
      # The node transfers leadership before it stops.
      terminationGracePeriodSeconds: 60
      {{- with .Values.topologyKey }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ . }}
              labelSelector:
                matchLabels: {{- include "fen.selector" $ | nindent 18 }}
      {{- end }}
      {{- if (.Values.zones).enabled }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "fen.selector" . | nindent 14 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if $sourceBackups }}
      {{- $arguments := list "follow" "/etc/fen/nodes/standby.toml" }}
      {{- if not $restore.standby }}
        {{- $arguments = list "restore" $sourceBackups }}
        {{- range $place, $_ := .Values.nodes }}{{ $arguments = append $arguments (printf "/etc/fen/nodes/%s-%d.toml" $name $place) }}{{ end }}
        {{- $target := ternary (list "--backup" $restore.name) (list "--until" $restore.until) (empty $restore.until) }}
        {{- with include "fen.sourceArchive" . }}{{ $target = concat $target (list "--archive" .) }}{{ end }}
        {{- $arguments = concat $arguments $target }}
      {{- else if $restore.name }}
        {{- $arguments = concat $arguments (list "--backup" $restore.name) }}
      {{- end }}
      {{- if $restore.secret }}{{ $arguments = concat $arguments (list "--key" "/etc/fen/source-key/backup.key") }}{{ end }}
      # Does nothing once the volume has data.
      initContainers:
        - name: seed
          {{- include "fen.container" . | nindent 10 }}
          args: {{ concat (list "fen" "cluster" "seed" "--config" "/etc/fen/nodes/$(POD).toml") $arguments | toJson }}
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          {{- include "fen.objectStorage" . | nindent 10 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/fen }
            - { name: temporary, mountPath: /tmp }
            {{- include "fen.backupKeyMount" . | nindent 12 }}
            - { name: configuration, mountPath: /etc/fen/nodes }
            {{- if $restore.claim }}
            - { name: source-backup, mountPath: /mnt/source-backup, readOnly: true }
            {{- end }}
            {{- if ($restore.archive).claim }}
            - { name: source-archive, mountPath: /mnt/source-archive }
            {{- end }}
            {{- if $restore.secret }}
            - { name: source-key, mountPath: /etc/fen/source-key, readOnly: true }
            {{- end }}
      {{- end }}
      containers:
        - name: fen
          {{- include "fen.container" . | nindent 10 }}
          args: [fen, start, --config, /etc/fen/node.toml, --log-json{{ if (.Values.zones).enabled }}, "--zone=$(ZONE)"{{ end }}]
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            {{- if (.Values.zones).enabled }}
            # The API server copies this label from the machine when it binds the pod. Without it, the node does not start.
            - name: ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- end }}
            {{- if or .Values.archive.claim $backupClaim }}
            # The node creates its directories on the volumes. The kubelet would create a missing subPath as root.
            - { name: FEN_CREATE_ARCHIVE, value: "1" }
            {{- end }}
            {{- if $documents.config }}
            - { name: FEN_PAPER_CONFIG, value: /etc/fen/documents/paper.toml }
            {{- end }}
          {{- include "fen.objectStorage" . | nindent 10 }}
          ports:
            - { name: client, containerPort: 7001 }
            - { name: peer, containerPort: 7101 }
          # A large ledger takes time to open.
          startupProbe:
            exec: { command: [fen, cluster, ready, --live, --config, /etc/fen/node.toml] }
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 360
          livenessProbe:
            exec: { command: [fen, cluster, ready, --live, --config, /etc/fen/node.toml] }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            exec: { command: [fen, cluster, ready, --config, /etc/fen/node.toml] }
            periodSeconds: 5
            timeoutSeconds: 10
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/fen }
            - { name: temporary, mountPath: /tmp }
            {{- include "fen.backupKeyMount" . | nindent 12 }}
            - { name: configuration, mountPath: /etc/fen/node.toml, subPathExpr: $(POD).toml }
            # Each pod sees only its own node's key, regardless of what else the secret contains.
            - { name: certificates, mountPath: /etc/fen/certificates/authority.pem, subPath: authority.pem, readOnly: true }
            - { name: certificates, mountPath: /etc/fen/certificates/node.pem, subPathExpr: $(POD).pem, readOnly: true }
            - { name: certificates, mountPath: /etc/fen/certificates/node.key, subPathExpr: $(POD).key, readOnly: true }
            {{- if .Values.archive.claim }}
            - { name: archive, mountPath: /mnt/archive }
            {{- end }}
            {{- if $backupClaim }}
            - { name: backups, mountPath: /backup }
            {{- end }}
            {{- if $documents.config }}
            - { name: documents, mountPath: /etc/fen/documents }
            {{- end }}
            {{- if $documents.fontsClaim }}
            - { name: fonts, mountPath: /usr/share/fen/fonts, readOnly: true }
            {{- end }}
            {{- if ($restore.archive).claim }}
            # Writable, because a standby reports its progress and fences the other site through it.
            - { name: source-archive, mountPath: /mnt/source-archive }
            {{- end }}
      volumes:
        - { name: temporary, emptyDir: {} }
        {{- include "fen.backupKeyVolume" . | nindent 8 }}
        - { name: configuration, configMap: { name: {{ $name }} } }
        - { name: certificates, secret: { secretName: {{ .Values.certificates.nodes }}, defaultMode: 0440 } }
        {{- if .Values.archive.claim }}
        - { name: archive, persistentVolumeClaim: { claimName: {{ .Values.archive.claim }} } }
        {{- end }}
        {{- with $backupClaim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
        {{- if $documents.config }}
        - { name: documents, configMap: { name: {{ $name }}-documents } }
        {{- end }}
        {{- with $documents.fontsClaim }}
        - { name: fonts, persistentVolumeClaim: { claimName: {{ . }}, readOnly: true } }
        {{- end }}
        {{- with $restore.claim }}
        - { name: source-backup, persistentVolumeClaim: { claimName: {{ . }}, readOnly: true } }
        {{- end }}
        {{- with ($restore.archive).claim }}
        - { name: source-archive, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
        {{- with $restore.secret }}
        - { name: source-key, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage.size }} } }
---
# Drain one machine at a time: a shard is available only while it has a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "fen.selector" . | nindent 6 }}
