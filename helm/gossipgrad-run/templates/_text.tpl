{{/* These templates pass a user's text on unchanged. */}}

{{/* Prints a value as text. toString would write 10000000 as 1e+07. */}}
{{- define "run.text" -}}
{{ kindIs "string" . | ternary . (toRawJson .) }}
{{- end }}

{{/* Prints a value as a YAML string for `args` or `env`, where Kubernetes would expand $(NAME) and $$. */}}
{{- define "run.literal" -}}
{{ include "run.text" . | replace "$" "$$" | toRawJson }}
{{- end }}

{{/* Takes (list RESULT PREFIX MAP), and adds each leaf of MAP to RESULT under its dotted path. */}}
{{- define "run.flatten" -}}
{{- $result := first . }}
{{- $prefix := index . 1 }}
{{- range $key, $value := last . }}
{{- if kindIs "map" $value }}
{{- include "run.flatten" (list $result (printf "%s%s." $prefix $key) $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $result (print $prefix $key) $value }}
{{- end }}
{{- end }}
{{- end }}
