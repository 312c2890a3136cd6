{{- $backup := .Values.coordinator.backup }}
{{- if $backup.existingClaim }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "gossipgrad.metadata" (list . "backup" (printf "%s-backup" (include "gossipgrad.fullname" .)) (dict) (dict)) | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  # One that hangs does not keep all later ones away.
  concurrencyPolicy: Replace
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            {{- include "gossipgrad.labels" (list . "backup") | nindent 12 }}
        spec:
          {{- $volume := dict "name" "backups" "persistentVolumeClaim" (dict "claimName" $backup.existingClaim) }}
          {{- $command := list "admin" "snapshot" "--out=/backups/$(POD_NAME).db" }}
          {{- if not $backup.withFiles }}
          {{- $command = append $command "--store-only" }}
          {{- end }}
          {{- include "gossipgrad.ggctl.spec" (concat (list . $volume) $command) | nindent 10 }}
{{- end }}
