#!/usr/bin/env bash
# airflow-speed.sh times 20 runs of a chain of five empty Python tasks in Airflow's local executor and in Weir.
#
#	deploy/real/airflow-speed.sh WEIR
#
# Both use the same Airflow package and their default settings, so Airflow's database is SQLite. Each system runs the
# DAG "first" and then the equal DAG "second". A time is from the start of the first run to the end of the last.
set -euo pipefail

[ $# -eq 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
python=$("$(dirname "${BASH_SOURCE[0]}")/py.sh" airflow)
tmp=$(mktemp -d)
servers=()
stop() {
	for pid in "${servers[@]}"; do kill -KILL -- "-$pid" && wait "$pid" || true; done 2>/dev/null
	servers=()
}
trap 'stop; rm -rf "$tmp"' EXIT
serve() {
	setsid "$@" >>"$tmp/servers.log" 2>&1 &
	servers+=($!)
}
await() {
	local deadline=$((SECONDS + 900))
	until "$@" 2>/dev/null; do
		kill -0 "${servers[@]}" && [ $SECONDS -lt $deadline ] || { tail -n 40 "$tmp/servers.log" >&2; exit 1; }
		sleep 2
	done
}
free_port() { "$python" -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }

mkdir -p "$tmp/dags"
cat >"$tmp/dags/chain.py" <<'END'
from datetime import datetime

from airflow.sdk import DAG, chain, task


def nothing():
    pass


for name in ("first", "second"):
    with DAG(name, schedule="@daily", start_date=datetime(2026, 1, 1), end_date=datetime(2026, 1, 20), catchup=True,
             is_paused_upon_creation=True):
        chain(*[task(nothing, task_id=f"t{i}")() for i in range(5)])
END

weir_seconds() {
	"$weir" dag runs "$1" -o json | "$python" -c 'import datetime, json, sys
runs = [run for run in json.load(sys.stdin)["runs"] if run["phase"] == "success"]
times = [datetime.datetime.fromisoformat(run[end]) for run in runs for end in ("began", "ended")]
assert len(runs) == 20
print(round((max(times) - min(times)).total_seconds(), 2))'
}
airflow_seconds() {
	"$python" -c 'import sqlite3, sys
runs, days = sqlite3.connect(sys.argv[1]).execute("""select count(*), julianday(max(end_date)) - julianday(min(start_date))
    from dag_run where dag_id = ? and state = ?""", (sys.argv[2], "success")).fetchone()
assert runs == 20
print(round(days * 86400, 2))' "$tmp/airflow.db" "$1"
}

declare -A ours
WEIR_JOB_MANAGER=127.0.0.1:$(free_port)
export WEIR_JOB_MANAGER
serve "$weir" dev --dir "$tmp/weir" --listen "$WEIR_JOB_MANAGER"
await "$weir" list >/dev/null
"$weir" dag submit --python "$python" "$tmp/dags/chain.py" >/dev/null
for dag in first second; do
	"$weir" dag resume $dag >/dev/null
	ours[$dag]=$(await weir_seconds $dag)
done
stop

port=$(free_port)
export AIRFLOW_HOME=$tmp AIRFLOW__CORE__LOAD_EXAMPLES=False AIRFLOW__API__BASE_URL=http://127.0.0.1:$port
{ "$python" -m airflow db migrate && "$python" -m airflow dags reserialize; } >>"$tmp/servers.log" 2>&1
serve "$python" -m airflow api-server --host 127.0.0.1 --port "$port"
serve "$python" -m airflow scheduler --skip-serve-logs
await curl -sf -o /dev/null "$AIRFLOW__API__BASE_URL/execution/health"
for dag in first second; do
	"$python" -m airflow dags unpause $dag >>"$tmp/servers.log" 2>&1
	theirs=$(await airflow_seconds $dag)
	awk -v dag=$dag -v a="$theirs" -v w="${ours[$dag]}" 'BEGIN { printf "%s: Airflow %s s, Weir %s s, ratio %.1f\n", dag, a, w, a / w }'
done
