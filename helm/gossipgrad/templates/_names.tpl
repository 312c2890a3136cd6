{{/*
Names, labels and images. Names leave room for what Kubernetes puts behind them: "-coordinator-headless", and the ordinals and hashes of Pods.
*/}}

{{- define "gossipgrad.name" -}}
{{- .Values.nameOverride | default .Chart.Name }}
{{- end }}

{{- define "gossipgrad.fullname" -}}
{{- $name := include "gossipgrad.name" . }}
{{- $full := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) }}
{{- /* Releases that differ only in their ends must not share objects. */}}
{{- if gt (len $full) 40 }}{{ $full = printf "%s-%s" (trunc 33 $full | trimSuffix "-") (sha256sum $full | trunc 6) }}{{ end }}
{{- .Values.fullnameOverride | default $full }}
{{- end }}

{{- define "gossipgrad.coordinator.name" -}}
{{ include "gossipgrad.fullname" . }}-coordinator
{{- end }}

{{- define "gossipgrad.run.name" -}}
{{ include "gossipgrad.fullname" . }}-run
{{- end }}

{{- define "gossipgrad.worker.name" -}}
{{ include "gossipgrad.fullname" . }}-worker
{{- end }}

{{/* Takes (list ROOT COMPONENT). What selects Pods: never changes, because selectors cannot. */}}
{{- define "gossipgrad.selectorLabels" -}}
{{- $root := first . -}}
app.kubernetes.io/name: {{ include "gossipgrad.name" $root | quote }}
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Selects the Pods of all runs (the chart gossipgrad-run) that use this release's coordinator. */}}
{{- define "gossipgrad.run.selectorLabels" -}}
app.kubernetes.io/component: run
gossipgrad.dev/cluster: {{ .Release.Name | quote }}
{{- end }}

{{/* Takes (list ROOT COMPONENT LABELS...). Those of the selector cannot be overridden, the others by LABELS and commonLabels. */}}
{{- define "gossipgrad.labels" -}}
{{- $root := first . }}
{{- $labels := include "gossipgrad.selectorLabels" (list $root (index . 1)) | fromYaml }}
{{- range slice . 2 }}{{ $labels = merge $labels (default dict .) }}{{ end }}
{{- $labels = merge $labels (default dict $root.Values.commonLabels) (dict
  "app.kubernetes.io/part-of" "gossipgrad"
  "app.kubernetes.io/version" $root.Chart.AppVersion
  "app.kubernetes.io/managed-by" $root.Release.Service
  "helm.sh/chart" (printf "%s-%s" $root.Chart.Name ($root.Chart.Version | replace "+" "_"))) }}
{{- toYaml $labels }}
{{- end }}

{{/* Takes (list ROOT COMPONENT NAME LABELS ANNOTATIONS): the metadata of an object. */}}
{{- define "gossipgrad.metadata" -}}
{{- $root := first . -}}
name: {{ index . 2 | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "gossipgrad.labels" (list $root (index . 1) (index . 3)) | nindent 2 }}
{{- with merge (dict) (index . 4 | default dict) (default dict $root.Values.commonAnnotations) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes (list ROOT COMPONENT NAME): the metadata of an object for the Prometheus operator. */}}
{{- define "gossipgrad.monitoring.metadata" -}}
{{- $monitoring := (first .).Values.monitoring }}
{{- $metadata := include "gossipgrad.metadata" (concat . (list $monitoring.labels (dict))) | fromYaml }}
{{- set $metadata "namespace" ($monitoring.namespace | default $metadata.namespace) | toYaml }}
{{- end }}

{{/* Takes (list ROOT VARIANT); VARIANT is "" or "cuda". */}}
{{- define "gossipgrad.image" -}}
{{- $root := first . }}
{{- $cuda := eq (last .) "cuda" }}
{{- $image := $root.Values.image }}
{{- $registry := $root.Values.global.imageRegistry | default $image.registry }}
{{- $digest := ternary $image.cudaDigest $image.digest $cuda }}
{{- $tag := printf "%s%s" ($image.tag | default $root.Chart.AppVersion) (ternary "-cuda" "" $cuda) }}
{{- $name := list $registry $image.repository | compact | join "/" }}
{{- /* This project does not own gossipgrad/ on Docker Hub. The rule is here and not in the defaults, on which releases that set
only the registry or only the repository rely, and which --reuse-values keeps. */}}
{{- if ne $image.pullPolicy "Never" }}
{{- $name = regexReplaceAll "^(([a-z0-9.-]+[.])?docker[.](io|com)(:443)?/)?gossipgrad/" $name "localhost/gossipgrad/" }}
{{- end }}
{{- $name }}{{ with $digest }}@{{ . }}{{ else }}:{{ $tag }}{{ end }}
{{- end }}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "gossipgrad.serviceAccountName" -}}
{{- $account := (index (first .).Values (last .)).serviceAccount }}
{{- $own := include (printf "gossipgrad.%s.name" (last .)) (first .) }}
{{- $account.name | default (ternary $own "default" $account.create) }}
{{- end }}

{{/* Prints the address on which a daemon listens. A kernel without IPv6 would refuse [::]. */}}
{{- define "gossipgrad.anyAddress" -}}
{{ if .Values.ipv6 }}[::]{{ else }}0.0.0.0{{ end }}
{{- end }}
