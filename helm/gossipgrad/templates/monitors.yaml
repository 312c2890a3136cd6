{{- $scrape := .Values.monitoring.scrape }}
{{- if $scrape.enabled }}
{{- range $component, $kind := dict "coordinator" "Service" "worker" "Pod" "run" "Pod" }}
---
apiVersion: monitoring.coreos.com/v1
kind: {{ $kind }}Monitor
metadata:
  {{- include "gossipgrad.monitoring.metadata" (list $ $component (include (printf "gossipgrad.%s.name" $component) $)) | nindent 2 }}
spec:
  {{- if $.Values.monitoring.namespace }}
  namespaceSelector:
    matchNames: [{{ $.Release.Namespace | quote }}]
  {{- end }}
  selector:
    matchLabels:
      {{- if eq $component "run" }}
      {{- include "gossipgrad.run.selectorLabels" $ | nindent 6 }}
      {{- else }}
      {{- include "gossipgrad.selectorLabels" (list $ $component) | nindent 6 }}
      {{- end }}
  {{ ternary "endpoints" "podMetricsEndpoints" (eq $kind "Service") }}:
    - port: http
      interval: {{ $scrape.interval }}
      scrapeTimeout: {{ $scrape.scrapeTimeout }}
      honorLabels: {{ $scrape.honorLabels }}
      {{- with $scrape.tlsConfig }}
      scheme: https
      tlsConfig:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      relabelings:
        # The alerts find the targets by this name.
        - {targetLabel: job, replacement: gossipgrad-{{ eq $component "run" | ternary "worker" $component }}}
        {{- with $scrape.relabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $scrape.metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
