{{- if .Values.serviceMonitor.enabled -}}
{{- $m := .Values.serviceMonitor -}}
{{- $self := dict "root" . "role" "jobmanager" -}}
{{- $token := required "serviceMonitor.tokenSecret is missing: name a Secret whose key token has the result of weir token create --role viewer" $m.tokenSecret -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "weir.name" . }}-jobmanager
  labels: {{- merge (dict) ($m.labels | default dict) (include "weir.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector: {{- /* only the headless Service, or each pod would be scraped twice */}}
    matchLabels: {{- include "weir.selector" $self | nindent 6 }}
  endpoints:
    - port: api
      scheme: https
      interval: {{ $m.interval }}
      authorization: {credentials: {name: {{ quote $token }}, key: token}}
      tlsConfig:
        ca: {secret: {name: {{ quote .Values.keys }}, key: ca.pem}}
        serverName: {{ $m.serverName | quote }}
{{- end }}
