{{- $name := include "fen.name" . }}
# For clients: routes to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  selector: {{- include "fen.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 7001, targetPort: client }
---
# For peers, which resolve each other by name, even before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "fen.selector" . | nindent 4 }}
  ports:
    - { name: peer, port: 7101, targetPort: peer }
    - { name: client, port: 7001, targetPort: client }
---
# Only nodes may connect to the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "fen.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: client }]
    - ports: [{ port: peer }]
      from:
        - podSelector:
            matchLabels: {{- include "fen.selector" . | nindent 14 }}
