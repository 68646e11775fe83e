{{- /* Tells a group of its new members while all its old pods still run: without those it might have no majority. */ -}}
{{- if eq .Values.architecture "group" }}
{{- $context := dict "root" . "values" .Values }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "reprise.fullname" . }}-set-members
  labels: {{- include "reprise.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      # Without the name, which would put this pod into the headless service and the disruption budget.
      labels:
        app.kubernetes.io/instance: {{ quote .Release.Name }}
        app.kubernetes.io/component: set-members
        {{- with merge dict .Values.podLabels .Values.commonLabels }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $.Values $key }}{{ dict $key . | toYaml | nindent 6 }}{{ end }}
      {{- end }}
      containers:
        - name: set-members
          image: {{ include "reprise.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext: {{ toJson .Values.containerSecurityContext }}
          args: [reprise-set-members]
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
          env:
            - {name: REPRISE_GROUP_MEMBERS, value: {{ include "reprise.allHosts" . | quote }}}
            {{- if .Values.auth.enabled }}
            {{- /* Tools that only render the chart run this job before the first installation, too. */}}
            {{- $password := include "reprise.password" $context | fromJson }}
            {{- $_ := set $password.secretKeyRef "optional" true }}
            - {name: REPRISE_MASTER_PASSWORD, valueFrom: {{ toJson $password }}}
            {{- end }}
            {{- if .Values.tls.enabled }}
            {{- include "reprise.tlsEnv" (list .Values.tls "REPRISE_TLS") | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /etc/reprise-tls}
      volumes:
        - name: tls
          secret: {secretName: {{ quote .Values.tls.existingSecret }}}
            {{- end }}
{{- end }}
