{{- if .Values.files }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-files
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "run.labels" . | nindent 4 }}
# A replacement Pod must run the same code as the others.
immutable: true
data: {{ include "run.files" . }}
{{- end }}
