{{/*
What a schema cannot say in a sentence: values that do not fit together. All mistakes are told at once.
*/}}
{{- define "gossipgrad.validate" -}}
{{- $worker := .Values.worker }}
{{- $rdma := $worker.rdma }}
{{- $tls := .Values.tls }}
{{- $wrong := list }}
{{- if and $tls.enabled (not $tls.certManager.enabled) (not (and $tls.secrets.coordinator $tls.secrets.worker)) }}
{{- $wrong = append $wrong "tls.enabled needs certificates: set tls.certManager.enabled, or tls.secrets.coordinator and tls.secrets.worker" }}
{{- end }}
{{- if and (has $rdma.mode (list "shared" "sriov")) (not $rdma.resourceName) }}
{{- $wrong = append $wrong (printf "worker.rdma.mode %s needs worker.rdma.resourceName, the resource of your device plugin (kubectl describe node shows it)" $rdma.mode) }}
{{- end }}
{{- if and (eq $rdma.mode "sriov") (not $rdma.networks) }}
{{- $wrong = append $wrong "worker.rdma.mode sriov needs worker.rdma.networks, the NetworkAttachmentDefinitions of your rails" }}
{{- end }}
{{- if and (eq $rdma.mode "hostNetwork") $rdma.networks }}
{{- $wrong = append $wrong "worker.rdma.networks is for the modes shared and sriov: with hostNetwork Multus has nothing to do" }}
{{- end }}
{{- if and $worker.gpu.enabled (not (int $worker.gpu.count)) (not (and $worker.resourceClaims (get $worker.resources "claims"))) }}
{{- $wrong = append $wrong "worker.gpu.count 0 needs a GPU by worker.resourceClaims and worker.resources.claims" }}
{{- end }}
{{- if and .Values.coordinator.backup.existingClaim $tls.enabled (not (include "gossipgrad.tlsSecret" (list . "client"))) }}
{{- $wrong = append $wrong "coordinator.backup needs tls.secrets.client, a certificate with the role admin" }}
{{- end }}
{{- if le (int $worker.terminationGracePeriodSeconds) (int $worker.graceSeconds) }}
{{- $wrong = append $wrong "worker.terminationGracePeriodSeconds must be more than worker.graceSeconds, or checkpoints are cut off" }}
{{- end }}
{{- if ne $worker.controller "statefulset" }}
{{- if $worker.persistence.enabled }}
{{- $wrong = append $wrong "worker.persistence.enabled is for worker.controller statefulset: use worker.checkpoints.existingClaim" }}
{{- end }}
{{- if kindIs "invalid" $worker.replicas }}
{{- $wrong = append $wrong (printf "worker.controller %s needs worker.replicas" $worker.controller) }}
{{- end }}
{{- if and $worker.podDisruptionBudget.enabled (kindIs "string" $worker.podDisruptionBudget.maxUnavailable) }}
{{- $wrong = append $wrong (printf "worker.podDisruptionBudget.maxUnavailable must be a number with worker.controller %s: Kubernetes knows no shares of a Job" $worker.controller) }}
{{- end }}
{{- end }}
{{- range $component := list "coordinator" "worker" }}
{{- $ports := index $.Values $component "ports" | values }}
{{- if eq (first $ports | int) (last $ports | int) }}
{{- $wrong = append $wrong (printf "%s.ports must differ" $component) }}
{{- end }}
{{- end }}
{{- if $wrong }}
{{- fail (printf "\n\nvalues do not fit together:\n  - %s\n" (join "\n  - " $wrong)) }}
{{- end }}
{{- end }}
