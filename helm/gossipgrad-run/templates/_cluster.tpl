{{/* What a run shares with its cluster, which is a release of the chart gossipgrad. */}}

{{/* Prints the name of the ConfigMap in which the cluster describes itself. */}}
{{- define "run.clusterConfigMap" -}}
{{ .Values.cluster }}-gg-runs
{{- end }}

{{/* The cluster's NetworkPolicies and PodMonitor select Pods by the component and the cluster. */}}
{{- define "run.labels" -}}
{{- $own := dict
  "app.kubernetes.io/name" "gossipgrad-run"
  "app.kubernetes.io/instance" .Release.Name
  "app.kubernetes.io/component" "run"
  "gossipgrad.dev/cluster" .Values.cluster }}
{{- merge $own (default dict .Values.labels) | toYaml }}
{{- end }}

{{/* Prints the names of the TLS Secrets as JSON, by role. Fails if Helm can see that the cluster is missing. */}}
{{- define "run.secrets" -}}
{{- $namespace := .Release.Namespace }}
{{- $cluster := .Values.cluster }}
{{- $published := (lookup "v1" "ConfigMap" $namespace (include "run.clusterConfigMap" .)).data | default dict }}
{{- /* Every namespace has kube-root-ca.crt, but `helm template` finds nothing. A parent chart may install both at once. */}}
{{- if and (not $published) (ne $cluster .Release.Name) (lookup "v1" "ConfigMap" $namespace "kube-root-ca.crt") }}
{{- fail (printf "namespace %s has no gossipgrad release %q that serves runs: check -n, set cluster to a name from `helm list`, or upgrade that release" $namespace $cluster) }}
{{- end }}
{{- $prefix := contains "gossipgrad" $cluster | ternary $cluster (print $cluster "-gossipgrad") }}
{{- $secrets := dict }}
{{- range $role := list "submit" "worker" }}
{{- $key := print $role "Secret" }}
{{- $_ := set $secrets $role (get $.Values.tls $key | default (get $published $key) | default (printf "%s-%s-tls" $prefix $role)) }}
{{- end }}
{{- toJson $secrets }}
{{- end }}
