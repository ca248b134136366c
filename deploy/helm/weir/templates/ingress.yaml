{{- if .Values.ingress.enabled -}}
{{- $i := .Values.ingress -}}
{{- if not $i.hosts }}{{ fail "ingress.hosts is missing: name the web console's host, as in ingress.hosts[0].host=weir.example.com" }}{{ end -}}
{{- if not $i.tls }}{{ fail "ingress.tls is missing, so tokens would cross the network unencrypted: set ingress.tls[0].secretName, or only ingress.tls[0].hosts for a certificate of the controller" }}{{ end -}}
{{- $covered := list -}}
{{- range $i.tls }}{{ $covered = concat $covered (.hosts | default (list "*")) }}{{ end -}}
{{- range $i.hosts -}}
{{- if not (or (has "*" $covered) (has .host $covered) (has (regexReplaceAll "^[^.]+" .host "*") $covered)) }}{{ fail (printf "ingress.tls lacks the host %s, so its tokens would cross the network unencrypted: add it there" .host) }}{{ end -}}
{{- end -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "weir.metadata" (dict "root" . "role" "jobmanager") | nindent 2 }}
  {{- /* Job managers speak only TLS, and a pack is larger than the 1 MB that ingress-nginx accepts by default. */}}
  {{- $nginx := "{nginx.ingress.kubernetes.io/backend-protocol: HTTPS, nginx.ingress.kubernetes.io/proxy-body-size: '0'}" }}
  annotations: {{ include "weir.merged" (list $nginx $i.annotations) }}
spec:
  {{- with $i.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls: {{- toYaml $i.tls | nindent 4 }}
  rules:
    {{- $backend := dict "service" (dict "name" (include "weir.name" .) "port" (dict "name" "api")) }}
    {{- range $i.hosts }}
    - host: {{ quote .host }}
      http:
        paths:
          {{- range .paths | default (list dict) }}
          - {{ merge (deepCopy .) (dict "path" "/" "pathType" "Prefix" "backend" $backend) | toJson }}
          {{- end }}
    {{- end }}
{{- end }}
