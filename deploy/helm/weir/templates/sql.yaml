{{- if and .Values.sql.spark (not .Values.sql.enabled) }}{{ fail "sql.spark needs the SQL server: also set sql.enabled=true" }}{{ end -}}
{{- if .Values.sql.enabled -}}
{{- $s := .Values.sql -}}
{{- $args := list "--temp=/tmp" (printf "--memory=%s" $s.memory) (printf "--connections=%d" (int ($s.connections | default 1000))) (printf "--queries=%d" (int ($s.queries | default $s.connections | default 4))) -}}
{{- /* The volume /tmp outlives a restart of the container. */ -}}
{{- $args = concat $args (list "--index-dir=/tmp/indexes" (printf "--index-cache=%s" $s.indexCache)) -}}
{{- with $s.timeZone }}{{ $args = append $args (printf "--time-zone=%s" .) }}{{ end -}}
{{- with $s.operators }}{{ $args = append $args (printf "--operators=%s" .) }}{{ end -}}
{{- /* It acts only with its clients' tokens, so it does not get the cluster secret. */ -}}
{{- $keys := list "ca.pem" "node.pem" "node-key.pem" -}}
{{ include "weir.lakeServer" (dict "root" . "role" "sql" "values" $s "count" $s.count "strategy" "RollingUpdate" "port" 5433 "command" (list "weir-sql") "args" $args "keyFiles" $keys) }}
---
{{ include "weir.disruptionBudget" (dict "root" . "role" "sql") }}
{{- end }}
