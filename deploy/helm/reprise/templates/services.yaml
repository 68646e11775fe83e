{{- $name := include "reprise.fullname" . }}
# Gives each pod a host name, also before it is ready: the pods need each other to get there.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-headless
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "reprise.selector" . | nindent 4 }}
  ports:
    - {name: tcp-redis, port: 6379}
    {{- if .Values.sentinel.enabled }}
    - {name: tcp-sentinel, port: 26379}
    {{- else if eq .Values.architecture "cluster" }}
    - {name: tcp-bus, port: 16379}
    {{- end }}
{{- range (include "reprise.groups" . | fromYaml).groups }}
{{- if .service }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .service }}
  labels: {{- include "reprise.labels" $ | nindent 4 }}
  annotations: {{- toYaml $.Values.service.annotations | nindent 4 }}
spec:
  type: {{ $.Values.service.type }}
  selector:
    {{- include "reprise.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ .component }}
  ports:
    - {name: tcp-redis, port: 6379}
    {{- if $.Values.sentinel.enabled }}
    - {name: tcp-sentinel, port: 26379}
    {{- end }}
{{- end }}
{{- end }}
