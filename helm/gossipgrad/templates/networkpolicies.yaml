{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "gossipgrad.metadata" (list . "coordinator" (include "gossipgrad.coordinator.name" .) (dict) (dict)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "gossipgrad.selectorLabels" (list . "coordinator") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: {{ .Values.coordinator.ports.grpc }}}]
      from:
        {{- range compact (list "worker" "test" (and .Values.coordinator.backup.existingClaim "backup")) }}
        - podSelector:
            matchLabels:
              {{- include "gossipgrad.selectorLabels" (list $ .) | nindent 14 }}
        {{- end }}
        {{- with $policy.clients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with $policy.monitoring }}
    - ports: [{port: {{ $.Values.coordinator.ports.http }}}]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
  # It calls nobody: workers and users come to it.
  egress: []
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "gossipgrad.metadata" (list . "worker" (include "gossipgrad.worker.name" .) (dict) (dict)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "gossipgrad.selectorLabels" (list . "worker") | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: {{ .Values.worker.ports.transport }}}]
      from:
        - podSelector:
            matchLabels:
              {{- include "gossipgrad.selectorLabels" (list . "worker") | nindent 14 }}
    {{- with $policy.monitoring }}
    - ports: [{port: {{ $.Values.worker.ports.http }}}]
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
  egress:
    - ports: [{protocol: UDP, port: 53}, {protocol: TCP, port: 53}]
    - ports: [{port: {{ .Values.worker.ports.transport }}}]
      to:
        - podSelector:
            matchLabels:
              {{- include "gossipgrad.selectorLabels" (list . "worker") | nindent 14 }}
    - ports: [{port: {{ .Values.coordinator.ports.grpc }}}]
      to:
        - podSelector:
            matchLabels:
              {{- include "gossipgrad.selectorLabels" (list . "coordinator") | nindent 14 }}
    {{- with $policy.workerEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
