{{/*
The shell script of every Pod: it submits the job unless another Pod has, and becomes one of its workers.
One container does both, so that `kubectl logs` also shows why a job was refused. The user's command arrives in "$@".
*/}}
{{- define "run.start" -}}
{{- $training := include "run.training" . | fromJson }}
{{- $secrets := include "run.secrets" . | fromJson -}}
fail() { echo "error: $2" >&2; exit "$1"; }
command -v gg-worker >/dev/null || fail 64 "the image has no gg-worker on its PATH: add GossipGraD's wheel to it"
submit_security='' worker_security=--insecure-network
if [ "$GG_RUN_TLS" = true ]; then
  {{- range $role, $secret := $secrets }}
  [ -f /etc/gossipgrad/{{ $role }}/tls.crt ] ||
    fail 77 "the cluster uses TLS, but Secret {{ $secret }} is missing or has no tls.crt:
  create it from a certificate of the role {{ $role }}, or set tls.{{ $role }}Secret"
  {{ $role }}_security=--tls=/etc/gossipgrad/{{ $role }}
  {{- end }}
fi
{{- if .Values.files }}
cp -f /etc/gossipgrad/files/* . || fail 64 "the value files needs an image whose WORKDIR this user can write to"
{{- end }}
{{ if include "run.jobFile" . }}printf %s "$GG_RUN_JOB_FILE" | {{ end -}}
ggctl --server="$GG_RUN_COORDINATOR" $submit_security --request-timeout={{ include "run.applySeconds" . }}s \
  apply --name="$GG_RUN_NAME" --key="$GG_RUN_UID" "$@"
exec gg-worker --coordinator="$GG_RUN_COORDINATOR" $worker_security --job="$GG_RUN_NAME" --worker-id="$GG_RUN_POD" \
  --listen=0.0.0.0:7080 --advertise-host="$GG_RUN_POD_IP" --http-listen=0.0.0.0:7081 --topology=host="$GG_RUN_NODE" \
  {{- $defaults := dict "--threads" "\"$GG_RUN_CPUS\"" "--cache-dir" "/tmp/gossipgrad" "--log-format" "text" }}
  {{- if and $training.gpus (not $training.isScript) }}{{ $_ := set $defaults "--device" "cuda" }}{{ end }}
  {{- range .Values.extraArgs }}
  {{- $_ := unset $defaults (splitList "=" . | first) }}
  '{{ replace "'" "'\\''" . | replace "$" "$$" }}' \
  {{- end }}
  {{ range $flag, $value := $defaults }}{{ $flag }}={{ $value }} {{ end }}{{ if $training.isScript }}--allow-scripts {{ end }}\
  --coordinator-timeout-seconds={{ int .Values.coordinatorTimeoutSeconds }} --grace-seconds={{ int .Values.graceSeconds }}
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
