{{- if .Values.metastore.enabled -}}
{{- /*
There is never more than one pod, because the server keeps its clients' locks in memory. It uses the cluster secret to
ask which tables jobs write, before it lets a client drop or rename one.
*/ -}}
{{- $args := list "--secret-file=/keys/secret" -}}
{{ include "weir.lakeServer" (dict "root" . "role" "metastore" "values" .Values.metastore "count" 1 "strategy" "Recreate" "port" 9083 "command" (list "weir" "catalog" "serve") "args" $args) }}
{{- end }}
