{{- $n := include "weir.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $n }}-taskmanager
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "weir.labels" . | nindent 4 }}
    app.kubernetes.io/component: taskmanager
  ports:
    - {name: rows, port: 6124}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $n }}-taskmanager
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  serviceName: {{ $n }}-taskmanager
  replicas: {{ .Values.taskManagers.count }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "weir.labels" . | nindent 6 }}
      app.kubernetes.io/component: taskmanager
  template:
    metadata:
      labels:
        {{- include "weir.labels" . | nindent 8 }}
        app.kubernetes.io/component: taskmanager
    spec:
      {{- include "weir.pod" (dict "root" . "role" "taskmanager") | nindent 6 }}
      containers:
        - name: weir
          image: {{ .Values.image | quote }}
          imagePullPolicy: {{ .Values.pullPolicy }}
          args:
            - taskmanager
            - --name=$(POD)
            - --dir=/data/weir
            - --job-manager={{ include "weir.join" . }}
            - --rows=0.0.0.0:6124
            - --advertise=$(POD).{{ $n }}-taskmanager:6124
            - --slots={{ .Values.taskManagers.slots }}
            {{- with .Values.taskManagers.stateBudget }}
            - --state-budget={{ . }}
            {{- end }}
          env:
            {{- include "weir.env" . | nindent 12 }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: rows, containerPort: 6124}
          lifecycle: # tasks of schedules end first, too; where the others have no room its jobs restart elsewhere when it is gone
            preStop: {exec: {command: [sh, -c, "timeout 90 weir nodes drain $POD --job-manager {{ $n }}:8081 || true"]}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {{- toYaml .Values.taskManagers.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - {name: data, emptyDir: {sizeLimit: {{ .Values.taskManagers.localStorage }}}}
        - {name: keys, secret: {secretName: {{ .Values.keys }}, defaultMode: 0440}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $n }}-taskmanager
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "weir.labels" . | nindent 6 }}
      app.kubernetes.io/component: taskmanager
