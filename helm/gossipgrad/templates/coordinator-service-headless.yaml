apiVersion: v1
kind: Service
metadata:
  {{- include "gossipgrad.metadata" (list . "coordinator" (printf "%s-headless" (include "gossipgrad.coordinator.name" .)) (dict) (dict)) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "gossipgrad.selectorLabels" (list . "coordinator") | nindent 4 }}
  # Only one of the two services has http: a ServiceMonitor would find the Pod twice.
  ports:
    - {name: grpc, port: {{ .Values.coordinator.ports.grpc }}, targetPort: grpc}
    {{- if ne .Values.coordinator.service.type "ClusterIP" }}
    - {name: http, port: {{ .Values.coordinator.ports.http }}, targetPort: http}
    {{- end }}
