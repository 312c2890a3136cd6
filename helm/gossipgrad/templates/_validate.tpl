{{/*
What a schema cannot say in a sentence: values that do not fit together. All mistakes are told at once.
*/}}
{{- define "gossipgrad.validate" -}}
{{- $worker := .Values.worker }}
{{- $rdma := $worker.rdma }}
{{- $tls := .Values.tls }}
{{- $source := include "gossipgrad.tlsSource" . }}
{{- $scrape := .Values.monitoring.scrape }}
{{- $wrong := list }}
{{- if not (include "gossipgrad.fullname" . | regexMatch "^[a-z][-a-z0-9]*$") }}
{{- $wrong = append $wrong (printf "Service names must begin with a letter and contain no dots: rename release %s, or set fullnameOverride" .Release.Name) }}
{{- end }}
{{- /* A cluster answers with a list even for a namespace that does not exist yet, and Helm's user may always list Secrets. */}}
{{- if and (eq $source "chart") (not (lookup "v1" "Secret" .Release.Namespace "")) }}
{{- $wrong = append $wrong "without a cluster (helm template, Argo CD, --dry-run=client), each rendering would replace the certificates: set tls.certManager.enabled, or tls.secrets.coordinator and tls.secrets.worker; or admit everybody with tls.enabled=false" }}
{{- end }}
{{- if and (eq $source "user") (not (and $tls.secrets.coordinator $tls.secrets.worker)) }}
{{- $wrong = append $wrong "your own certificates need both tls.secrets.coordinator and tls.secrets.worker" }}
{{- end }}
{{- if and (eq $source "cert-manager") (not (include "gossipgrad.longer" (list $tls.certManager.duration $tls.certManager.renewBefore))) }}
{{- $wrong = append $wrong "tls.certManager.duration must be longer than tls.certManager.renewBefore" }}
{{- end }}
{{- if and $scrape.enabled (include "gossipgrad.longer" (list $scrape.scrapeTimeout $scrape.interval)) }}
{{- $wrong = append $wrong "monitoring.scrape.scrapeTimeout must not be longer than monitoring.scrape.interval, or Prometheus scrapes nothing" }}
{{- end }}
{{- if and $worker.gpu.enabled .Values.image.digest (not .Values.image.cudaDigest) (not $worker.image) }}
{{- $wrong = append $wrong "image.digest does not apply to GPU workers: set image.cudaDigest too" }}
{{- end }}
{{- if and $worker.serviceAccount.create .Values.coordinator.serviceAccount.create
      (eq (include "gossipgrad.serviceAccountName" (list . "worker")) (include "gossipgrad.serviceAccountName" (list . "coordinator"))) }}
{{- $wrong = append $wrong "coordinator and workers would both create the same service account: set worker.serviceAccount.create to false" }}
{{- end }}
{{- if and (has $rdma.mode (list "shared" "sriov")) (not $rdma.resourceName) }}
{{- $wrong = append $wrong (printf "worker.rdma.mode %s needs worker.rdma.resourceName, the resource of your device plugin (kubectl describe node shows it)" $rdma.mode) }}
{{- end }}
{{- if and (eq $rdma.mode "sriov") (not $rdma.networks) }}
{{- $wrong = append $wrong "worker.rdma.mode sriov needs worker.rdma.networks, the NetworkAttachmentDefinitions of your rails" }}
{{- end }}
{{- if and (eq $rdma.mode "hostNetwork") $rdma.networks }}
{{- $wrong = append $wrong "worker.rdma.networks is for the modes shared and sriov: hostNetwork does not use Multus" }}
{{- end }}
{{- if and $worker.gpu.enabled (not (int $worker.gpu.count)) (not (and $worker.resourceClaims (default dict $worker.resources).claims)) }}
{{- $wrong = append $wrong "worker.gpu.count 0 needs a GPU from worker.resourceClaims and worker.resources.claims" }}
{{- end }}
{{- if and .Values.coordinator.backup.existingClaim $source (not (include "gossipgrad.tlsSecret" (list . "client"))) }}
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
{{- $wrong = append $wrong (printf "worker.podDisruptionBudget.maxUnavailable must be a number with worker.controller %s: Kubernetes does not support percentages for a Job" $worker.controller) }}
{{- end }}
{{- end }}
{{- range $component := list "coordinator" "worker" }}
{{- $ports := index $.Values $component "ports" | values }}
{{- if eq (first $ports | int) (last $ports | int) }}
{{- $wrong = append $wrong (printf "%s.ports must differ" $component) }}
{{- end }}
{{- end }}
{{- if $wrong }}
{{- fail (printf "\n\ninvalid combination of values:\n  - %s\n" (join "\n  - " $wrong)) }}
{{- end }}
{{- end }}

{{/* Takes (list DURATION DURATION): not empty where the first is the longer one. Helm reckons with durations only by way of dates. */}}
{{- define "gossipgrad.longer" -}}
{{- $day := toDate "2006-01-02" "2000-01-01" }}
{{- if (dateModify (first .) $day).After (dateModify (last .) $day) }}true{{ end }}
{{- end }}
