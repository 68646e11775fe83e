{{/* These take a group with `root` and `values`. The image's entrypoint does the rest: see docs/reference/containers.md. */}}

{{- define "reprise.server" -}}
name: reprise
{{ include "reprise.container" . }}
args: {{ concat (list "reprise-server" (printf "/etc/reprise/%s.conf" .component)) .values.extraFlags | toJson }}
env:
  {{- include "reprise.sharedEnv" . | nindent 2 }}
  - {name: REPRISE_METRICS_PORT, value: "{{ ternary 9121 0 .values.metrics.enabled }}"}
  {{- if .values.auth.enabled }}
  - {name: REPRISE_PASSWORD, valueFrom: {{ include "reprise.password" . }}}
  {{- end }}
  {{- with .values.disableCommands }}
  - {name: REPRISE_DISABLE_COMMANDS, value: {{ join "," . | quote }}}
  {{- end }}
  {{- if eq .component "cluster" }}
  - {name: REPRISE_NODES, value: {{ include "reprise.hosts" . | quote }}}
  - {name: REPRISE_CLUSTER_REPLICAS, value: "{{ .values.cluster.replicas }}"}
  - {name: REPRISE_CLUSTER_CREATOR, value: first}
  - {name: REPRISE_CLUSTER_ANNOUNCE_HOSTNAME, value: $(POD_HOST)}
  - {name: REPRISE_CLUSTER_PREFERRED_ENDPOINT_TYPE, value: hostname}
  {{- else }}
  - {name: REPRISE_REPLICA_IP, value: $(POD_HOST)}
  {{- end }}
  {{- if eq .values.architecture "group" }}
  - {name: REPRISE_GROUP_MEMBERS, value: {{ include "reprise.allHosts" .root | quote }}}
  - {name: REPRISE_GROUP_NAME, value: {{ quote .values.group.name }}}
  - {name: REPRISE_GROUP_WITNESS, value: "{{ eq .component "witness" }}"}
  {{- end }}
  {{- if eq .component "replica" }}
  - {name: REPRISE_REPLICATION_MODE, value: replica}
  - {name: REPRISE_MASTER_HOST, value: {{ include "reprise.fullname" .root }}-master-0.{{ include "reprise.domain" .root }}}
  {{- end }}
  {{- if .values.tls.enabled }}{{ include "reprise.tlsEnv" (list .values.tls "REPRISE_TLS") | nindent 2 }}{{ end }}
  {{- with .values.extraEnvVars }}{{ toYaml . | nindent 2 }}{{ end }}
ports:
  - {name: redis, containerPort: 6379}
  {{- if eq .component "cluster" }}
  - {name: bus, containerPort: 16379}
  {{- end }}
  {{- if .values.metrics.enabled }}
  - {name: metrics, containerPort: 9121}
  {{- end }}
resources: {{ toJson .values.resources }}
{{- if or .values.sentinel.enabled (eq .values.architecture "cluster" "group") }}
lifecycle:
  preStop: {exec: {command: [reprise-hand-over]}}
{{- end }}
{{- end -}}

{{- define "reprise.sentinel" -}}
name: sentinel
{{ include "reprise.container" . }}
args: [reprise-sentinel, /etc/reprise/sentinel.conf]
env:
  {{- include "reprise.sharedEnv" . | nindent 2 }}
  - {name: REPRISE_METRICS_PORT, value: "{{ ternary 9122 0 .values.metrics.enabled }}"}
  - {name: REPRISE_DATA_DIR, value: /data/sentinel}
  - {name: REPRISE_MASTER_HOST, value: {{ .name }}-0.{{ include "reprise.domain" .root }}}
  - {name: REPRISE_SENTINEL_SERVERS, value: $(REPRISE_SENTINEL_HOST)}
  - {name: REPRISE_SENTINEL_ANNOUNCE_IP, value: $(POD_HOST)}
  - {name: REPRISE_SENTINEL_ANNOUNCE_HOSTNAMES, value: "yes"}
  {{- with .values.sentinel }}
  - {name: REPRISE_SENTINEL_QUORUM, value: "{{ int .quorum }}"}
  - {name: REPRISE_SENTINEL_DOWN_AFTER_MILLISECONDS, value: "{{ int .downAfterMilliseconds }}"}
  - {name: REPRISE_SENTINEL_FAILOVER_TIMEOUT, value: "{{ int .failoverTimeout }}"}
  - {name: REPRISE_SENTINEL_PARALLEL_SYNCS, value: "{{ int .parallelSyncs }}"}
  {{- end }}
  {{- if .values.tls.enabled }}{{ include "reprise.tlsEnv" (list .values.tls "REPRISE_SENTINEL_TLS") | nindent 2 }}{{ end }}
ports:
  - {name: sentinel, containerPort: 26379}
  {{- if .values.metrics.enabled }}
  - {name: sentinel-http, containerPort: 9122}
  {{- end }}
resources: {{ toJson .values.sentinel.resources }}
{{- end -}}

{{- define "reprise.container" -}}
image: {{ include "reprise.image" .root | quote }}
imagePullPolicy: {{ .values.image.pullPolicy }}
securityContext: {{ toJson .values.containerSecurityContext }}
# A server may wait for a failover before it starts.
startupProbe: {exec: {command: [reprise-healthcheck, live]}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 900}
livenessProbe: {exec: {command: [reprise-healthcheck, live]}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
readinessProbe: {exec: {command: [reprise-healthcheck, ready]}, periodSeconds: 5, timeoutSeconds: 5}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: configuration, mountPath: /etc/reprise}
  {{- if .values.tls.enabled }}
  - {name: tls, mountPath: /etc/reprise-tls}
  {{- end }}
  {{- with .values.extraVolumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end -}}

{{- define "reprise.sharedEnv" -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: POD_HOST, value: $(POD_NAME).{{ include "reprise.domain" .root }}}
{{- if .values.auth.enabled }}
- {name: REPRISE_MASTER_PASSWORD, valueFrom: {{ include "reprise.password" . }}}
- {name: REDISCLI_AUTH, valueFrom: {{ include "reprise.password" . }}}
{{- end }}
{{- if .values.sentinel.enabled }}
- {name: REPRISE_MASTER_SET, value: {{ quote .values.sentinel.masterSet }}}
- {name: REPRISE_SENTINEL_HOST, value: {{ include "reprise.hosts" . | quote }}}
{{- if and .values.auth.enabled .values.auth.sentinel }}
- {name: REPRISE_SENTINEL_PASSWORD, valueFrom: {{ include "reprise.password" . }}}
{{- end }}
{{- end }}
{{- end -}}

{{- define "reprise.password" -}}
{{ dict "secretKeyRef" (dict "name" (include "reprise.secretName" .root) "key" (include "reprise.secretKey" .root)) | toJson }}
{{- end -}}

{{/* Takes the values of `tls` and the prefix of the variables. */}}
{{- define "reprise.tlsEnv" -}}
{{- $tls := first . }}{{ $prefix := last . -}}
- {name: {{ $prefix }}_ENABLED, value: "yes"}
- {name: {{ $prefix }}_AUTH_CLIENTS, value: "{{ $tls.authClients }}"}
- {name: {{ $prefix }}_CERT_FILE, value: "/etc/reprise-tls/{{ $tls.certFilename }}"}
- {name: {{ $prefix }}_KEY_FILE, value: "/etc/reprise-tls/{{ $tls.certKeyFilename }}"}
- {name: {{ $prefix }}_CA_FILE, value: "/etc/reprise-tls/{{ $tls.certCAFilename }}"}
{{- end -}}
