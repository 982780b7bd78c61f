{{- if and .Values.backup.enabled .Values.backup.test.schedule }}
{{- if semverCompare "<1.29.0-0" .Capabilities.KubeVersion.Version }}
{{- fail "backup.test.schedule needs Kubernetes 1.29 or later, for a sidecar container" }}
{{- end }}
{{- $name := printf "%s-backup-test" (include "fen.name" .) }}
{{- $config := "/etc/fen/test/node.toml" }}
# A single node that is unreachable from outside its pod. A restored cluster needs a new cluster id.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
data:
  node.toml: |
    cluster = "{{ sha256sum .Values.cluster | trunc 32 }}"
    node = 1
    data = "/var/lib/fen/data"
    peer_address = "127.0.0.1:7101"
    client_address = "127.0.0.1:7001"
    watch_address = "127.0.0.1:7201"
    [security]
    authority = "/var/lib/fen/authority.pem"
    certificate = "/var/lib/fen/node.pem"
    key = "/var/lib/fen/node.key"
---
# Restores the latest backup and verifies the ledger, like package/backup. The image has no shell, so each step is a container.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.test.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 43200
      # The restored data is deleted with the pod.
      ttlSecondsAfterFinished: 86400
      template:
        spec:
          {{- include "fen.pod" . | nindent 10 }}
          restartPolicy: Never
          initContainers:
            # Grants are restored with the ledger, so the job needs a certificate with an auditor's name, issued by a temporary CA.
            - name: authority
              {{- include "fen.container" . | nindent 14 }}
              args: [fen, cluster, issue, --authority, /var/lib/fen/authority, {{ $config }}]
              volumeMounts: &mounts
                - { name: data, mountPath: /var/lib/fen }
                - { name: temporary, mountPath: /tmp }
                {{- include "fen.backupKeyMount" . | nindent 16 }}
                - { name: configuration, mountPath: /etc/fen/test }
                {{- if .Values.backup.claim }}
                - { name: backups, mountPath: /backup, readOnly: true }
                {{- end }}
            - name: auditor
              {{- include "fen.container" . | nindent 14 }}
              args: [fen, access, issue, {{ .Values.backup.test.auditor | default (ternary "service/operator" "service/backup" (empty .Values.certificates.backup)) | quote }}, --authority, /var/lib/fen/authority, --out, /var/lib/fen/client]
              volumeMounts: *mounts
            - name: restore
              {{- include "fen.container" . | nindent 14 }}
              args: {{ list "fen" "cluster" "restore" (include "fen.backups" .) $config "--key" "/etc/fen/backup-key/backup.key" | toJson }}
              {{- include "fen.objectStorage" . | nindent 14 }}
              volumeMounts: *mounts
            - name: node
              {{- include "fen.container" . | nindent 14 }}
              restartPolicy: Always
              args: [fen, start, --config, {{ $config }}, --log-json]
              startupProbe:
                exec: { command: [fen, cluster, ready, --config, {{ $config }}] }
                periodSeconds: 5
                timeoutSeconds: 10
                failureThreshold: 360
              resources: {{- toYaml .Values.resources | nindent 16 }}
              volumeMounts: *mounts
          containers:
            - name: verify
              {{- include "fen.container" . | nindent 14 }}
              args: [fen, verify, --endpoint, "127.0.0.1:7001", --certificates, /var/lib/fen/client]
              volumeMounts: *mounts
          volumes:
            - name: data
              ephemeral:
                volumeClaimTemplate:
                  spec:
                    accessModes: [ReadWriteOnce]
                    {{- with .Values.storage.class }}
                    storageClassName: {{ . }}
                    {{- end }}
                    resources: { requests: { storage: {{ .Values.backup.test.size | default .Values.storage.size }} } }
            - { name: temporary, emptyDir: {} }
            {{- include "fen.backupKeyVolume" . | nindent 12 }}
            - { name: configuration, configMap: { name: {{ $name }} } }
            {{- with .Values.backup.claim }}
            - { name: backups, persistentVolumeClaim: { claimName: {{ . }} } }
            {{- end }}
{{- end }}
