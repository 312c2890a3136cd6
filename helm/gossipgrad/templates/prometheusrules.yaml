{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.prometheusRule.enabled }}
{{- $limit := "([<>]) [0-9.]+$" }}
{{- $unused := deepCopy $monitoring.prometheusRule.limits }}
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
    {{- $_ := set .annotations "runbook_url" (replace "docs/runbooks.md" $monitoring.prometheusRule.runbookUrl .annotations.runbook_url) }}
    {{- end }}
    {{- if and .alert (hasKey $unused .alert) (regexMatch $limit .expr) }}
    {{- $_ := set . "expr" (regexReplaceAll $limit .expr (printf "${1} %v" (get $unused .alert))) }}
    {{- $_ := unset $unused .alert }}
    {{- end }}
    {{- if not (index $monitoring.prometheusRule.disabled (.alert | default "")) }}{{ $kept = append $kept . }}{{ end }}
    {{- end }}
    {{- if $kept }}
    - {{- set . "rules" $kept | toYaml | nindent 6 }}
    {{- end }}
    {{- end }}
{{- end }}
{{- with keys $unused | sortAlpha }}
{{- fail (printf "monitoring.prometheusRule.limits: no alert with a limit has the name %s" (join ", " .)) }}
{{- end }}
{{- end }}
