{{- $name := include "reprise.fullname" . }}
{{- if .Values.metrics.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-metrics
  labels:
    {{- include "reprise.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "reprise.selector" . | nindent 4 }}
  ports:
    - {name: http-metrics, port: 9121}
    {{- if .Values.sentinel.enabled }}
    - {name: http-sentinel, port: 9122}
    {{- end }}
{{- end }}
{{- if .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge dict .Values.metrics.serviceMonitor.additionalLabels (include "reprise.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "reprise.selector" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - {port: http-metrics, interval: {{ .Values.metrics.serviceMonitor.interval }}}
    {{- if .Values.sentinel.enabled }}
    - {port: http-sentinel, interval: {{ .Values.metrics.serviceMonitor.interval }}}
    {{- end }}
{{- end }}
{{- if .Values.metrics.prometheusRule.enabled }}
{{- $scope := printf "job=\"%s-metrics\",namespace=\"%s\"" $name .Release.Namespace }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- merge dict .Values.metrics.prometheusRule.additionalLabels (include "reprise.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    {{- (.Files.Get "alerts.yaml" | replace "job!=\"\"" $scope | fromYaml).groups | toYaml | nindent 4 }}
    {{- with .Values.metrics.prometheusRule.rules }}
    - name: {{ $name }}-own
      rules: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
