{{/*
Works out the training job from the values, and prints it as JSON:
  sets      the fields to pass to `ggctl apply --set`, by their dotted paths
  fields    those, and the fields of the job file
  isScript  whether the job has a command
  gpus      the GPUs of a Pod
The job file itself reaches ggctl as text, so that errors name its lines.
*/}}
{{- define "run.training" -}}
{{- $file := dict }}
{{- $parsed := .Values.jobFile | default "" | fromYaml }}
{{- if and .Values.jobFile (not (contains ":" .Values.jobFile)) }}
{{- fail "jobFile takes the text of a job file, not its path: use --set-file jobFile=PATH" }}
{{- end }}
{{- with $parsed.Error }}{{ fail (print "jobFile is not valid YAML; `ggctl validate` says more: " .) }}{{ end }}
{{- if kindIs "map" $parsed.spec }}{{ include "run.flatten" (list $file "" $parsed.spec) }}{{ end }}
{{- if not (or .Values.command .Values.jobFile .Values.job) }}
{{- fail "nothing to train: use --set command='python train.py', or --set-file jobFile=job.yaml" }}
{{- end }}

{{- $given := dict }}
{{- include "run.flatten" (list $given "" .Values.job) }}
{{- $sets := dict }}
{{- range $path, $value := $given }}{{ $_ := set $sets (trimPrefix "spec." $path) $value }}{{ end }}
{{- if and .Values.command (kindIs "string" .Values.command) }}
{{- /* ggctl would expand variables in a field, but not in a command that is a list. */}}
{{- $_ := set $sets "script.command" (replace "$" "$$" .Values.command) }}
{{- end }}
{{- if .Values.ddp }}{{ $_ := set $sets "script.ddp" true }}{{ end }}
{{- if not (kindIs "invalid" .Values.processes) }}{{ $_ := set $sets "script.processes" .Values.processes }}{{ end }}
{{- $fields := deepCopy $file }}
{{- range $path, $value := $sets }}{{ $_ := set $fields $path $value }}{{ end }}
{{- $isScript := or .Values.command (get $fields "script.command") | empty | not }}

{{- /* Like `ggctl submit --workers`, the value `workers` replaces both bounds of the job file. */}}
{{- $min := .Values.minWorkers | default (get (empty .Values.workers | ternary $fields $sets) "workers.min") }}
{{- $max := .Values.workers | default (get $fields "workers.max") | default (max 2 (int $min)) }}
{{- $min = $min | default $max }}
{{- if or (lt (int $min) 1) (gt (int $min) (int $max)) }}
{{- fail (printf "the run would have %v workers and need %v: set workers and minWorkers" $max $min) }}
{{- end }}
{{- $_ := set $sets "workers.min" (int $min) }}
{{- $_ := set $sets "workers.max" (int $max) }}
{{- $_ := set $sets "workers.dedicated" true }}

{{- $defaults := dict }}
{{- $gpus := .Values.gpus | default (dig "limits" "nvidia.com/gpu" 0 (default dict .Values.resources)) | int }}
{{- if and (gt $gpus 1) $isScript }}
{{- $_ := set $defaults "script.processes" $gpus }}
{{- else if gt $gpus 1 }}
{{- fail "a worker of a built-in job uses one GPU: set gpus=1, and more workers" }}
{{- end }}
{{- /* A Pod's disk ends with the Pod, so the coordinator keeps both. A DDP program chooses its own paths. */}}
{{- if not (get $fields "script.ddp") }}
{{- $_ := set $defaults "checkpoint.folder" "/var/lib/gossipgrad/checkpoints" }}
{{- $_ := set $defaults "model.output" "/var/lib/gossipgrad/model.safetensors" }}
{{- end }}
{{- range $path, $upload := dict "checkpoint.folder" "checkpoint.upload" "model.output" "model.upload" }}
{{- if get (hasKey $fields $path | ternary $fields $defaults) $path }}{{ $_ := set $defaults $upload true }}{{ end }}
{{- end }}
{{- range $path, $value := $defaults }}
{{- if not (hasKey $fields $path) }}{{ $_ := set $sets $path $value }}{{ end }}
{{- end }}

{{- range $path, $value := $sets }}{{ $_ := set $fields $path $value }}{{ end }}
{{- /* JSON would round large integers, such as seeds. */}}
{{- range $path, $value := $sets }}{{ $_ := set $sets $path (include "run.text" $value) }}{{ end }}
{{- dict "sets" $sets "fields" $fields "isScript" $isScript "gpus" $gpus | toJson }}
{{- end }}

{{/* Prints `files` as JSON, by file name. --set-file splits a name at its dots, which this undoes. */}}
{{- define "run.files" -}}
{{- $files := dict }}
{{- include "run.flatten" (list $files "" .Values.files) }}
{{- range $name, $text := $files }}
{{- if not (and (regexMatch "^[A-Za-z0-9_][A-Za-z0-9_.-]*$" $name) (kindIs "string" $text)) }}
{{- fail (printf "files.%s must be a text file with a plain name; put directories into the image" $name) }}
{{- end }}
{{- if eq (base $text) $name }}
{{- fail (printf "files.%s takes the file's text, not its path: use --set-file" $name) }}
{{- end }}
{{- end }}
{{- toJson $files }}
{{- end }}
