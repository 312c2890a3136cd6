{{/* A Pod that runs ggctl, on the kind of node that the coordinator has. Takes (list ROOT VOLUME ARGUMENTS...); VOLUME, which may be empty, is seen as /ITS-NAME. */}}
{{- define "gossipgrad.ggctl.spec" -}}
{{- $root := first . }}
{{- $volume := index . 1 }}
{{- $secret := include "gossipgrad.tlsSecret" (list $root "client") -}}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- include "gossipgrad.podSecurity" $root | nindent 2 }}
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key := list "nodeSelector" "tolerations" }}
{{- with index $root.Values.coordinator $key }}
{{ $key }}:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
containers:
  - name: ggctl
    image: {{ include "gossipgrad.image" (list $root "") | quote }}
    imagePullPolicy: {{ $root.Values.image.pullPolicy }}
    command: [ggctl]
    args:
      - --server={{ include "gossipgrad.coordinator.name" $root }}:{{ $root.Values.coordinator.ports.grpc }}
      {{- if $secret }}
      - --tls=/etc/gossipgrad/tls
      {{- end }}
      {{- slice . 2 | toYaml | nindent 6 }}
    env:
      - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {memory: 256Mi}
    securityContext:
      {{- include "gossipgrad.containerSecurity" $root | nindent 6 }}
    {{- if or $volume $secret }}
    volumeMounts:
      {{- if $volume }}
      - {name: {{ $volume.name }}, mountPath: /{{ $volume.name }}}
      {{- end }}
      {{- if $secret }}
      - {name: tls, mountPath: /etc/gossipgrad/tls, readOnly: true}
      {{- end }}
    {{- end }}
{{- if or $volume $secret }}
volumes:
  {{- if $volume }}
  - {{ toJson $volume }}
  {{- end }}
  {{- if $secret }}
  - name: tls
    secret:
      secretName: {{ $secret | quote }}
      defaultMode: 0440
  {{- end }}
{{- end }}
{{- end }}
