{{- if .Values.monitoring.enabled }}
{{- $name := include "fen.name" . }}
{{- $secret := .Values.certificates.operator }}
# Scrapes all pods of the release, so new nodes are monitored automatically.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge (include "fen.labels" . | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "fen.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: client
      scheme: https
      path: /metrics
      tlsConfig:
        serverName: nodes.fen
        ca: { secret: { name: {{ $secret }}, key: authority.pem } }
        cert: { secret: { name: {{ $secret }}, key: client.pem } }
        keySecret: { name: {{ $secret }}, key: client.key }
      relabelings:
        # The job name that the alert rules use.
        - { action: replace, targetLabel: job, replacement: fen }
        - { action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- merge (include "fen.labels" . | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  {{- .Files.Get "rules.yml" | nindent 2 }}
{{- end }}
