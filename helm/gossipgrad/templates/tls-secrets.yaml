{{- /*
The chart's own CA and certificates, valid for ten years. Each is made once, and then read back from its Secret. Like
the claims, the Secrets outlive the release.
*/}}
{{- if eq (include "gossipgrad.tlsSource" .) "chart" }}
{{- $days := 3650 }}
{{- $ca := (lookup "v1" "Secret" .Release.Namespace (include "gossipgrad.tlsSecret" (list . "ca"))).data }}
{{- if not $ca }}
{{- $made := genCAWithKey (printf "%s-ca" (include "gossipgrad.fullname" .)) $days (genPrivateKey "ecdsa") }}
{{- $ca = dict "ca.crt" (b64enc $made.Cert) "ca.key" (b64enc $made.Key) }}
{{- end }}
{{- $secrets := dict "ca" $ca }}
{{- range $who, $role := include "gossipgrad.tlsRoles" . | fromYaml }}
{{- $files := (lookup "v1" "Secret" $.Release.Namespace (include "gossipgrad.tlsSecret" (list $ $who))).data | default dict }}
{{- if ne (get $files "ca.crt") (get $ca "ca.crt") }}
{{- /* Helm cannot set an organisation, so the common name is the role. */}}
{{- $issuer := buildCustomCert (get $ca "ca.crt") (get $ca "ca.key") }}
{{- $made := genSignedCertWithKey (print "gossipgrad:" $role) nil nil $days $issuer (genPrivateKey "ecdsa") }}
{{- $files = dict "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key) "ca.crt" (get $ca "ca.crt") }}
{{- end }}
{{- $_ := set $secrets $who $files }}
{{- end }}
{{- range $who, $files := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- $name := include "gossipgrad.tlsSecret" (list $ $who) }}
  {{- include "gossipgrad.metadata" (list $ $who $name (dict) (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
data:
  {{- toYaml $files | nindent 2 }}
{{- end }}
{{- end }}
