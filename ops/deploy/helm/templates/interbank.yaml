{{- if (.Values.interbank).enabled }}
{{- $interbank := .Values.interbank }}
{{- $name := printf "%s-interbank" (include "fen.name" .) }}
{{- $secret := $interbank.secret | default "fen-interbank-secrets" }}
{{- /* Another name than the nodes', so that their services, disruption budget and network policy do not select this pod. */}}
{{- $selector := dict "app.kubernetes.io/name" "fen-interbank" "app.kubernetes.io/instance" .Release.Name }}
{{- $labels := merge (deepCopy $selector) (include "fen.labels" . | fromYaml) }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- if not $interbank.config }}{{ fail "interbank.enabled needs interbank.config, with the scheme, position_limit, approve_above, screening, the accounts and the transport" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
data:
  interbank.toml: |
    cluster = {{ include "fen.endpoints" . | splitList "," | toJson }}
    certificates = "/etc/fen/certificates"
    state = "/var/lib/fen-interbank/state"
    key = "/etc/fen/secrets/state.key"
    listen = "0.0.0.0:7490"
    tls = { certificate = "/etc/fen/secrets/tls.crt", key = "/etc/fen/secrets/tls.key", ca = "/etc/fen/secrets/ca.crt", name = {{ $host | quote }} }
    {{- $interbank.config | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector: {{- toYaml $selector | nindent 4 }}
  ports:
    - { name: api, port: 7490, targetPort: api }
    - { name: clearing, port: 7491, targetPort: clearing }
---
# One replica: its volume holds the journal of messages and payments.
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
      # Restarts the service when its configuration changes.
      annotations: { checksum/config: {{ print $interbank.config .Values.nodes | sha256sum | quote }} }
    spec:
      {{- include "fen.pod" . | nindent 6 }}
      containers:
        - name: interbank
          {{- include "fen.container" . | nindent 10 }}
          args: [fen, interbank, --config, /etc/fen/interbank/interbank.toml]
          ports:
            - { name: api, containerPort: 7490 }
            - { name: clearing, containerPort: 7491 }
          readinessProbe:
            httpGet: { path: /ready, port: api, scheme: HTTPS }
            periodSeconds: 2
          resources: {{- toYaml ($interbank.resources | default dict) | nindent 12 }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/fen-interbank }
            - { name: configuration, mountPath: /etc/fen/interbank }
            - { name: certificates, mountPath: /etc/fen/certificates, readOnly: true }
            - { name: secrets, mountPath: /etc/fen/secrets, readOnly: true }
      volumes:
        - { name: configuration, configMap: { name: {{ $name }} } }
        - { name: certificates, secret: { secretName: {{ $interbank.certificates | default "fen-interbank" }}, defaultMode: 0440 } }
        - { name: secrets, secret: { secretName: {{ $secret }}, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $interbank.storageClass | default .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $interbank.size | default "100Gi" }} } }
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
    - port: api
      scheme: https
      tlsConfig:
        serverName: {{ $host }}
        ca: { secret: { name: {{ $secret }}, key: ca.crt } }
      relabelings:
        - { action: replace, targetLabel: job, replacement: fen-interbank }
{{- end }}
{{- end }}
