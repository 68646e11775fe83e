{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $name := include "reprise.fullname" . }}
{{- $installed := dig "data" "redis-password" "" (lookup "v1" "Secret" .Release.Namespace $name) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
type: Opaque
data:
  redis-password: {{ coalesce (b64enc .Values.auth.password) $installed (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
