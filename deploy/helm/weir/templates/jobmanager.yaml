{{- $n := include "weir.name" . -}}
{{- $checksum := list .Values.checkpoints .Values.lake .Values.kafka .Values.config | toJson | sha256sum -}}
{{- $self := dict "root" . "role" "jobmanager" "values" .Values.jobManagers "annotations" (dict "checksum/config" $checksum) -}}
{{- if not (has (int .Values.jobManagers.count) (list 1 3 5)) }}{{ fail "jobManagers.count is 1, 3 or 5: more than half of them have to run" }}{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "weir.metadata" $self | nindent 2 }}
data:
  jobmanager.yaml: |
    checkpoints: {{ required "checkpoints is missing: a bucket that every pod sees, such as s3://bucket/weir/checkpoints" .Values.checkpoints | quote }}
    lake: {{ required "lake is missing: a bucket that every pod sees, such as s3://bucket/weir/lake" .Values.lake | quote }}
    {{- with .Values.kafka }}
    kafka: {{ quote . }}
    {{- end }}
    {{- /* A higher number lets a job manager with changed settings join the others. It alone restarts no pod. */}}
    {{- if not (hasKey (.Values.config | default dict) "settings-version") }}
    settings-version: {{ .Release.Revision }}
    {{- end }}
    {{- with .Values.config }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" $self | nindent 2 }}
    {{- if .Values.serviceMonitor.enabled }}
    app.kubernetes.io/component: jobmanager
    {{- end }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they find each other before one of them leads
  selector: {{- include "weir.selector" $self | nindent 4 }}
  ports:
    - {name: join, port: 6123}
    - {name: api, port: 8081}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $n }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  selector: {{- include "weir.selector" $self | nindent 4 }}
  ports:
    - {name: api, port: 8081}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "weir.workloadMetadata" $self | nindent 2 }}
spec:
  serviceName: {{ $n }}-jobmanager
  replicas: {{ .Values.jobManagers.count }}
  podManagementPolicy: Parallel # after a restart of all pods, none is ready until a majority runs
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "weir.selector" $self | nindent 6 }}
  template:
    metadata: {{- include "weir.podMetadata" $self | nindent 6 }}
    spec:
      terminationGracePeriodSeconds: 120 # a single job manager takes up to a minute to suspend its jobs
      {{- include "weir.pod" $self | nindent 6 }}
        - {name: config, configMap: {name: {{ $n }}-jobmanager}}
        {{- with .Values.oidcSecret }}
        - {name: oidc, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
      containers:
        - name: weir
          image: {{ .Values.image | quote }}
          args:
            - jobmanager
            - --config=/config/jobmanager.yaml
            - --dir=/data/weir
            - --listen=0.0.0.0:8081
            - --health=0.0.0.0:8082
            - --task-managers=0.0.0.0:6123
            - --advertise=$(POD).{{ $n }}-jobmanager:6123
            - --join={{ include "weir.join" . }}
            {{- if .Values.secrets }}
            - --secrets=/secrets
            {{- end }}
            {{- if .Values.oidcSecret }}
            - --oidc-client-secret-file=/oidc/client-secret
            {{- end }}
          ports:
            - {name: api, containerPort: 8081}
            - {name: health, containerPort: 8082}
            - {name: join, containerPort: 6123}
          {{- include "weir.node" . | nindent 10 }}
          resources: {{- toYaml .Values.jobManagers.resources | nindent 12 }}
          {{- include "weir.container" $self | nindent 10 }}
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /config, readOnly: true}
            {{- if .Values.oidcSecret }}
            - {name: oidc, mountPath: /oidc, readOnly: true}
            {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.jobManagers.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.jobManagers.storage }}}}
---
{{ include "weir.disruptionBudget" $self }}
