{{/* At most 43 characters: Kubernetes adds a hash to "NAME-replicas" for a label, which has room for 63. */}}
{{- define "reprise.fullname" -}}
{{- $name := .Values.nameOverride | default .Chart.Name -}}
{{- $both := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $both | trunc 43 | trimSuffix "-" -}}
{{- end -}}

{{- define "reprise.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "reprise.labels" -}}
{{ include "reprise.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "reprise.image" -}}
{{- with .Values.image -}}
{{ with .registry }}{{ . }}/{{ end }}{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag }}{{ end }}
{{- end -}}
{{- end -}}

{{- define "reprise.secretName" -}}
{{ .Values.auth.existingSecret | default (include "reprise.fullname" .) }}
{{- end -}}

{{- define "reprise.secretKey" -}}
{{ empty .Values.auth.existingSecret | ternary "redis-password" .Values.auth.existingSecretPasswordKey }}
{{- end -}}

{{/* What follows the name of a pod in its host name. */}}
{{- define "reprise.domain" -}}
{{ include "reprise.fullname" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The groups of equal pods, each a StatefulSet, with a Service if it has clients. `overrides` is the key of its own values. */}}
{{- define "reprise.groups" -}}
{{- $name := include "reprise.fullname" . -}}
groups:
{{- if eq .Values.architecture "group" }}
  - {component: member, name: "{{ $name }}-member", service: "{{ $name }}", count: {{ .Values.group.members }}, overrides: none}
{{- if .Values.witness.enabled }}
  - {component: witness, name: "{{ $name }}-witness", count: 1, overrides: witness}
{{- end }}
{{- else if eq .Values.architecture "cluster" }}
  - {component: cluster, name: "{{ $name }}", service: "{{ $name }}", count: {{ .Values.cluster.nodes }}, overrides: none}
{{- else if .Values.sentinel.enabled }}
  - {component: node, name: "{{ $name }}-node", service: "{{ $name }}", count: {{ .Values.replica.replicaCount }}, overrides: replica}
{{- else }}
  - {component: master, name: "{{ $name }}-master", service: "{{ $name }}-master", count: 1, overrides: master}
{{- if eq .Values.architecture "replication" }}
  - {component: replica, name: "{{ $name }}-replicas", service: "{{ $name }}-replicas", count: {{ .Values.replica.replicaCount }}, overrides: replica}
{{- end }}
{{- end }}
{{- end -}}

{{/* The host names of all pods. */}}
{{- define "reprise.allHosts" -}}
{{- range $index, $pods := (include "reprise.groups" . | fromYaml).groups -}}
{{ if $index }} {{ end }}{{ include "reprise.hosts" (set $pods "root" $) }}
{{- end -}}
{{- end -}}

{{/* The templates below take a group, with the chart's context as `root`. */}}

{{- define "reprise.hosts" -}}
{{- range $index := until (int .count) -}}
{{ if $index }} {{ end }}{{ $.name }}-{{ $index }}.{{ include "reprise.domain" $.root }}
{{- end -}}
{{- end -}}

{{/* The chart's values, with those of `master`, `replica` or `witness` over them. */}}
{{- define "reprise.groupValues" -}}
{{ mergeOverwrite (deepCopy .root.Values) (get .root.Values .overrides | default dict | deepCopy) | toYaml }}
{{- end -}}

{{/* Prints "yes" if the shards of a cluster are groups. */}}
{{- define "reprise.groupShards" -}}
{{- $values := .root.Values -}}
{{- $installed := dig "data" "cluster.conf" "" (lookup "v1" "ConfigMap" .root.Release.Namespace (include "reprise.fullname" .root)) -}}
{{- if kindIs "bool" $values.cluster.groupShards -}}
  {{- if $values.cluster.groupShards }}yes{{ end -}}
{{- else if $installed -}}
  {{- if regexMatch `(?m)^group-shards yes$` $installed }}yes{{ end -}}
{{- else if $values.persistence.enabled -}}
  {{- $own := list $values.commonConfiguration $values.configuration $values.extraFlags $values.extraEnvVars | toYaml -}}
  {{- if not (regexMatch `(?i)(appendonly|AOF_ENABLED\s+value:)[\s"'\\-]+(no|false|0)\b` $own) }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* The chart's lines come first, so that each stays until the user sets that very directive. */}}
{{- define "reprise.configuration" -}}
appendonly yes
{{ if eq .component "cluster" -}}
{{ if include "reprise.groupShards" . -}}
group-shards yes
{{ end -}}
cluster-node-timeout 5000
cluster-rebalance {{ .root.Values.cluster.rebalance }}
cluster-rebalance-replicas {{ .root.Values.cluster.replicas }}
{{ end -}}
{{ .root.Values.commonConfiguration }}
{{ (include "reprise.groupValues" . | fromYaml).configuration }}
{{- end -}}
