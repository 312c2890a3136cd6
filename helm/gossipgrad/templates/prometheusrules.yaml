{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.prometheusRule.enabled }}
{{- $limit := "([<>]) [0-9.]+$" }}
{{- $unused := deepCopy (default dict $monitoring.prometheusRule.limits) }}
{{- $disabled := deepCopy (default dict $monitoring.prometheusRule.disabled) }}
{{- range $path, $_ := .Files.Glob "files/rules/*.yaml" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "gossipgrad.monitoring.metadata" (list $ "monitoring" (printf "%s-%s" (include "gossipgrad.fullname" $) (base $path | trimSuffix ".yaml"))) | nindent 2 }}
spec:
  groups:
    {{- range ($.Files.Get $path | fromYaml).groups }}
    {{- $kept := list }}
    {{- range .rules }}
    {{- if and .alert $monitoring.prometheusRule.runbookUrl }}
    {{- $_ := set .annotations "runbook_url" (replace "deploy/monitoring/runbooks.md" $monitoring.prometheusRule.runbookUrl .annotations.runbook_url) }}
    {{- end }}
    {{- if and .alert (hasKey $unused .alert) (regexMatch $limit .expr) }}
    {{- $_ := set . "expr" (regexReplaceAll $limit .expr (printf "${1} %v" (get $unused .alert))) }}
    {{- $_ := unset $unused .alert }}
    {{- end }}
    {{- $alert := .alert | default "" }}
    {{- if not (get $disabled $alert) }}{{ $kept = append $kept . }}{{ end }}
    {{- $_ := unset $disabled $alert }}
    {{- end }}
    {{- if $kept }}
    - {{- set . "rules" $kept | toYaml | nindent 6 }}
    {{- end }}
    {{- end }}
{{- end }}
{{- with keys $unused | sortAlpha }}
{{- fail (printf "monitoring.prometheusRule.limits: no alert with a threshold is named %s" (join ", " .)) }}
{{- end }}
{{- with keys $disabled | sortAlpha }}
{{- fail (printf "monitoring.prometheusRule.disabled: no alert is named %s" (join ", " .)) }}
{{- end }}
{{- end }}
