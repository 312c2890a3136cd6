{{- $training := include "run.training" . | fromJson }}
{{- $secrets := include "run.secrets" . | fromJson }}
{{- $tolerations := default list .Values.tolerations }}
{{- if $training.gpus }}
{{- $tolerations = append $tolerations (dict "key" "nvidia.com/gpu" "operator" "Exists" "effect" "NoSchedule") }}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels := include "run.labels" . | fromYaml }}
    {{- with .Values.queue }}{{ $_ := set $labels "kueue.x-k8s.io/queue-name" . }}{{ end }}
    {{- toYaml $labels | nindent 4 }}
  {{- with .Values.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  completionMode: Indexed
  # Keep both equal to workers.max below.
  completions: {{ get $training.sets "workers.max" }}
  parallelism: {{ get $training.sets "workers.max" }}
  {{- if .Values.suspend }}
  suspend: true
  {{- end }}
  {{- with int .Values.activeDeadlineSeconds }}
  activeDeadlineSeconds: {{ . }}
  {{- end }}
  {{- if ge (int .Values.ttlSecondsAfterFinished) 0 }}
  ttlSecondsAfterFinished: {{ int .Values.ttlSecondsAfterFinished }}
  {{- end }}
  backoffLimitPerIndex: {{ int .Values.backoffLimitPerIndex }}
  maxFailedIndexes: 0
  podFailurePolicy:
    rules:
      # Training has failed (8) or was cancelled (9). No retry cures a wrong job (2), a name in use (5), a wrong
      # certificate (6, 77) or wrong flags (64).
      - action: FailJob
        onExitCodes: {containerName: worker, operator: In, values: [2, 5, 6, 8, 9, 64, 77]}
      # An evicted or deleted Pod is replaced, however often that happens.
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
      - action: Ignore
        onExitCodes: {operator: In, values: [143]}
  template:
    metadata:
      labels:
        {{- include "run.labels" . | nindent 8 }}
      annotations:
        {{- $default := dict "kubectl.kubernetes.io/default-container" "worker" }}
        {{- merge (dict) (default dict .Values.podAnnotations) $default | toYaml | nindent 8 }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The pause container is then PID 1, and reaps a script's orphans.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: {{ add .Values.graceSeconds 10 }}
      securityContext:
        {{- $user := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532
              "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
        {{- mergeOverwrite $user (default dict .Values.podSecurityContext) | toYaml | nindent 8 }}
      {{- $placement := pick .Values "imagePullSecrets" "serviceAccountName" "priorityClassName" "schedulerName"
            "runtimeClassName" "nodeSelector" "affinity" "topologySpreadConstraints" }}
      {{- range $key, $value := set $placement "tolerations" $tolerations }}
      {{- if $value }}{{ dict $key $value | toYaml | nindent 6 }}{{ end }}
      {{- end }}
      initContainers:
        - name: submit
          # These are arguments of `ggctl apply`.
          args:
            {{- include "run.applyArguments" . | trim | nindent 12 }}
          command:
            - sh
            - -c
            - |
              {{- include "run.submit" . | nindent 14 }}
            - submit
          {{- include "run.container" (list . "submit") | nindent 10 }}
      containers:
        - name: worker
          command:
            - sh
            - -ec
            - |
              {{- include "run.start" . | nindent 14 }}
          {{- include "run.container" (list . "worker") | nindent 10 }}
          ports:
            - {name: transport, containerPort: 7080}
            - {name: http, containerPort: 7081}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: {{ add (include "run.applySeconds" .) 300 }}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        {{- range include "run.scratch" . | fromJson }}
        - name: gossipgrad-{{ . }}
          emptyDir: {{ eq . "shm" | ternary (printf "{medium: Memory, sizeLimit: %q}" $.Values.shmSize) "{}" }}
        {{- end }}
        # A cluster without TLS has neither Secret.
        {{- range $role, $secret := $secrets }}
        - name: gossipgrad-{{ $role }}
          secret: {secretName: {{ quote $secret }}, optional: true, defaultMode: 0440}
        {{- end }}
        {{- if .Values.files }}
        - name: gossipgrad-files
          configMap: {name: {{ .Release.Name }}-files, defaultMode: 0755}
        {{- end }}
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
