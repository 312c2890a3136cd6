{{- $manager := .Values.tls.certManager }}
{{- if eq (include "gossipgrad.tlsSource" .) "cert-manager" }}
{{- $full := include "gossipgrad.fullname" . }}
{{- $issuer := $manager.issuerRef }}
{{- if not $issuer.name }}
{{- $issuer = dict "name" (printf "%s-ca" $full) "kind" "Issuer" "group" "cert-manager.io" }}
# An authority for this cluster alone: whoever has a certificate of it gets in.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "gossipgrad.metadata" (list . "ca" (printf "%s-self-signed" $full) (dict) (dict)) | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "gossipgrad.metadata" (list . "ca" (printf "%s-ca" $full) (dict) (dict)) | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $full }}-ca
  secretName: {{ $full }}-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $full }}-self-signed, kind: Issuer, group: cert-manager.io}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "gossipgrad.metadata" (list . "ca" (printf "%s-ca" $full) (dict) (dict)) | nindent 2 }}
spec:
  ca:
    secretName: {{ $full }}-ca
{{- end }}
{{- range $who, $role := include "gossipgrad.tlsRoles" . | fromYaml }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "gossipgrad.metadata" (list $ $who (printf "%s-%s" $full $who) (dict) (dict)) | nindent 2 }}
spec:
  secretName: {{ include "gossipgrad.tlsSecret" (list $ $who) }}
  # Name and role: daemons know each other by these, not by host names.
  commonName: {{ $who }}
  subject: {organizations: ["gossipgrad:{{ $role }}"]}
  # For issuers that want one.
  dnsNames: [{{ $full }}-{{ $who }}]
  usages: [client auth, server auth]
  duration: {{ $manager.duration }}
  renewBefore: {{ $manager.renewBefore }}
  # The coordinator derives the keys of running jobs from its own.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $issuer.name | quote }}, kind: {{ $issuer.kind }}, group: {{ $issuer.group | quote }}}
{{- end }}
{{- end }}
