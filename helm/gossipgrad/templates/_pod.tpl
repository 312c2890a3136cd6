{{/*
The Pod of a daemon: what coordinator and workers have in common. What they differ in comes from the templates
gossipgrad.COMPONENT.{image,args,env,annotations,resources,security,volumes,mounts,pod}.
*/}}

{{/* Takes (list ROOT COMPONENT RESTART-POLICY). */}}
{{- define "gossipgrad.pod" -}}
{{- $root := first . }}
{{- $component := index . 1 }}
{{- $values := index $root.Values $component }}
{{- $tls := include "gossipgrad.tls" $root | empty | not }}
{{- $part := printf "gossipgrad.%s.%%s" $component -}}
metadata:
  labels:
    {{- $selected := include "gossipgrad.selectorLabels" (list $root $component) | fromYaml }}
    {{- merge $selected (default dict $values.podLabels) (default dict $root.Values.commonLabels) | toYaml | nindent 4 }}
  annotations:
    kubectl.kubernetes.io/default-container: {{ $component }}
    {{- with merge (dict) (default dict $values.podAnnotations) (include (printf $part "annotations") $root | fromYaml) }}
    {{- omit . "kubectl.kubernetes.io/default-container" | toYaml | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "gossipgrad.serviceAccountName" (list $root $component) | quote }}
  automountServiceAccountToken: false
  # Variables with the names of services would clash with those of the daemons.
  enableServiceLinks: false
  restartPolicy: {{ last . }}
  terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
  securityContext:
    {{- $user := include "gossipgrad.podSecurity" $root | fromYaml }}
    {{- mergeOverwrite $user (default dict $values.podSecurityContext) | toYaml | nindent 4 }}
  {{- with $root.Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with include (printf $part "pod") $root | trim }}
  {{- . | nindent 2 }}
  {{- end }}
  {{- range $key := list "priorityClassName" "schedulerName" "runtimeClassName" "nodeSelector" "affinity" "topologySpreadConstraints" "hostAliases" "dnsConfig" "initContainers" "resourceClaims" "schedulingGroup" }}
  {{- with index $values $key }}
  {{ $key }}:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  containers:
    - name: {{ $component }}
      image: {{ include (printf $part "image") $root | quote }}
      imagePullPolicy: {{ $root.Values.image.pullPolicy }}
      command: [{{ ternary "gg-coordinator" "gg-worker" (eq $component "coordinator") }}]
      args:
        {{- include (printf $part "args") $root | nindent 8 }}
        - --log-format={{ $root.Values.log.format }}
        - --log-level={{ $root.Values.log.level }}
        - {{ ternary "--tls=/etc/gossipgrad/tls" "--insecure-network" $tls }}
        {{- if $root.Values.monitoring.scrape.enabled }}
        - --public-metrics
        {{- end }}
        {{- with $values.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with include "gossipgrad.env" (merge (dict) (default dict $values.extraEnv) (include (printf $part "env") $root | fromYaml)) }}
      env:
        {{- . | trim | nindent 8 }}
      {{- end }}
      {{- with $values.extraEnvFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
        {{- if eq $component "worker" }}
        {{- range $index, $source := . }}
        {{- with $source.secretRef }}
        - prefix: {{ printf "GOSSIPGRAD_MASK_%d_%s" $index (default "" $source.prefix) | quote }}
          secretRef: {{ toJson . }}
        {{- end }}
        {{- end }}
        {{- end }}
      {{- end }}
      ports:
        {{- range $name, $port := $values.ports }}
        - name: {{ $name }}
          containerPort: {{ int $port }}
        {{- end }}
      {{- range $probe, $default := dict
            "startupProbe" (dict "path" "/livez" "failureThreshold" 60 "periodSeconds" 2)
            "livenessProbe" (dict "path" "/livez" "failureThreshold" 3 "periodSeconds" 10 "timeoutSeconds" 5)
            "readinessProbe" (dict "path" "/readyz" "failureThreshold" 2 "periodSeconds" 5 "timeoutSeconds" 5) }}
      {{ $probe }}:
        httpGet: {path: {{ $default.path }}, port: http}
        {{- mergeOverwrite (omit $default "path") (index $values $probe | default dict) | toYaml | nindent 8 }}
      {{- end }}
      {{- with $values.lifecycle }}
      lifecycle:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      resources:
        {{- include (printf $part "resources") $root | nindent 8 }}
      securityContext:
        {{- $closed := include "gossipgrad.containerSecurity" $root | fromYaml }}
        {{- $closed = mergeOverwrite $closed (include (printf $part "security") $root | fromYaml) (default dict $values.securityContext) }}
        {{- toYaml $closed | nindent 8 }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        {{- include (printf $part "mounts") $root | nindent 8 }}
        {{- if $tls }}
        - {name: tls, mountPath: /etc/gossipgrad/tls, readOnly: true}
        {{- end }}
        {{- with $values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with $values.sidecars }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    {{- with include (printf $part "volumes") $root | trim }}
    {{- . | nindent 4 }}
    {{- end }}
    {{- if $tls }}
    - name: tls
      secret:
        secretName: {{ include "gossipgrad.tlsSecret" (list $root $component) | quote }}
        defaultMode: 0440
    {{- end }}
    {{- with $values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{/* The user of the images, and nothing that a program does not need: for Pods, and for their containers. */}}
{{- define "gossipgrad.podSecurity" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- define "gossipgrad.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}
{{/* Takes a map of names to texts or {valueFrom: ...}; prints a list in which each name is once. */}}
{{- define "gossipgrad.env" -}}
{{- range $name, $value := . }}
- name: {{ $name }}
  {{- if kindIs "map" $value }}
  {{- toYaml $value | nindent 2 }}
  {{- else }}
  {{- /* toString would write 10000000 as 1e+07. */}}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes (list ROOT COMPONENT), and prints the spec of its claim. */}}
{{- define "gossipgrad.claimSpec" -}}
{{- $persistence := (index (first .).Values (last .)).persistence -}}
accessModes:
  {{- toYaml $persistence.accessModes | nindent 2 }}
{{- with $persistence.storageClass }}
storageClassName: {{ ternary "" . (eq . "-") | quote }}
{{- end }}
resources:
  requests:
    storage: {{ include "gossipgrad.claimSize" . | quote }}
{{- end }}
