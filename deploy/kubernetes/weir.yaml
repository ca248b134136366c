# Three job managers and two task managers, for Kubernetes without Helm. Put in your image, bucket and Kafka. Then:
#
#   weir ca node --host 127.0.0.1
#   kubectl create secret generic weir-keys --from-file=weir-ca/ca.pem --from-file=weir-ca/secret \
#     --from-file=weir-ca/node.pem --from-file=weir-ca/node-key.pem
#   kubectl apply -f weir.yaml
#
# Job managers read their ConfigMap when they start: after a change, kubectl rollout restart statefulset/weir-jobmanager
# Made by render.sh from deploy/helm/weir.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: weir-jobmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: weir
      app.kubernetes.io/instance: weir
      app.kubernetes.io/component: jobmanager
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: weir-taskmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: weir
      app.kubernetes.io/instance: weir
      app.kubernetes.io/component: taskmanager
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: weir-jobmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
data:
  jobmanager.yaml: |
    checkpoints: "s3://BUCKET/weir/checkpoints"
    lake: "s3://BUCKET/weir/lake"
    kafka: "kafka:9092"
---
apiVersion: v1
kind: Service
metadata:
  name: weir-jobmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they find each other before one of them leads
  selector:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
    app.kubernetes.io/component: jobmanager
  ports:
    - {name: join, port: 6123}
    - {name: api, port: 8081}
---
apiVersion: v1
kind: Service
metadata:
  name: weir
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  selector:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
    app.kubernetes.io/component: jobmanager
  ports:
    - {name: api, port: 8081}
---
apiVersion: v1
kind: Service
metadata:
  name: weir-taskmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
    app.kubernetes.io/component: taskmanager
  ports:
    - {name: rows, port: 6124}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: weir-jobmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  serviceName: weir-jobmanager
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: weir
      app.kubernetes.io/instance: weir
      app.kubernetes.io/component: jobmanager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: weir
        app.kubernetes.io/instance: weir
        app.kubernetes.io/component: jobmanager
    spec:
      serviceAccountName: default
      securityContext: {runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: weir
                    app.kubernetes.io/instance: weir
                    app.kubernetes.io/component: jobmanager
      containers:
        - name: weir
          image: "weir"
          imagePullPolicy: IfNotPresent
          args:
            - jobmanager
            - --config=/config/jobmanager.yaml
            - --dir=/data/weir
            - --listen=0.0.0.0:8081
            - --task-managers=0.0.0.0:6123
            - --advertise=$(POD).weir-jobmanager:6123
            - --join=weir-jobmanager-0.weir-jobmanager:6123,weir-jobmanager-1.weir-jobmanager:6123,weir-jobmanager-2.weir-jobmanager:6123
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: WEIR_TLS_CA, value: /keys/ca.pem}
            - {name: WEIR_TLS_CERT, value: /keys/node.pem}
            - {name: WEIR_TLS_KEY, value: /keys/node-key.pem}
            - {name: WEIR_SECRET_FILE, value: /keys/secret}
          ports:
            - {name: api, containerPort: 8081}
            - {name: join, containerPort: 6123}
          readinessProbe: {tcpSocket: {port: api}}
          livenessProbe: {tcpSocket: {port: join}, periodSeconds: 10, failureThreshold: 6}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 512Mi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /config, readOnly: true}
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - {name: config, configMap: {name: weir-jobmanager}}
        - {name: keys, secret: {secretName: weir-keys, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 5Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: weir-taskmanager
  labels:
    app.kubernetes.io/name: weir
    app.kubernetes.io/instance: weir
spec:
  serviceName: weir-taskmanager
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: weir
      app.kubernetes.io/instance: weir
      app.kubernetes.io/component: taskmanager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: weir
        app.kubernetes.io/instance: weir
        app.kubernetes.io/component: taskmanager
    spec:
      serviceAccountName: default
      securityContext: {runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: weir
                    app.kubernetes.io/instance: weir
                    app.kubernetes.io/component: taskmanager
      containers:
        - name: weir
          image: "weir"
          imagePullPolicy: IfNotPresent
          args:
            - taskmanager
            - --name=$(POD)
            - --dir=/data/weir
            - --job-manager=weir-jobmanager-0.weir-jobmanager:6123,weir-jobmanager-1.weir-jobmanager:6123,weir-jobmanager-2.weir-jobmanager:6123
            - --rows=0.0.0.0:6124
            - --advertise=$(POD).weir-taskmanager:6124
            - --slots=4
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: WEIR_TLS_CA, value: /keys/ca.pem}
            - {name: WEIR_TLS_CERT, value: /keys/node.pem}
            - {name: WEIR_TLS_KEY, value: /keys/node-key.pem}
            - {name: WEIR_SECRET_FILE, value: /keys/secret}
          ports:
            - {name: rows, containerPort: 6124}
          lifecycle: # tasks of schedules end first, too; where the others have no room its jobs restart elsewhere when it is gone
            preStop: {exec: {command: [sh, -c, "timeout 90 weir nodes drain $POD --job-manager weir:8081 || true"]}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "2"
              memory: 4Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - {name: data, emptyDir: {sizeLimit: 20Gi}}
        - {name: keys, secret: {secretName: weir-keys, defaultMode: 0440}}
