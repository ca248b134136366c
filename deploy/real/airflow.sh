#!/usr/bin/env bash
# airflow.sh checks that a DAG in a real Airflow starts a Weir job and watches it.
#
#	deploy/real/airflow.sh WEIR
#
# It needs python3. The first time it installs Airflow (2 minutes).
set -euo pipefail

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
[ $# -eq 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
tmp=$(mktemp -d)
dev=
trap '[ -z "$dev" ] || { kill "$dev"; wait "$dev"; } 2>/dev/null || true; rm -rf "$tmp"' EXIT
export AIRFLOW_HOME=$tmp/airflow AIRFLOW__CORE__LOAD_EXAMPLES=False PYTHONDONTWRITEBYTECODE=1
python=$("$root/deploy/real/py.sh" airflow)

cd "$root"
"$python" -m mypy --strict --cache-dir "$tmp/mypy" deploy/airflow/weir.py

mkdir -p "$tmp/tills" "$AIRFLOW_HOME/dags" "$AIRFLOW_HOME/plugins"
echo '{"sku": "a", "n": 1}' >"$tmp/tills/1.jsonl"
cat >"$tmp/tills.yaml" <<END
flow: tills
parameters: {day: none}
source:
  files: {path: $tmp/tills, fields: {sku: string, n: long}}
steps:
  - select: {sku: sku, n: n, day: ":day"}
sink:
  delta: {table: silver/tills}
END
"$weir" build "$tmp/tills.yaml" -o "$tmp/tills.wj"
cp deploy/airflow/weir.py "$AIRFLOW_HOME/plugins"
sed "s#/opt/jobs#$tmp#; s#poke_interval=10#poke_interval=1#; s#reschedule#poke#" deploy/airflow/example.py >"$AIRFLOW_HOME/dags/example.py"

port=$("$python" -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1])')
"$weir" dev --dir "$tmp/weir" --listen "127.0.0.1:$port" >"$tmp/dev.log" 2>&1 &
dev=$!
until "$weir" list --job-manager "127.0.0.1:$port" >/dev/null 2>&1; do kill -0 "$dev"; sleep 0.2; done
export AIRFLOW_CONN_WEIR_DEFAULT=http://127.0.0.1:$port
{ "$python" -m airflow db migrate && "$python" -m airflow dags test weir_tills 2026-05-01; } >"$tmp/airflow.log" 2>&1 || { tail -n 40 "$tmp/airflow.log"; exit 1; }
grep -q 'DagRun Finished.*state=success' "$tmp/airflow.log" || { tail -n 40 "$tmp/airflow.log"; exit 1; }
"$weir" list --job-manager "127.0.0.1:$port" | grep 'weir_tills-load.*finished'
"$weir" table show "$tmp/weir/lake/silver/tills" | grep 2026-05-01
