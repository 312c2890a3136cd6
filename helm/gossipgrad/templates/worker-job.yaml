{{- $worker := .Values.worker }}
{{- if eq $worker.controller "job" }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "gossipgrad.metadata" (list . "worker" (include "gossipgrad.worker.name" .) $worker.labels $worker.annotations) | nindent 2 }}
spec:
  {{- if ge (int $worker.job.ttlSecondsAfterFinished) 0 }}
  ttlSecondsAfterFinished: {{ int $worker.job.ttlSecondsAfterFinished }}
  {{- end }}
  {{- include "gossipgrad.worker.jobSpec" . | nindent 2 }}
{{- end }}
