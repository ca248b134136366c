{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "weir.name" . }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "weir.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- /* This rule names no roles and no ports, so it covers gossip, Raft, rows and queries in every direction. */}}
    - from:
        - podSelector:
            matchLabels: {{- include "weir.labels" . | nindent 14 }}
    {{- if ne (toString .Values.networkPolicy.allowExternal) "false" }}
    {{- /* A name matches only in the pods that have such a port. */}}
    - ports: [{port: api}, {port: sql}, {port: spark}, {port: metastore}, {port: webhooks}]
    {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
