{{/*
The shell script of the init container, which alone mounts the submit key. It submits the job unless another Pod has,
with the arguments in "$@". It leaves its output and exit code to the worker's container, because `kubectl logs` shows
that one, and must say why a job was refused.
*/}}
{{- define "run.submit" -}}
submit() (
  set -e
  {{- include "run.prepare" (list . "submit" "ggctl" "''") | nindent 2 }}
  {{ if include "run.jobFile" . }}printf %s "$GG_RUN_JOB_FILE" | {{ end -}}
  ggctl --server="$GG_RUN_COORDINATOR" $security --request-timeout={{ include "run.applySeconds" . }}s \
    apply --name="$GG_RUN_NAME" --key="$GG_RUN_UID" "$@"
)
{ submit "$@" 2>&1; echo $? >/run/gossipgrad-submission/code; } | tee /run/gossipgrad-submission/output
{{- end }}

{{/*
Takes (list ROOT ROLE PROGRAM FLAG), and prints the lines with which both scripts begin. They set $security to the
program's flag for the role's certificate, or to FLAG in a cluster without TLS.
*/}}
{{- define "run.prepare" -}}
{{- $root := first . }}
{{- $role := index . 1 }}
{{- $program := index . 2 -}}
fail() { echo "error: $2" >&2; exit "$1"; }
command -v {{ $program }} >/dev/null || fail 64 "the image has no {{ $program }} on its PATH: add GossipGraD's wheel to it"
security={{ last . }}
if [ "$GG_RUN_TLS" = true ]; then
  [ -f /etc/gossipgrad/{{ $role }}/tls.crt ] ||
    fail 77 "the cluster uses TLS, but Secret {{ get (include "run.secrets" $root | fromJson) $role }} is missing or has no tls.crt:
  create it from a certificate of the role {{ $role }}, or set tls.{{ $role }}Secret"
  security=--tls=/etc/gossipgrad/{{ $role }}
fi
{{- if $root.Values.files }}
cp -f /etc/gossipgrad/files/* . || fail 64 "the value files needs an image whose WORKDIR this user can write to"
{{- end }}
{{- end }}

{{/* The shell script of the worker's container: it reports the submission, and becomes one of the job's workers. */}}
{{- define "run.start" -}}
{{- $training := include "run.training" . | fromJson -}}
cat /run/gossipgrad-submission/output
read -r code </run/gossipgrad-submission/code
[ "$code" = 0 ] || exit "$code"
{{ include "run.prepare" (list . "worker" "gg-worker" "--insecure-network") }}
any=0.0.0.0
case $GG_RUN_POD_IP in *:*) any='[::]' ;; esac
exec gg-worker --coordinator="$GG_RUN_COORDINATOR" $security --job="$GG_RUN_NAME" --worker-id="$GG_RUN_POD" \
  --listen="$any:7080" --advertise-host="$GG_RUN_POD_IP" --http-listen="$any:7081" --topology=host="$GG_RUN_NODE" \
  {{- $defaults := dict "--threads" "\"$GG_RUN_CPUS\"" "--cache-dir" "/tmp/gossipgrad" "--log-format" "text" }}
  {{- if and $training.gpus (not $training.isScript) }}{{ $_ := set $defaults "--device" "cuda" }}{{ end }}
  {{- range .Values.extraArgs }}
  {{- $_ := unset $defaults (splitList "=" . | first) }}
  '{{ replace "'" "'\\''" . | replace "$" "$$" }}' \
  {{- end }}
  {{ range $flag, $value := $defaults }}{{ $flag }}={{ $value }} {{ end }}{{ if $training.isScript }}--allow-scripts {{ end }}\
  ${GG_RUN_PUBLIC_METRICS:+--public-metrics} --coordinator-timeout-seconds={{ int .Values.coordinatorTimeoutSeconds }} --grace-seconds={{ int .Values.graceSeconds }}
{{- end }}

{{/* Prints the job file. ggctl needs one, even without fields, unless a command follows `--`. */}}
{{- define "run.jobFile" -}}
{{- if .Values.jobFile }}
{{- .Values.jobFile }}
{{- else if not (and .Values.command (kindIs "slice" .Values.command)) -}}
{apiVersion: gossipgrad.dev/v1, kind: TrainingJob, spec: {}}
{{- end }}
{{- end }}

{{/* Prints the timeout of `ggctl apply`, which also waits for the Pods of a deleted Job of the same name to end. */}}
{{- define "run.applySeconds" -}}
{{ max .Values.coordinatorTimeoutSeconds (add .Values.graceSeconds 20) }}
{{- end }}

{{/* Prints the list of arguments that describe the job to `ggctl apply`. */}}
{{- define "run.applyArguments" -}}
{{- $training := include "run.training" . | fromJson }}
{{- if include "run.jobFile" . }}
- "--filename=-"
{{- end }}
{{- range $path, $value := $training.sets }}
- {{ include "run.literal" (printf "--set=%s=%s" $path $value) }}
{{- end }}
{{- if and .Values.command (kindIs "slice" .Values.command) }}
{{- range prepend .Values.command "--" }}
- {{ include "run.literal" . }}
{{- end }}
{{- end }}
{{- end }}
