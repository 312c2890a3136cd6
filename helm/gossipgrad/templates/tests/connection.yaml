{{- if or (not (include "gossipgrad.tls" .)) (include "gossipgrad.tlsSecret" (list . "client")) }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "gossipgrad.test.metadata" (list . "connection" 1) | nindent 2 }}
spec:
  {{- include "gossipgrad.ggctl.spec" (list . (dict) "get" "workers" "--output=wide") | nindent 2 }}
{{- end }}
