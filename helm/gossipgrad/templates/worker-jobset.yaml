{{- $worker := .Values.worker }}
{{- if eq $worker.controller "jobset" }}
apiVersion: jobset.x-k8s.io/v1alpha2
kind: JobSet
metadata:
  {{- include "gossipgrad.metadata" (list . "worker" (include "gossipgrad.worker.name" .) $worker.labels $worker.annotations) | nindent 2 }}
spec:
  {{- if ge (int $worker.job.ttlSecondsAfterFinished) 0 }}
  ttlSecondsAfterFinished: {{ int $worker.job.ttlSecondsAfterFinished }}
  {{- end }}
  failurePolicy:
    maxRestarts: {{ int $worker.job.maxRestarts }}
    rules:
      # A restart does not fix a wrong flag or certificate, and would reset the time limit.
      - name: failWithoutRestart
        action: FailJobSet
        onJobFailureReasons: [PodFailurePolicy, DeadlineExceeded]
  network:
    enableDNSHostnames: true
    publishNotReadyAddresses: true
  replicatedJobs:
    - name: w
      replicas: 1
      template:
        spec:
          {{- include "gossipgrad.worker.jobSpec" . | nindent 10 }}
{{- end }}
