{{- /* Combinations of values that values.schema.json cannot refuse with a clear message. */ -}}
{{- with .Values }}
{{- if .sentinel.enabled }}
  {{- if ne .architecture "replication" }}{{ fail "sentinel.enabled needs architecture=replication" }}{{ end }}
  {{- if lt (int .replica.replicaCount) 3 }}{{ fail "sentinels need replica.replicaCount of at least 3" }}{{ end }}
  {{- if ge (int .sentinel.quorum) (int .replica.replicaCount) }}
    {{- fail "sentinel.quorum must be less than replica.replicaCount: the primary's sentinel fails with its pod" }}
  {{- end }}
{{- end }}
{{- if (.witness).enabled }}
  {{- if ne .architecture "group" }}{{ fail "witness.enabled needs architecture=group" }}{{ end }}
  {{- if mod (int .group.members) 2 }}{{ fail "a witness needs an even number of group.members" }}{{ end }}
{{- else if eq .architecture "group" }}
  {{- if lt (int .group.members) 3 }}{{ fail "group.members must be at least 3, or 2 with witness.enabled" }}{{ end }}
{{- end }}
{{- if and (eq .architecture "cluster") (lt (int .cluster.nodes) (int (mul 3 (add1 .cluster.replicas)))) }}
  {{- fail "cluster.nodes must be at least 3 × (1 + cluster.replicas)" }}
{{- end }}
{{- if and .tls.enabled (not .tls.existingSecret) }}{{ fail "tls.enabled needs tls.existingSecret" }}{{ end }}
{{- if and .metrics.serviceMonitor.enabled (not .metrics.enabled) }}
  {{- fail "metrics.serviceMonitor.enabled needs metrics.enabled" }}
{{- end }}
{{- if and .metrics.prometheusRule.enabled (not .metrics.serviceMonitor.enabled) }}
  {{- fail "metrics.prometheusRule.enabled needs metrics.serviceMonitor.enabled" }}
{{- end }}
{{- end }}
