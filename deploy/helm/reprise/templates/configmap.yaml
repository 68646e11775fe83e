apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "reprise.fullname" . }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
data:
  {{- range (include "reprise.groups" . | fromYaml).groups }}
  {{ .component }}.conf: {{ include "reprise.configuration" (set . "root" $) | toYaml | indent 2 | trim }}
  {{- end }}
  {{- if .Values.sentinel.enabled }}
  sentinel.conf: {{ .Values.sentinel.configuration | toYaml | indent 2 | trim }}
  {{- end }}
