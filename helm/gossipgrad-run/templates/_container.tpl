{{/* Prints the container's resources as JSON, with its GPUs and with an amount for each request that is `auto`. */}}
{{- define "run.resources" -}}
{{- $gpus := int (include "run.training" . | fromJson).gpus }}
{{- $resources := include "run.withoutNulls" .Values.resources | fromYaml }}
{{- $shares := max 1 $gpus }}
{{- range $name, $amount := dict "cpu" (toString $shares) "memory" (printf "%dGi" (mul 2 $shares)) }}
{{- if eq (get (default dict $resources.requests) $name | toString) "auto" }}
{{- $limit := get (default dict $resources.limits) $name }}
{{- /* An amount that grows could exceed the limit, and Kubernetes would refuse the Job. */}}
{{- if and $limit (gt $gpus 1) }}{{ $amount = $limit }}{{ end }}
{{- $_ := set $resources.requests $name $amount }}
{{- end }}
{{- end }}
{{- with $gpus }}{{ $resources = mergeOverwrite $resources (dict "limits" (dict "nvidia.com/gpu" .)) }}{{ end }}
{{- toJson $resources }}
{{- end }}

{{/* Prints the container's security context. A user other than root gets IPC_LOCK only by privilege escalation. */}}
{{- define "run.securityContext" -}}
{{- $defaults := dict "allowPrivilegeEscalation" (default false .Values.ipcLock) "capabilities" (dict "drop" (list "ALL")) }}
{{- $context := mergeOverwrite $defaults (deepCopy (default dict .Values.securityContext)) }}
{{- if .Values.ipcLock }}
{{- $_ := set $context.capabilities "add" (append (default list $context.capabilities.add) "IPC_LOCK" | uniq) }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{/* Prints the names of the Pod's emptyDir volumes as JSON, by their paths. A mount of the user replaces one. */}}
{{- define "run.scratch" -}}
{{- $scratch := dict "/tmp" "tmp" "/var/lib/gossipgrad" "work" "/dev/shm" "shm" }}
{{- range .Values.volumeMounts }}{{ $_ := unset $scratch (clean .mountPath) }}{{ end }}
{{- set $scratch "/run/gossipgrad-submission" "submission" | toJson }}
{{- end }}

{{/*
Takes (list ROOT ROLE), and prints what both containers have, with the key of that role. ggctl needs the user's
variables and volumes too, since a job file can refer to them. Equal resources add nothing to the Pod's request.
*/}}
{{- define "run.container" -}}
{{- $role := last . }}
{{- with first . -}}
image: {{ required "image is required: --set image=REGISTRY/train:1" .Values.image | quote }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
resources:
  {{- include "run.resources" . | fromJson | toYaml | nindent 2 }}
env:
  {{- include "run.env" . | trim | nindent 2 }}
{{- with .Values.envFrom }}
envFrom:
  {{- toYaml . | nindent 2 }}
  {{- range $index, $source := . }}
  {{- with $source.secretRef }}
  - prefix: {{ printf "GOSSIPGRAD_MASK_%d_%s" $index (default "" $source.prefix) | quote }}
    secretRef: {{ toJson . }}
  {{- end }}
  {{- end }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- include "run.securityContext" . | nindent 2 }}
volumeMounts:
  {{- range $path, $name := include "run.scratch" . | fromJson }}
  - {name: gossipgrad-{{ $name }}, mountPath: {{ $path }}}
  {{- end }}
  {{- range compact (list $role (and .Values.files "files")) }}
  - {name: gossipgrad-{{ . }}, mountPath: /etc/gossipgrad/{{ . }}, readOnly: true}
  {{- end }}
  {{- with .Values.volumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Prints the list of a container's variables. */}}
{{- define "run.env" -}}
{{- $jobFile := include "run.jobFile" . }}
{{- $resources := include "run.resources" . | fromJson }}
{{- range $name, $key := dict "GG_RUN_COORDINATOR" "coordinator" "GG_RUN_TLS" "tls" }}
- name: {{ $name }}
  valueFrom: {configMapKeyRef: {name: {{ include "run.clusterConfigMap" $ }}, key: {{ $key }}}}
{{- end }}
- name: GG_RUN_PUBLIC_METRICS
  valueFrom: {configMapKeyRef: {name: {{ include "run.clusterConfigMap" . }}, key: publicMetrics, optional: true}}
{{- range $name, $path := dict
      "GG_RUN_NAME" "metadata.labels['batch.kubernetes.io/job-name']"
      "GG_RUN_UID" "metadata.labels['batch.kubernetes.io/controller-uid']"
      "GG_RUN_POD" "metadata.name" "GG_RUN_POD_IP" "status.podIP" "GG_RUN_NODE" "spec.nodeName" }}
- name: {{ $name }}
  valueFrom: {fieldRef: {fieldPath: {{ quote $path }}}}
{{- end }}
- name: GG_RUN_CPUS
  valueFrom: {resourceFieldRef: {resource: {{ dig "limits" "cpu" "" $resources | empty | ternary "requests" "limits" }}.cpu}}
{{- /* Libraries keep caches in HOME, and torch asks for the name of a user whom the image may not know. */}}
{{- $env := dict "HOME" "/tmp" "USER" "gossipgrad" "GOSSIPGRAD_LOCAL_RANK" "0" }}
{{- with $jobFile }}{{ $_ := set $env "GG_RUN_JOB_FILE" . }}{{ end }}
{{- range $name, $value := .Values.env }}{{ $_ := set $env $name $value }}{{ end }}
{{- /* The worker masks the values of GOSSIPGRAD_MASK_* in a script's output. */}}
{{- range $name, $value := .Values.env }}
{{- if kindIs "map" $value }}
{{- if dig "valueFrom" "secretKeyRef" "" $value }}{{ $_ := set $env (print "GOSSIPGRAD_MASK_" $name) $value }}{{ end }}
{{- end }}
{{- end }}
{{- range $name, $value := $env }}
- name: {{ quote $name }}
  {{- if kindIs "map" $value }}
  {{- toYaml $value | nindent 2 }}
  {{- else }}
  value: {{ include "run.literal" $value }}
  {{- end }}
{{- end }}
{{- end }}
