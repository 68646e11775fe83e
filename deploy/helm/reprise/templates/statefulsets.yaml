{{- range (include "reprise.groups" . | fromYaml).groups }}
{{- $_ := set . "root" $ }}
{{- $values := include "reprise.groupValues" . | fromYaml }}
{{- $_ := set . "values" $values }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels: {{- include "reprise.labels" $ | nindent 4 }}
spec:
  serviceName: {{ include "reprise.fullname" $ }}-headless
  replicas: {{ .count }}
  # No pod can be ready before the others have started. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "reprise.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
  template:
    metadata:
      labels:
        {{- include "reprise.selector" $ | nindent 8 }}
        app.kubernetes.io/component: {{ .component }}
        {{- with merge dict $values.podLabels $values.commonLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # Restarts the pods when the configuration or the password changes.
        checksum/configuration: {{ list (include "reprise.configuration" .) $values.sentinel.configuration $values.auth.password | toJson | sha256sum }}
        {{- if $values.metrics.enabled }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9121"
        {{- end }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml $values.podSecurityContext | nindent 8 }}
      {{- with $values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" }}
      {{- with get $values $key }}{{ dict $key . | toYaml | nindent 6 }}{{ end }}
      {{- end }}
      {{- $affinity := $values.affinity | default dict }}
      {{- if and (not (hasKey $affinity "podAntiAffinity")) $values.podAntiAffinityPreset }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "reprise.selector" $ | fromYaml)) }}
      {{- $hard := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}
      {{- $soft := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) }}
      {{- $_ := set $affinity "podAntiAffinity" (eq $values.podAntiAffinityPreset "hard" | ternary $hard $soft) }}
      {{- end }}
      {{- with $affinity }}{{ dict "affinity" . | toYaml | nindent 6 }}{{ end }}
      containers:
        - {{ include "reprise.server" . | indent 10 | trim }}
        {{- if $values.sentinel.enabled }}
        - {{ include "reprise.sentinel" . | indent 10 | trim }}
        {{- end }}
      volumes:
        - name: configuration
          configMap: {name: {{ include "reprise.fullname" $ }}}
        {{- if $values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ quote $values.tls.existingSecret }}}
        {{- end }}
        {{- if not $values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- with $values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- with $values.persistence }}
  {{- if .enabled }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- with .annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: {{ toJson .accessModes }}
        resources: {requests: {storage: {{ quote .size }}}}
        {{- with .storageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
  {{- end }}
  {{- end }}
{{- end }}
