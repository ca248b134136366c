#!/usr/bin/env bash
# api.sh lets schemathesis send generated requests to a job manager without task managers. It fails on a server error,
# and on a response that the OpenAPI description does not allow.
#
#	deploy/real/api.sh WEIR [SCHEMATHESIS OPTION...]
#
# WEIR_API_EXAMPLES (100) is the number of requests for each operation, and WEIR_API_SEED (1) repeats them.
#
# Requests name paths and URLs, so the job manager is confined. It runs as the user nobody, its root directory is a
# temporary folder, and its network namespace has only loopback. That needs root, unshare and ip.
set -euo pipefail

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
[ $# -ge 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
if [ "$1" != --confined ]; then
	[ "$(id -u)" = 0 ] || { echo "api.sh: confining the job manager needs root" >&2; exit 1; }
	python=$("$here/py.sh" api)
	# The processes of a PID namespace end with its first one, so nothing outlives this script.
	exec unshare --net --pid --fork --kill-child --mount-proc "$0" --confined "$python" "$@"
fi
python=$2 weir=$(realpath "$3")
shift 3
ip link set lo up
unset http_proxy HTTP_PROXY https_proxy HTTPS_PROXY

tmp=$(mktemp -d)
root=$tmp/root
trap 'kill $(jobs -p) 2>/dev/null || true; wait; umount "$root/proc" && rm -rf "$tmp"' EXIT
mkdir -p "$root"/{proc,tmp,in,out}
mount -t proc -o ro proc "$root/proc" # for /proc/self/exe
cp "$weir" "$root/weir"
for library in $(ldd "$weir" | grep -o '/[^ ]*'); do install -D "$library" "$root$library"; done
head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \n' >"$root/secret"
echo '{"shop": "a", "at": "2026-01-01T00:00:00Z"}' >"$root/in/a.jsonl"
cat >"$root/flow.yaml" <<'FLOW'
flow: shops
source: {files: {path: /in, watch: 1s, fields: {shop: string, at: timestamp}, time: at}}
steps:
  - {name: hours, window: {every: 1h, by: shop, select: {n: count()}}}
sink: {delta: {table: gold.shops}}
FLOW
cat >"$root/dag.yaml" <<'DAG'
dag: nightly
schedule: '@daily'
parameters: {region: north}
tasks: {load: {shell: 'true'}, report: {shell: 'true', after: load}}
DAG
sed 's/nightly/spare/' "$root/dag.yaml" >"$root/spare.yaml"
chmod 600 "$root/secret"
chown -R -h 65534:65534 "$root"/{tmp,in,out,secret}
chown 65534:65534 "$root"

confined=(env -i WEIR_SECRET_FILE=/secret "$(command -v chroot)" --userspec=65534:65534 "$root" /weir)
weir() { "${confined[@]}" "$@"; }
await() {
	for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done
	echo "api.sh: gave up waiting for: $*" >&2
	exit 1
}
has_task_manager() { weir nodes | grep 'task manager'; }
lacks_task_manager() { ! has_task_manager; }

# The jobs get checkpoints on a task manager, and wait for another one when that is gone.
"${confined[@]}" jobmanager --dir /jm --lease 2s --secret-file /secret >"$tmp/jobmanager.log" 2>&1 &
await weir list
"${confined[@]}" taskmanager --dir /tm --job-manager 127.0.0.1:6123 --secret-file /secret >"$tmp/taskmanager.log" 2>&1 &
task_manager=$!
await has_task_manager
weir build /flow.yaml -o /flow.wj >/dev/null
for name in shops cancelled stopped saved; do
	weir run /flow.wj --name $name --checkpoint-interval 1h >/dev/null 2>&1
	weir savepoint $name >/dev/null
done
kill -9 $task_manager
wait $task_manager 2>/dev/null || true
await lacks_task_manager
weir dag submit /dag.yaml /spare.yaml >/dev/null
weir dag run nightly >/dev/null
weir token create --name spare --role viewer >/dev/null 2>&1

cd "$tmp"
SCHEMATHESIS_HOOKS=$here/api.py PYTHONDONTWRITEBYTECODE=1 "$(dirname "$python")/st" run http://127.0.0.1:8081/openapi.json \
	--url http://127.0.0.1:8081 --header "Authorization: Bearer $(cat "$root/secret")" \
	--phases fuzzing --max-examples "${WEIR_API_EXAMPLES:-100}" --seed "${WEIR_API_SEED:-1}" --generation-database none \
	--checks not_a_server_error,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance \
	--generation-with-security-parameters false --suppress-health-check all --request-timeout 60 --no-color "$@" ||
	{ tail -n 40 "$tmp/jobmanager.log"; exit 1; }
