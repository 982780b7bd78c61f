{{- if (.Values.relay).enabled }}
{{- $relay := .Values.relay }}
{{- $name := printf "%s-relay" (include "fen.name" .) }}
{{- /* Another name than the nodes', so that their services, disruption budget and network policy do not select the relay. */}}
{{- $selector := dict "app.kubernetes.io/name" "fen-relay" "app.kubernetes.io/instance" .Release.Name }}
{{- $labels := merge (deepCopy $selector) (include "fen.labels" . | fromYaml) }}
{{- if not $relay.config }}{{ fail "relay.enabled needs relay.config, with a [[webhook]] or [kafka] section" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
data:
  relay.toml: |
    cluster = {{ include "fen.endpoints" . | splitList "," | toJson }}
    certificates = "/etc/fen/certificates"
    state = "/var/lib/fen-relay"
    watch_address = "0.0.0.0:7480"
    {{- $relay.config | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- toYaml $selector | nindent 4 }}
  ports:
    - { name: metrics, port: 7480, targetPort: metrics }
---
# One replica: its volume holds each webhook's position.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  # Lets an upgrade replace a pod that never became ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
      # Restarts the relay when its configuration changes.
      annotations: { checksum/config: {{ print $relay.config .Values.nodes | sha256sum | quote }} }
    spec:
      {{- include "fen.pod" . | nindent 6 }}
      containers:
        - name: relay
          {{- include "fen.container" . | nindent 10 }}
          args: [fen, relay, --config, /etc/fen/relay/relay.toml]
          ports:
            - { name: metrics, containerPort: 7480 }
          readinessProbe:
            httpGet: { path: /metrics, port: metrics }
          resources: {{- toYaml ($relay.resources | default dict) | nindent 12 }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/fen-relay }
            - { name: configuration, mountPath: /etc/fen/relay }
            - { name: certificates, mountPath: /etc/fen/certificates, readOnly: true }
            {{- if $relay.secret }}
            - { name: secrets, mountPath: /etc/fen/secrets, readOnly: true }
            {{- end }}
      volumes:
        - { name: configuration, configMap: { name: {{ $name }} } }
        - { name: certificates, secret: { secretName: {{ $relay.certificates | default "fen-relay" }}, defaultMode: 0440 } }
        {{- with $relay.secret }}
        - { name: secrets, secret: { secretName: {{ . }}, defaultMode: 0440 } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $relay.size | default "1Gi" }} } }
{{- if .Values.monitoring.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (deepCopy $labels) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - { action: replace, targetLabel: job, replacement: fen-relay }
{{- end }}
{{- end }}
