{{- include "gossipgrad.validate" . }}
{{- $coordinator := .Values.coordinator }}
{{- $claims := and $coordinator.persistence.enabled (not $coordinator.persistence.existingClaim) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "gossipgrad.metadata" (list . "coordinator" (include "gossipgrad.coordinator.name" .) $coordinator.labels $coordinator.annotations) | nindent 2 }}
spec:
  # The store is a file with one writer. While the coordinator is away, workers train on.
  replicas: 1
  serviceName: {{ include "gossipgrad.coordinator.name" . }}-headless
  selector:
    matchLabels:
      {{- include "gossipgrad.selectorLabels" (list . "coordinator") | nindent 6 }}
  template:
    {{- include "gossipgrad.pod" (list . "coordinator" "Always") | nindent 4 }}
  {{- if $claims }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - metadata:
        name: store
        {{- with $coordinator.persistence.annotations }}
        annotations:
          {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        {{- include "gossipgrad.claimSpec" (list . "coordinator") | nindent 8 }}
  {{- end }}
