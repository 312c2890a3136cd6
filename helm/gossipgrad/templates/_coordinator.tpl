{{/* What the coordinator's Pod has of its own; see _pod.tpl. */}}

{{- define "gossipgrad.coordinator.image" -}}
{{ include "gossipgrad.image" (list . "") }}
{{- end }}

{{- define "gossipgrad.coordinator.args" -}}
- --listen={{ include "gossipgrad.anyAddress" . }}:{{ .Values.coordinator.ports.grpc }}
- --http-listen={{ include "gossipgrad.anyAddress" . }}:{{ .Values.coordinator.ports.http }}
- --store=/var/lib/gossipgrad/store.db
{{- with .Values.coordinator.filesBucket }}
- {{ printf "--files-bucket=%s" . | quote }}
{{- end }}
{{- end }}

{{- define "gossipgrad.coordinator.env" }}{{ end }}

{{- define "gossipgrad.coordinator.annotations" }}{{ end }}

{{- define "gossipgrad.coordinator.security" }}{{ end }}

{{- define "gossipgrad.coordinator.resources" -}}
{{ include "gossipgrad.withoutNulls" .Values.coordinator.resources }}
{{- end }}

{{- define "gossipgrad.coordinator.pod" }}
{{- with .Values.coordinator.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "gossipgrad.coordinator.mounts" -}}
- {name: store, mountPath: /var/lib/gossipgrad}
{{- end }}

{{- define "gossipgrad.coordinator.volumes" }}
{{- with .Values.coordinator.persistence }}
{{- if not .enabled }}
- name: store
  emptyDir: {}
{{- else if .existingClaim }}
- name: store
  persistentVolumeClaim:
    claimName: {{ .existingClaim | quote }}
{{- end }}
{{- end }}
{{- end }}
