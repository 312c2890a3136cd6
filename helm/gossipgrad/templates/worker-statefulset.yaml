{{- $worker := .Values.worker }}
{{- if eq $worker.controller "statefulset" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "gossipgrad.metadata" (list . "worker" (include "gossipgrad.worker.name" .) $worker.labels $worker.annotations) | nindent 2 }}
spec:
  {{- if not (kindIs "invalid" $worker.replicas) }}
  replicas: {{ int $worker.replicas }}
  {{- end }}
  serviceName: {{ include "gossipgrad.worker.name" . }}
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ $worker.updateStrategy }}
  selector:
    matchLabels:
      {{- include "gossipgrad.selectorLabels" (list . "worker") | nindent 6 }}
  template:
    {{- include "gossipgrad.pod" (list . "worker" "Always") | nindent 4 }}
  {{- if $worker.persistence.enabled }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - metadata:
        name: work
        {{- with $worker.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        {{- include "gossipgrad.claimSpec" (list . "worker") | nindent 8 }}
  {{- end }}
{{- end }}
