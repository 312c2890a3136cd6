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
