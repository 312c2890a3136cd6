{{/* The metadata of what `helm test` makes. Takes (list ROOT NAME WEIGHT). */}}
{{- define "gossipgrad.test.metadata" -}}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-weight" (last . | toString) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- include "gossipgrad.metadata" (list (first .) "test" (printf "%s-test-%s" (include "gossipgrad.fullname" (first .)) (index . 1)) (dict) $hook) }}
{{- end }}
