# Runs (the chart gossipgrad-run) find this by the release's name alone, and learn from it how to connect.
{{- /* The name fits in 63 characters, and differs between two aliases of this chart in one release. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "gossipgrad.metadata" (list . "run" (printf "%s-%s-runs" .Release.Name (lower .Chart.Name | replace "gossipgrad" "gg")) (dict) (dict)) | nindent 2 }}
data:
  coordinator: {{ include "gossipgrad.coordinator.name" . }}:{{ .Values.coordinator.ports.grpc }}
  tls: {{ include "gossipgrad.tls" . | default "false" | quote }}
  {{- if .Values.monitoring.scrape.enabled }}
  publicMetrics: "true"
  {{- end }}
  {{- range $role := list "submit" "worker" }}
  {{- with include "gossipgrad.tlsSecret" (list $ $role) }}
  {{ $role }}Secret: {{ quote . }}
  {{- end }}
  {{- end }}
