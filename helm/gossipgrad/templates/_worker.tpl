{{/* What the workers' Pods have of their own; see _pod.tpl. */}}

{{- define "gossipgrad.worker.image" -}}
{{ .Values.worker.image | default (include "gossipgrad.image" (list . (ternary "cuda" "" .Values.worker.gpu.enabled))) }}
{{- end }}

{{- define "gossipgrad.worker.batch" -}}
{{ if ne .Values.worker.controller "statefulset" }}true{{ end }}
{{- end }}

{{- define "gossipgrad.worker.args" -}}
{{- $worker := .Values.worker -}}
- --coordinator={{ include "gossipgrad.coordinator.name" . }}:{{ .Values.coordinator.ports.grpc }}
{{- if include "gossipgrad.worker.batch" . }}
# The name stays when the Pod is replaced.
- --worker-id={{ include "gossipgrad.worker.name" . }}-$(WORKER_INDEX)
- --jobs={{ int $worker.job.jobs }}
{{- else }}
- --worker-id=$(POD_NAME)
{{- end }}
- --listen={{ include "gossipgrad.anyAddress" . }}:{{ $worker.ports.transport }}
- --advertise-host=$(POD_IP)
- --http-listen={{ include "gossipgrad.anyAddress" . }}:{{ $worker.ports.http }}
- --device={{ ternary "cuda" $worker.device (and $worker.gpu.enabled (eq $worker.device "auto") (not $worker.allowScripts)) }}
- --threads={{ int $worker.threads }}
- --pin={{ $worker.pin }}
- {{ printf "--rdma=%s" (ternary "off" $worker.rdma.device (eq $worker.rdma.mode "none")) | quote }}
{{- if ne $worker.rdma.mode "none" }}
{{- if ge (int (dig "gidIndex" -1 $worker.rdma)) 0 }}
- --rdma-gid-index={{ int $worker.rdma.gidIndex }}
{{- end }}
{{- with $worker.rdma.pkey }}
- --rdma-pkey={{ printf "0x%04x" (int .) }}
{{- end }}
{{- with $worker.rdma.trafficClass }}
- --rdma-traffic-class={{ int . }}
{{- end }}
{{- with $worker.rdma.serviceLevel }}
- --rdma-service-level={{ int . }}
{{- end }}
{{- with $worker.rdma.ackTimeout }}
- --rdma-ack-timeout={{ int . }}
{{- end }}
{{- end }}
- --cache-dir=/tmp/gossipgrad
- --job-files=/var/lib/gossipgrad
{{- if $worker.allowScripts }}
- --allow-scripts
{{- end }}
{{- range $worker.data.urls }}
- {{ printf "--data-url=%s" . | quote }}
{{- end }}
- --topology=host=$(NODE_NAME)
{{- range $name, $value := $worker.topology }}
- --topology={{ $name }}={{ $value }}
{{- end }}
{{- range $name, $_ := $worker.topologyFromPodLabels }}
- --topology={{ $name }}=$(TOPOLOGY_{{ $name | upper | replace "-" "_" }})
{{- end }}
- --coordinator-timeout-seconds={{ int $worker.coordinatorTimeoutSeconds }}
- --grace-seconds={{ int $worker.graceSeconds }}
{{- end }}

{{- define "gossipgrad.worker.env" -}}
POD_IP: {valueFrom: {fieldRef: {fieldPath: status.podIP}}}
NODE_NAME: {valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- if include "gossipgrad.worker.batch" . }}
WORKER_INDEX: {valueFrom: {fieldRef: {fieldPath: "metadata.annotations['batch.kubernetes.io/job-completion-index']"}}}
{{- else }}
POD_NAME: {valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- end }}
{{- range $name, $label := .Values.worker.topologyFromPodLabels }}
TOPOLOGY_{{ $name | upper | replace "-" "_" }}: {valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $label }}']"}}}
{{- end }}
{{- if not .Values.worker.persistence.enabled }}
GOSSIPGRAD_EPHEMERAL: "1"
{{- end }}
{{- if .Values.worker.gpu.enabled }}
NVIDIA_DRIVER_CAPABILITIES: compute,utility
{{- end }}
{{- if .Values.worker.allowScripts }}
{{- /* Libraries keep caches in HOME, and torch asks for the name of a user whom the image may not know. */}}
HOME: /tmp
USER: gossipgrad
GOSSIPGRAD_LOCAL_RANK: "0"
{{- end }}
{{- /* The worker masks the values of GOSSIPGRAD_MASK_* in a script's output. */}}
{{- range $name, $value := .Values.worker.extraEnv }}
{{- if kindIs "map" $value }}
{{- if dig "valueFrom" "secretKeyRef" "" $value }}
GOSSIPGRAD_MASK_{{ $name }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "gossipgrad.worker.annotations" }}
{{- with .Values.worker.rdma }}
{{- if and (ne .mode "none") .networks }}
k8s.v1.cni.cncf.io/networks: {{ join "," .networks | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* IPC_LOCK: memory that the device reads must be locked. A user other than root gets it by the capability of the file gg-worker
alone, which a container that may not gain privileges does not have. */}}
{{- define "gossipgrad.worker.security" }}
{{- if ne .Values.worker.rdma.mode "none" }}
allowPrivilegeEscalation: true
capabilities: {drop: [ALL], add: [IPC_LOCK]}
{{- end }}
{{- end }}

{{- define "gossipgrad.worker.resources" -}}
{{- $worker := .Values.worker }}
{{- $devices := dict }}
{{- if and $worker.gpu.enabled (int $worker.gpu.count) }}{{ $_ := set $devices $worker.gpu.resourceName (int $worker.gpu.count) }}{{ end }}
{{- if and (ne $worker.rdma.mode "none") $worker.rdma.resourceName }}{{ $_ := set $devices $worker.rdma.resourceName (int $worker.rdma.count) }}{{ end }}
{{- $resources := include "gossipgrad.withoutNulls" $worker.resources | fromYaml }}
{{- if $devices }}{{ $resources = mergeOverwrite $resources (dict "limits" $devices "requests" (deepCopy $devices)) }}{{ end }}
{{- toYaml $resources }}
{{- end }}

{{- define "gossipgrad.worker.pod" }}
{{- $worker := .Values.worker }}
{{- if eq $worker.rdma.mode "hostNetwork" }}
# The scheduler keeps two workers off one node: they would need the same ports.
hostNetwork: true
dnsPolicy: ClusterFirstWithHostNet
{{- end }}
{{- /* The pause container is then PID 1, and reaps a script's orphans. Not with sidecars, which
init containers can be too: scripts could read their files in /proc. */}}
{{- if and $worker.allowScripts (not $worker.sidecars) (not $worker.initContainers) }}
shareProcessNamespace: true
{{- end }}
{{- if eq $worker.controller "job" }}
subdomain: {{ include "gossipgrad.worker.name" . }}
{{- end }}
{{- $gpu := ternary (list (dict "key" "nvidia.com/gpu" "operator" "Exists" "effect" "NoSchedule")) list $worker.gpu.enabled }}
{{- with concat $gpu (default list $worker.tolerations) }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "gossipgrad.worker.mounts" -}}
- {name: work, mountPath: /var/lib/gossipgrad}
{{- if .Values.worker.allowScripts }}
- {name: gossipgrad-shm, mountPath: /dev/shm}
{{- end }}
{{- with .Values.worker.data.existingClaim }}
- {name: {{ eq . (toString $.Values.worker.checkpoints.existingClaim) | ternary "checkpoints" "data" }}, mountPath: /var/lib/gossipgrad/data, readOnly: true}
{{- end }}
{{- if .Values.worker.checkpoints.existingClaim }}
- {name: checkpoints, mountPath: /var/lib/gossipgrad/checkpoints}
{{- end }}
{{- end }}

{{- define "gossipgrad.worker.volumes" }}
{{- with .Values.worker }}
{{- if not .persistence.enabled }}
- name: work
  emptyDir: { {{- with .persistence.size }}sizeLimit: {{ quote . }}{{ end -}} }
{{- end }}
{{- if .allowScripts }}
- name: gossipgrad-shm
  emptyDir:
    medium: Memory
    sizeLimit: {{ .shmSize | default "1Gi" | quote }}
{{- end }}
{{- /* One claim is one volume: a kubelet may wait for ever for a second one of it. */}}
{{- if and .data.existingClaim (ne .data.existingClaim (toString .checkpoints.existingClaim)) }}
- name: data
  persistentVolumeClaim:
    claimName: {{ .data.existingClaim | quote }}
    readOnly: true
{{- end }}
{{- with .checkpoints.existingClaim }}
- name: checkpoints
  persistentVolumeClaim:
    claimName: {{ . | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The spec of an Indexed Job, by itself or in a JobSet. */}}
{{- define "gossipgrad.worker.jobSpec" -}}
{{- $job := .Values.worker.job -}}
completionMode: Indexed
completions: {{ int .Values.worker.replicas }}
parallelism: {{ int .Values.worker.replicas }}
backoffLimitPerIndex: {{ int $job.backoffLimitPerIndex }}
{{- with int $job.activeDeadlineSeconds }}
activeDeadlineSeconds: {{ . }}
{{- end }}
podFailurePolicy:
  rules:
    # A node that is drained is no fault of the worker.
    - action: Ignore
      onPodConditions: [{type: DisruptionTarget, status: "True"}]
    # Flags (64) or certificate (77) are wrong: they are for all workers, and stay so.
    - action: FailJob
      onExitCodes: {containerName: worker, operator: In, values: [64, 77]}
template:
  {{- include "gossipgrad.pod" (list . "worker" "Never") | nindent 2 }}
{{- end }}
