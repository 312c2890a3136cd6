{{/* These templates let a release of an earlier chart be upgraded. */}}

{{/* Takes a map, and prints it as YAML without its nulls. Helm removes these itself, except after --reuse-values. */}}
{{- define "gossipgrad.withoutNulls" -}}
{{- $result := dict }}
{{- range $key, $value := . }}
{{- if kindIs "map" $value }}
{{- $_ := set $result $key (include "gossipgrad.withoutNulls" $value | fromYaml) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $result $key $value }}
{{- end }}
{{- end }}
{{- toYaml $result }}
{{- end }}

{{/*
Prints the lists bucketEgress and credentialEgress as JSON. A list is missing from the values if the user has set it to
null, which means no rules, or if --reuse-values has brought defaults that lack it.
*/}}
{{- define "gossipgrad.bucketEgress" -}}
{{- $lists := dict }}
{{- range $name, $default := include "gossipgrad.bucketEgress.defaults" . | fromYaml }}
{{- $isGiven := or $.Values.defaultsVersion (hasKey $.Values.networkPolicy $name) }}
{{- $_ := set $lists $name (empty $isGiven | ternary $default (get $.Values.networkPolicy $name | default list)) }}
{{- end }}
{{- toJson $lists }}
{{- end }}

{{/* Keep these equal to values.yaml, which templates cannot read. */}}
{{- define "gossipgrad.bucketEgress.defaults" -}}
bucketEgress:
  - ports: [{protocol: TCP, port: 443}]
credentialEgress:
  - to: [{ipBlock: {cidr: 169.254.170.23/32}}, {ipBlock: {cidr: "fd00:ec2::23/128"}}]
    ports: [{protocol: TCP, port: 80}]
{{- end }}

{{/*
Takes (list ROOT COMPONENT), and prints the `containers` and `claims` of its StatefulSet that is being upgraded, as JSON.
Both are empty at an installation, and if Helm sees no cluster. The root context keeps the answer, since each lookup is
a request.
*/}}
{{- define "gossipgrad.existing" -}}
{{- $root := first . }}
{{- $key := print "existing-" (last .) }}
{{- if and $root.Release.IsUpgrade (not (hasKey $root $key)) }}
{{- $name := include (printf "gossipgrad.%s.name" (last .)) $root }}
{{- $spec := (lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name).spec | default dict }}
{{- /* Whoever enlarges a claim deletes the StatefulSet, and leaves its Pod. */}}
{{- $pod := or $spec.template (lookup "v1" "Pod" $root.Release.Namespace (print $name "-0")) }}
{{- $_ := set $root $key (dict "containers" (dig "spec" "containers" list $pod) "claims" $spec.volumeClaimTemplates) }}
{{- end }}
{{- get $root $key | default dict | toJson }}
{{- end }}

{{/*
Takes (list ROOT COMPONENT), and prints the size of its claim. Kubernetes refuses a change to it, so the default applies
only to a new StatefulSet. The default is what gg-coordinator --files-gib allows.
*/}}
{{- define "gossipgrad.claimSize" -}}
{{- $size := "100Gi" }}
{{- range (include "gossipgrad.existing" . | fromJson).claims }}
{{- $size = .spec.resources.requests.storage }}
{{- end }}
{{- (index (first .).Values (last .)).persistence.size | default $size }}
{{- end }}
