{{/*
Kubernetes refuses a change to a Job's Pods. So where this chart would choose otherwise than the one that started the
run, an upgrade follows the existing Job. A change by the user still reaches Kubernetes, and is refused there.
*/}}

{{/* Prints the worker's container in the Job that is being upgraded as JSON. It is empty if there is none, or Helm sees no cluster. */}}
{{- define "run.existingContainer" -}}
{{- /* Each lookup is a request to the API server, so the root context keeps the answer. */}}
{{- if and .Release.IsUpgrade (not (hasKey . "existingJob")) }}
{{- $_ := set . "existingJob" (lookup "batch/v1" "Job" .Release.Namespace .Release.Name) }}
{{- end }}
{{- default dict .existingJob | dig "spec" "template" "spec" "containers" list | first | default dict | toJson }}
{{- end }}

{{/* Prints that container if it also submits the job, as up to chart 0.6.0. Such a run keeps its shell script. */}}
{{- define "run.oneContainer" -}}
{{- $existing := include "run.existingContainer" . | fromJson }}
{{- empty $existing.args | ternary dict $existing | toJson }}
{{- end }}

{{/* Prints "true" unless an existing Job has no GOSSIPGRAD_MASK_* copies of Secrets, which chart 0.4.0 did not make. */}}
{{- define "run.masksSecrets" -}}
{{- $existing := include "run.existingContainer" . | fromJson }}
{{- $masks := empty $existing }}
{{- range concat (default list $existing.env) (default list $existing.envFrom) }}
{{- if hasPrefix "GOSSIPGRAD_MASK_" (.name | default .prefix | default "") }}{{ $masks = true }}{{ end }}
{{- end }}
{{- if $masks }}true{{ end }}
{{- end }}

{{/* Takes a map, and prints it as YAML without its nulls. Helm removes these itself, except after --reuse-values. */}}
{{- define "run.withoutNulls" -}}
{{- $result := dict }}
{{- range $key, $value := . }}
{{- if kindIs "map" $value }}
{{- $_ := set $result $key (include "run.withoutNulls" $value | fromYaml) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $result $key $value }}
{{- end }}
{{- end }}
{{- toYaml $result }}
{{- end }}
