{{- if and (ne (toString (.Values.updates).guard) "false") (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "fen.name" . }}
{{- $policy := printf "%s.%s.quorum.fen" $name .Release.Namespace }}
# With `podManagementPolicy: Parallel`, a rolling update deletes a pod even while one with a lower ordinal is down, and it
# ignores the disruption budget. `OrderedReady` is no alternative: the first pod never becomes ready without a quorum.
# This policy rejects such a deletion, and the StatefulSet controller retries it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind: { apiVersion: apps/v1, kind: StatefulSet }
  matchConstraints:
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods] }
  matchConditions:
    - name: statefulset-controller
      expression: >-
        request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
  variables:
    - name: running
      expression: oldObject.status.?containerStatuses.orValue([]).exists(container, has(container.state.running))
    - name: ready
      expression: oldObject.status.?conditions.orValue([]).exists(condition, condition.type == 'Ready' && condition.status == 'True')
  validations:
    - expression: >-
        !variables.running || params.status.?availableReplicas.orValue(0) - (variables.ready ? 1 : 0) >= params.spec.replicas - 1
      message: another Fen node is not available, so stopping this one could cost a shard its quorum
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{- include "fen.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
  paramRef: { name: {{ $name }}, namespace: {{ .Release.Namespace }}, parameterNotFoundAction: Allow }
  matchResources:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ .Release.Namespace | quote }} }
    objectSelector:
      matchLabels: {{- include "fen.selector" . | nindent 8 }}
{{- end }}
