{{/* Whether the daemons use TLS, and where their certificates come from. */}}

{{/* Prints "true" if the daemons use TLS. Unless the values decide, only a release that runs without it has none. */}}
{{- define "gossipgrad.tls" -}}
{{- $enabled := .Values.tls.enabled }}
{{- if kindIs "invalid" $enabled }}
{{- $enabled = true }}
{{- range (include "gossipgrad.existing" (list . "coordinator") | fromJson).containers }}
{{- if and (eq .name "coordinator") (has "--insecure-network" .args) }}{{ $enabled = false }}{{ end }}
{{- end }}
{{- end }}
{{- if $enabled }}true{{ end }}
{{- end }}

{{/* Prints who makes the certificates: cert-manager, user or chart. It is empty without TLS. */}}
{{- define "gossipgrad.tlsSource" -}}
{{- if not (include "gossipgrad.tls" .) }}
{{- else if .Values.tls.certManager.enabled }}cert-manager
{{- else if values .Values.tls.secrets | compact }}user
{{- else }}chart
{{- end }}
{{- end }}

{{/* Takes (list ROOT WHO), and prints the name of its Secret, if it has one. WHO is coordinator, worker, submit, client or ca. */}}
{{- define "gossipgrad.tlsSecret" -}}
{{- $root := first . }}
{{- $source := include "gossipgrad.tlsSource" $root }}
{{- if eq $source "user" }}
{{- get $root.Values.tls.secrets (last .) | default "" }}
{{- else if $source }}
{{- printf "%s-%s-tls" (include "gossipgrad.fullname" $root) (last .) }}
{{- end }}
{{- end }}

{{/* Prints the role of each certificate, by its holder. */}}
{{- define "gossipgrad.tlsRoles" -}}
{coordinator: coordinator, worker: worker, submit: submit, client: admin}
{{- end }}
