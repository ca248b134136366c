{{- /* Helm renders this file first, so the message comes before any error about a missing value. */ -}}
{{- if not (hasKey .Values "networkPolicy") }}{{ fail "the chart's defaults are missing: upgrade with --reset-then-reuse-values in place of --reuse-values" }}{{ end -}}
{{- $n := include "weir.name" . -}}
{{- $self := dict "root" . "role" "taskmanager" "values" .Values.taskManagers -}}
{{- $webhooks := .Values.webhooks.enabled -}}
{{- $drain := include "weir.seconds" .Values.taskManagers.drainWithin | int -}}
{{- $leave := .Values.taskManagers.leaveWithin -}}
{{- range .Values.env }}{{ if eq .name "WEIR_LEAVE_WITHIN" }}{{ fail "env has WEIR_LEAVE_WITHIN, which the pods' grace period would not follow: set taskManagers.leaveWithin" }}{{ end }}{{ end -}}
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" $self | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # rows still flow to a pod while it drains
  selector: {{- include "weir.selector" $self | nindent 4 }}
  ports:
    - {name: rows, port: 6124}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "weir.workloadMetadata" $self | nindent 2 }}
spec:
  serviceName: {{ $n }}-taskmanager
  {{- if not .Values.taskManagers.autoscaled }}
  replicas: {{ .Values.taskManagers.count }}
  {{- end }}
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "weir.selector" $self | nindent 6 }}
  template:
    metadata: {{- include "weir.podMetadata" $self | nindent 6 }}
    spec:
      terminationGracePeriodSeconds: {{ add $drain (include "weir.seconds" $leave) 30 }} # the preStop hook, --leave-within and 30 s
      {{- include "weir.pod" $self | nindent 6 }}
        - {name: data, emptyDir: {sizeLimit: {{ .Values.taskManagers.localStorage }}}}
      containers:
        - name: weir
          image: {{ .Values.taskManagers.image | default .Values.image | quote }}
          args:
            - taskmanager
            - --name=$(POD)
            - --dir=/data/weir
            - --job-manager={{ include "weir.join" . }}
            - --rows=0.0.0.0:6124
            - --health=0.0.0.0:8082
            - --advertise=$(POD).{{ $n }}-taskmanager:6124
            - --slots={{ .Values.taskManagers.slots }}
            - --leave-within={{ $leave }}
            {{- with .Values.taskManagers.stateBudget }}
            - --state-budget={{ . }}
            {{- end }}
            {{- if .Values.secrets }}
            - --secrets=/secrets
            {{- end }}
            {{- if $webhooks }}
            - --label=ingress=0.0.0.0:8443
            {{- end }}
          ports:
            - {name: rows, containerPort: 6124}
            - {name: health, containerPort: 8082}
            {{- if $webhooks }}
            - {name: webhooks, containerPort: 8443}
            {{- end }}
          {{- include "weir.node" . | nindent 10 }}
          {{- $hook := list }}
          {{- if $webhooks }}{{/* Services and load balancers need a moment to stop sending requests. */}}
          {{- $hook = append $hook "sleep 5" }}
          {{- end }}
          {{- if $drain }}
          {{- $hook = append $hook (printf "timeout %d weir nodes drain $POD --job-manager %s:8081 || true" $drain $n) }}
          {{- end }}
          {{- with $hook }}
          lifecycle: # SIGTERM alone moves the jobs, but does not wait for DAG tasks
            preStop: {exec: {command: [sh, -c, {{ join "; " . | quote }}]}}
          {{- end }}
          resources: {{- toYaml .Values.taskManagers.resources | nindent 12 }}
          {{- include "weir.container" $self | nindent 10 }}
            - {name: data, mountPath: /data}
---
{{ include "weir.disruptionBudget" $self }}
{{- if $webhooks }}
---
{{ include "weir.service" (dict "root" . "role" "webhooks" "pods" "taskmanager" "service" .Values.webhooks.service) }}
{{- end }}
