{{- $name := include "fen.name" . }}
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
  # Update one pod at a time, after the previous one is ready and has had time to catch up.
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: 15
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels: {{- include "fen.selector" . | nindent 6 }}
  # The template must not depend on `nodes`: changing it starts a rolling update, which would stop a healthy pod while
  # the one to be replaced is down.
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
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: fen
          {{- include "fen.container" . | nindent 10 }}
          args: [fen, start, --config, /etc/fen/node.toml, --log-json]
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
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
            - { name: configuration, mountPath: /etc/fen/node.toml, subPathExpr: $(POD).toml }
            # Each pod sees only its own node's key, regardless of what else the secret contains.
            - { name: certificates, mountPath: /etc/fen/certificates/authority.pem, subPath: authority.pem, readOnly: true }
            - { name: certificates, mountPath: /etc/fen/certificates/node.pem, subPathExpr: $(POD).pem, readOnly: true }
            - { name: certificates, mountPath: /etc/fen/certificates/node.key, subPathExpr: $(POD).key, readOnly: true }
            {{- if .Values.archive.claim }}
            # A node never creates this directory, but the kubelet creates a missing subPath.
            - { name: archive, mountPath: /mnt/archive/fen, subPath: fen }
            {{- end }}
      volumes:
        - { name: temporary, emptyDir: {} }
        - { name: configuration, configMap: { name: {{ $name }} } }
        - { name: certificates, secret: { secretName: {{ .Values.certificates.nodes }}, defaultMode: 0440 } }
        {{- if .Values.archive.claim }}
        - { name: archive, persistentVolumeClaim: { claimName: {{ .Values.archive.claim }} } }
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
