#!/usr/bin/env bash
# cluster.sh runs a cluster of processes on 127.0.0.1: a Kafka broker, an S3 server for checkpoints,
# packs and tables, three job managers and three task managers, with the retail example's baskets job.
#
#	cluster.sh start       start all that does not run; the first time, load the records and run the job
#	cluster.sh kill NAME   kill -9 one of them, as a crash does: jm-1 to jm-3, tm-1 to tm-3
#	cluster.sh add NAME    start it (again); tm-4 is a new one
#	cluster.sh stop        stop all; the next start resumes the job
#
# Data and logs are in cluster-data, or where WEIR_CLUSTER_DIR says. WEIR_CLUSTER_PORT is the first of
# eight ports, 18090 if not given. WEIR_CLUSTER_RECORDS limits the records loaded.
# Where that folder has a folder checkpoints, the cluster keeps all in folders and has no S3 server.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
weir=${WEIR:-$root/bin/weir}
dir=$(realpath -m "${WEIR_CLUSTER_DIR:-$root/cluster-data}")
port=${WEIR_CLUSTER_PORT:-18090}
kafka=127.0.0.1:$port
rest=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
join=127.0.0.1:$((port + 4)),127.0.0.1:$((port + 5)),127.0.0.1:$((port + 6))
export WEIR_JOB_MANAGER=$rest
export AWS_EC2_METADATA_DISABLED=true # nobody asks this machine's cloud for keys

die() { echo "cluster.sh: $*" >&2; exit 1; }

s3() { WEIR_SERVER_DIR=$dir/s3 "$root/deploy/real/s3.sh" "$1" $((port + 7)); }
on_s3() { [ ! -d "$dir/checkpoints" ]; }

# place PATH: where the cluster keeps that. A URL has the server and its keys, so none of the user's own are taken.
place() (
	on_s3 || { echo "$dir/$1"; exit; }
	eval "$(s3 env)"
	echo "s3://weir/$1?endpoint=$WEIR_S3_ENDPOINT&region=$AWS_REGION&access_key=$AWS_ACCESS_KEY_ID&secret_key=$AWS_SECRET_ACCESS_KEY"
)

# running NAME: it runs; what has ended may wait for the system to notice.
running() { [ -s "$dir/$1.pid" ] && ps -o stat= -p "$(cat "$dir/$1.pid")" | grep -v '^Z' >/dev/null; }

# up NAME COMMAND...: starts a process of that name, unless it runs.
up() {
	local name=$1
	shift
	running "$name" && return
	setsid "$weir" "$@" >>"$dir/$name.log" 2>&1 &
	echo $! >"$dir/$name.pid"
}

# down NAME [SIGNAL]: ends it and waits.
down() {
	running "$1" || return 0
	kill "-${2:-TERM}" "$(cat "$dir/$1.pid")"
	while running "$1"; do sleep 0.1; done
	rm -f "$dir/$1.pid"
}

# await NAME COMMAND...: waits until the command succeeds or the process is gone.
await() {
	local name=$1
	shift
	until "$@" >/dev/null 2>&1; do
		running "$name" || die "$name did not start: $(tail -n 1 "$dir/$name.log")"
		sleep 0.2
	done
}

# at LIST N: the address of job manager N.
at() { cut -d, -f"$2" <<<"$1"; }

# there NAME: the cluster has it.
there() {
	case $1 in
	jm-*) "$weir" nodes | grep "$(at "$join" "${1#*-}")" | grep -v "does not answer" ;;
	tm-*) "$weir" nodes | grep "^$1\." ;;
	esac
}

add() {
	local n=${1#*-}
	case $1 in
	jm-[123]) WEIR_CHECKPOINTS=$(place checkpoints) WEIR_LAKE=$(place lake) up "$1" jobmanager --dir "$dir/$1" --listen "$(at "$rest" "$n")" --task-managers "$(at "$join" "$n")" \
		--join "$join" --kafka "$kafka" ;;
	tm-*) up "$1" taskmanager --job-manager "$join" --name "$1" --dir "$dir/$1" --slots 2 ;;
	*) die "there is no $1: want jm-1 to jm-3, or tm- and a number" ;;
	esac
}

start() {
	mkdir -p "$dir"
	if on_s3; then
		mkdir -p "$dir/s3/data/weir" # the bucket
		s3 start >/dev/null || die "there is no S3 server: to do without one, mkdir $dir/checkpoints and start again"
	fi
	up broker broker --listen "$kafka" --dir "$dir/broker"
	await broker grep -q . "$dir/broker.log"
	echo "loading the example's records, unless the topics have them"
	up load dev --dir "$dir/load" --kafka "$kafka" --listen "" --retail --retail-limit "${WEIR_CLUSTER_RECORDS:-0}"
	await load grep -qE "all input is in its topics|nothing is loaded" "$dir/load.log"
	down load
	for n in 1 2 3; do add "jm-$n"; done
	await jm-1 "$weir" list
	for n in 1 2 3; do add "tm-$n"; done
	if ! "$weir" list | grep baskets >/dev/null; then
		"$weir" run -p 4 "$root/examples/retail/baskets"
	fi
	"$weir" list
	cat <<-END

		Three task managers run under three job managers. The page is http://$(at "$rest" 1), and at the others. Try:

		  export WEIR_JOB_MANAGER=$rest
		  $weir nodes
		  deploy/cluster.sh kill jm-1     # the job manager at $(at "$join" 1); if it led, another takes the job over
		  deploy/cluster.sh kill tm-1     # it restarts from its last checkpoint on the others
		  deploy/cluster.sh add tm-1      # or jm-1, or a new one: tm-4
		  $weir nodes drain tm-2          # the job leaves it
		  $weir rescale baskets -p 2
		  $weir plan examples/retail/baskets --against baskets
		  $weir upgrade baskets examples/retail/baskets
		  $weir stop baskets --drain
		  $weir table show '$(place lake/gold/baskets)' --limit 5
		  deploy/cluster.sh stop
	END
}

[ -x "$weir" ] || die "$weir is missing: make build"
case ${1:-} in
start) start ;;
kill) down "${2:?which one}" KILL ;;
add) add "${2:?which one}" && await "$2" there "$2" ;;
stop)
	for p in $(cd "$dir" && ls tm-*.pid jm-*.pid 2>/dev/null) broker.pid; do down "${p%.pid}"; done
	s3 stop
	;;
*) sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "${BASH_SOURCE[0]}" >&2; exit 2 ;;
esac
