{{- /*
Templates whose argument is a dict get the chart's context as .root, the component's name as .role, and its values
as .values.
*/ -}}

{{- define "weir.name" -}}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{- end -}}

{{- define "weir.labels" -}}
app.kubernetes.io/name: weir
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- /* the labels of one component's pods; a workload's selector is immutable, so these never change */ -}}
{{- define "weir.selector" -}}
{{ include "weir.labels" .root }}
app.kubernetes.io/component: {{ .role }}
{{- end -}}

{{- define "weir.metadata" -}}
name: {{ include "weir.name" .root }}-{{ .role }}
labels: {{- include "weir.labels" .root | nindent 2 }}
{{- end -}}

{{- /*
The pod settings of one component, as YAML. Its own values (.values) override the top-level ones as one values file
overrides another: maps are merged, and lists are replaced.
*/ -}}
{{- define "weir.settings" -}}
{{- $shared := pick .root.Values "affinity" "annotations" "containerSecurityContext" "extraVolumeMounts" "extraVolumes" "imagePullSecrets" "nodeSelector" "podAnnotations" "podLabels" "podSecurityContext" "priorityClassName" "tolerations" "topologySpreadConstraints" -}}
{{- mergeOverwrite (deepCopy $shared) (deepCopy .values) | toYaml -}}
{{- end -}}

{{- /* a map of the chart, given as one line of YAML, with the user's fields merged into it */ -}}
{{- define "weir.merged" -}}
{{- if last . }}{{ mergeOverwrite (fromYaml (first .)) (last .) | toJson }}{{ else }}{{ first . }}{{ end -}}
{{- end -}}

{{- define "weir.workloadMetadata" -}}
{{ include "weir.metadata" . }}
{{- with (include "weir.settings" . | fromYaml).annotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* .annotations are the chart's own */ -}}
{{- define "weir.podMetadata" -}}
{{- $s := include "weir.settings" . | fromYaml -}}
labels: {{- include "weir.selector" . | nindent 2 }}
  {{- with $s.podLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with merge (dict) (.annotations | default dict) ($s.podAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* where job managers join each other and task managers join them */ -}}
{{- define "weir.join" -}}
{{- $n := include "weir.name" . -}}
{{- range $i := until (int .Values.jobManagers.count) }}{{ if $i }},{{ end }}{{ $n }}-jobmanager-{{ $i }}.{{ $n }}-jobmanager:6123{{ end -}}
{{- end -}}

{{- /* a duration such as 1m30s, in seconds */ -}}
{{- define "weir.seconds" -}}
{{- $zero := toDate "2006-01-02" "2000-01-01" -}}
{{- sub ($zero | mustDateModify . | unixEpoch) ($zero | unixEpoch) -}}
{{- end -}}

{{- /* what all pods have in common; .keyFiles limits which keys of the cluster they get */ -}}
{{- define "weir.pod" -}}
{{- $v := .root.Values -}}
{{- $s := include "weir.settings" . | fromYaml -}}
{{- $security := "{runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}" -}}
serviceAccountName: {{ $v.serviceAccount }}
securityContext: {{ include "weir.merged" (list $security $s.podSecurityContext) }}
affinity:
  {{- with $s.affinity }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if not (hasKey ($s.affinity | default dict) "podAntiAffinity") }}
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "weir.selector" . | nindent 14 }}
  {{- end }}
{{- range $field := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "imagePullSecrets" }}
{{- if get $s $field }}
{{ pick $s $field | toYaml }}
{{- end }}
{{- end }}
volumes:
  - name: keys
    secret:
      secretName: {{ quote $v.keys }}
      defaultMode: 0440
      {{- with .keyFiles }}
      items:
        {{- range . }}
        - {key: {{ . }}, path: {{ . }}}
        {{- end }}
      {{- end }}
  {{- with $v.secrets }}
  - {name: secrets, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
  {{- end }}
  - {name: tmp, emptyDir: {}}
  {{- if (include "weir.containerSecurity" . | fromYaml).readOnlyRootFilesystem }}
  - {name: home, emptyDir: {}}
  {{- end }}
  {{- with $s.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "weir.containerSecurity" -}}
{{- $readOnly := ne (toString .root.Values.readOnlyRootFilesystem) "false" -}}
{{- $security := printf "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: %t, capabilities: {drop: [ALL]}}" $readOnly -}}
{{- include "weir.merged" (list $security (include "weir.settings" . | fromYaml).containerSecurityContext) -}}
{{- end -}}

{{- /*
What all containers have in common. No Secret is mounted with subPath, because the kubelet would never update it.
Users' secrets are not at weir's default, /run/secrets, because Kubernetes mounts the service account's token below it.
*/ -}}
{{- define "weir.container" -}}
{{- $v := .root.Values -}}
{{- $security := include "weir.containerSecurity" . -}}
imagePullPolicy: {{ $v.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ $security }}
{{- with $v.envFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
volumeMounts:
  - {name: keys, mountPath: /keys, readOnly: true}
  {{- if $v.secrets }}
  - {name: secrets, mountPath: /secrets, readOnly: true}
  {{- end }}
  - {name: tmp, mountPath: /tmp}
  {{- if (fromYaml $security).readOnlyRootFilesystem }}
  - {name: home, mountPath: /var/lib/weir}
  {{- end }}
  {{- with (include "weir.settings" . | fromYaml).extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- /* the variables and probes of job managers and task managers; the probes answer from the start of the process */ -}}
{{- define "weir.node" -}}
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: WEIR_TLS_CA, value: /keys/ca.pem}
  - {name: WEIR_TLS_CERT, value: /keys/node.pem}
  - {name: WEIR_TLS_KEY, value: /keys/node-key.pem}
  - {name: WEIR_SECRET_FILE, value: /keys/secret}
  {{- with .Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
livenessProbe: {httpGet: {path: /healthz, port: health}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
# A pod stays ready during an election, which takes about 3 s.
readinessProbe: {httpGet: {path: /readyz, port: health}, periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 3}
{{- end -}}

{{- define "weir.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "weir.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # a cluster without a leader must not block the drain of a node
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
{{- end -}}

{{- /* a Service called .role, from the values .service, for the port of that name in the pods of .pods */ -}}
{{- define "weir.service" -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "weir.metadata" . | nindent 2 }}
  {{- with .service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .service.type }}
  selector: {{- include "weir.selector" (dict "root" .root "role" .pods) | nindent 4 }}
  ports:
    - {name: {{ .role }}, port: {{ .service.port }}, targetPort: {{ .role }}}
  {{- if .spark }}
    - {name: spark, port: 15002, targetPort: spark}
  sessionAffinity: ClientIP # a session of Spark Connect outlasts its connection
  {{- end }}
{{- end -}}

{{- /* a server of the lake that listens on .port, from the values .values; .command and .args start it */ -}}
{{- define "weir.lakeServer" -}}
{{- $v := .root.Values -}}
{{ include "weir.service" (dict "root" .root "role" .role "pods" .role "service" .values.service "spark" .values.spark) }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "weir.workloadMetadata" . | nindent 2 }}
spec:
  replicas: {{ .count }}
  strategy: {type: {{ .strategy }}}
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
  template:
    metadata: {{- include "weir.podMetadata" . | nindent 6 }}
    spec:
      {{- include "weir.pod" . | nindent 6 }}
      containers:
        - name: weir
          image: {{ quote $v.image }}
          command: {{ toJson .command }}
          args:
            - --listen=0.0.0.0:{{ .port }}
            {{- if .values.spark }}
            - --spark-listen=0.0.0.0:15002
            {{- end }}
            - --login
            - --tls-cert=/keys/node.pem
            - --tls-key=/keys/node-key.pem
            - --tls-ca=/keys/ca.pem
            - --job-manager={{ include "weir.name" .root }}:8081
            - {{ printf "--lake=%s" $v.lake | replace "$" "$$" | quote }}
            {{- if $v.secrets }}
            - --secrets=/secrets
            {{- end }}
            {{- toYaml .args | nindent 12 }}
          {{- with $v.env }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: {{ .role }}, containerPort: {{ .port }}}
            {{- if .values.spark }}
            - {name: spark, containerPort: 15002}
            {{- end }}
          startupProbe: {tcpSocket: {port: {{ .role }}}, periodSeconds: 2, failureThreshold: 60}
          livenessProbe: {tcpSocket: {port: {{ .role }}}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources: {{- toYaml .values.resources | nindent 12 }}
          {{- include "weir.container" . | nindent 10 }}
{{- end -}}
