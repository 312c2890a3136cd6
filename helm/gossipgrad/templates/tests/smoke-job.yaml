{{- /* Workers of the other controllers end after their job: it should be the user's. */}}
{{- $served := and (eq .Values.worker.controller "statefulset") (ne (toString .Values.worker.replicas) "0") }}
{{- $certificate := or (not (include "gossipgrad.tls" .)) (include "gossipgrad.tlsSecret" (list . "client")) }}
{{- if and .Values.tests.smokeJob $served $certificate }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "gossipgrad.test.metadata" (list . "smoke-job" 2) | nindent 2 }}
data:
  smoke.yaml: |
    apiVersion: gossipgrad.dev/v1
    kind: TrainingJob
    metadata: {name: smoke-test}
    spec:
      model: {name: mlp, hidden: [16]}
      data: {format: synthetic, train_samples: 512, test_samples: 128}
      train: {epochs: 1, batch_size: 16}
      workers: {min: 1, max: 2}
---
apiVersion: v1
kind: Pod
metadata:
  {{- include "gossipgrad.test.metadata" (list . "smoke-job" 3) | nindent 2 }}
spec:
  {{- $jobs := dict "name" "jobs" "configMap" (dict "name" (printf "%s-test-smoke-job" (include "gossipgrad.fullname" .))) }}
  {{- include "gossipgrad.ggctl.spec" (list . $jobs "submit" "--filename=/jobs/smoke.yaml" "--wait" (printf "--timeout=%s" .Values.tests.timeout)) | nindent 2 }}
{{- end }}
