{{- $service := .Values.coordinator.service }}
apiVersion: v1
kind: Service
metadata:
  {{- include "gossipgrad.metadata" (list . "coordinator" (include "gossipgrad.coordinator.name" .) (dict) $service.annotations) | nindent 2 }}
spec:
  type: {{ $service.type }}
  # There is no other coordinator, and one that cannot write to its store is not ready, but still serves workers and those who read.
  publishNotReadyAddresses: true
  selector:
    {{- include "gossipgrad.selectorLabels" (list . "coordinator") | nindent 4 }}
  ports:
    - {name: grpc, port: {{ .Values.coordinator.ports.grpc }}, targetPort: grpc}
    {{- /* Plain text without authentication stays in the cluster. */}}
    {{- if eq $service.type "ClusterIP" }}
    - {name: http, port: {{ .Values.coordinator.ports.http }}, targetPort: http}
    {{- end }}
