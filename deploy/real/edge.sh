#!/usr/bin/env bash
# edge.sh judges weir agent on a real Kafka, which it starts. It needs java, mvn, go and
# python3.
#
#	edge.sh tail WEIR [MB]        logs of that size (1000), rotated in both ways while weir is
#	                              killed 20 times: every line once, in order
#	edge.sh collector WEIR [MB]   the OpenTelemetry collector and weir agent with the same log:
#	                              lines for each CPU second, memory
#	edge.sh flume WEIR            Flume files run by Flume and by weir agent: the same records in
#	                              Kafka, and of each part that weir agent has (flume.py)
#
# WEIR is the binary. Everything lies in .real/edge; EDGE_PORT is Kafka's port, 21192.
set -euo pipefail

COLLECTOR=0.165.0
PROVIDERS=1.71.0

what=${1:-}
weir=${2:+$(realpath "$2")}
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
real=$(git -C "$here" rev-parse --show-toplevel)/.real
dir=$real/edge
port=${EDGE_PORT:-21192}
kafka=127.0.0.1:$port

die() { echo "edge.sh: $*" >&2; exit 1; }

usage() {
	sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "${BASH_SOURCE[0]}" >&2
	exit 2
}

[ -n "$weir" ] || usage

pids=()
cleanup() {
	for p in "${pids[@]}"; do kill "$p" 2>/dev/null || true; done
	wait
	[ -n "${EDGE_KAFKA_STAYS:-}" ] || "$here/kafka.sh" stop "$port"
}
trap cleanup EXIT

# topic NAME makes an empty one with one partition.
topic() {
	"$weir" topic delete "$1" --kafka "$kafka" >/dev/null 2>&1 || true
	for _ in $(seq 100); do
		"$weir" topic create "$1" --partitions 1 --kafka "$kafka" >/dev/null 2>&1 && return
		sleep 0.1
	done
	die "topic $1 cannot be made"
}

# arrived TOPIC N waits until the topic has so many committed records, and gets no more. The
# marks of transactions count, too, and so do the records of those that were aborted.
arrived() {
	local i n=0 before still=0
	for ((i = 0; i < 3600; i++)); do
		before=$n
		[ "${#pids[@]}" = 0 ] || kill -0 "${pids[-1]}" 2>/dev/null || die "what sends to topic $1 has ended: see the logs in $PWD"
		n=$("$weir" topic describe "$1" --kafka "$kafka" -o json | python3 "$here/edge.py" count)
		still=$((n == before && n >= $2 ? still + 1 : 0))
		[ "$still" -ge 4 ] && return
		sleep 0.5
	done
	die "$1 has $n records after half an hour, and $2 are to come"
}

agent() { # FILE...
	nohup "$weir" agent "$@" --state state --kafka "$kafka" >>weir.log 2>&1 &
	pids+=($!)
}

# cold FILE lets a program be read from the disk, as after a start of the machine: which of its pages
# count as memory of a process depends on what the system still holds of it.
cold() {
	sync "$1"
	dd if="$1" iflag=nocache count=0 2>/dev/null
}

# used PID prints the CPU seconds of a process and the most memory that it had.
used() {
	awk -v hz="$(getconf CLK_TCK)" '{printf "%.2f ", ($14+$15)/hz}' "/proc/$1/stat"
	awk '/VmHWM/{printf "%d\n", $2/1024}' "/proc/$1/status"
}

"$here/kafka.sh" start "$port" >/dev/null
rm -rf "$dir/$what"
mkdir -p "$dir/$what/logs"
cd "$dir/$what"

case "$what" in
tail)
	topic edge-tail
	printf '%s\n' 'flow: tail' "source: {tail: {path: $PWD/logs/*.log}}" 'sink: {kafka: {topic: edge-tail, value: line}}' >tail.yaml
	python3 "$here/edge.py" write logs "${3:-1000}" >written &
	writer=$!
	pids+=("$writer")
	for ((kills = 0; kills < 20; kills++)); do
		agent tail.yaml
		sleep "$((RANDOM % 4 + 2)).$((RANDOM % 10))"
		kill -9 "${pids[-1]}"
		wait "${pids[-1]}" 2>/dev/null || true
	done
	agent tail.yaml
	wait "$writer"
	lines=$(cut -d' ' -f1 written)
	timeout 1800 "$weir" topic read edge-tail --follow -n "$lines" --kafka "$kafka" >/dev/null || die "$lines lines did not arrive within half an hour"
	arrived edge-tail "$lines"
	"$weir" topic read edge-tail --kafka "$kafka" | python3 "$here/edge.py" check $(cat written)
	;;
collector)
	shipper=$real/otel/src/shipper
	if [ ! -x "$shipper" ]; then
		mkdir -p "$real/otel"
		echo "edge.sh: building the collector $COLLECTOR, 4 minutes" >&2
		(
			cd "$real/otel"
			export GOFLAGS=
			GOBIN="$PWD/bin" go install "go.opentelemetry.io/collector/cmd/builder@v$COLLECTOR"
			contrib=github.com/open-telemetry/opentelemetry-collector-contrib
			printf '%s\n' 'dist: {name: shipper, output_path: ./src}' "receivers: [{gomod: $contrib/receiver/filelogreceiver v$COLLECTOR}]" \
				"exporters: [{gomod: $contrib/exporter/kafkaexporter v$COLLECTOR}]" "extensions: [{gomod: $contrib/extension/storage/filestorage v$COLLECTOR}]" \
				"providers: [{gomod: go.opentelemetry.io/collector/confmap/provider/fileprovider v$PROVIDERS}, {gomod: go.opentelemetry.io/collector/confmap/provider/envprovider v$PROVIDERS}]" >b.yaml
			bin/builder --config b.yaml
		) >&2
	fi
	python3 "$here/edge.py" once logs/in.log "${3:-100}" >written
	lines=$(cat written)
	topic edge-otel
	topic edge-weir
	mkdir -p pos
	cat >otel.yaml <<-X
		extensions: {file_storage: {directory: $PWD/pos}}
		receivers: {file_log: {include: [$PWD/logs/in.log], start_at: beginning, storage: file_storage, retry_on_failure: {enabled: true, max_elapsed_time: 0}}}
		exporters: {kafka: {brokers: ["$kafka"], logs: {topic: edge-otel, encoding: raw}, sending_queue: {storage: file_storage, block_on_overflow: true}, retry_on_failure: {max_elapsed_time: 0}}}
		service: {extensions: [file_storage], telemetry: {metrics: {level: none}}, pipelines: {logs: {receivers: [file_log], exporters: [kafka]}}}
	X
	cold "$shipper"
	nohup "$shipper" --config "file:$PWD/otel.yaml" >otel.log 2>&1 &
	pids+=($!)
	arrived edge-otel "$lines"
	otel=$(used "${pids[-1]}")
	kill "${pids[-1]}"
	printf '%s\n' 'flow: ship' "source: {tail: {path: $PWD/logs/*.log}}" 'sink: {kafka: {topic: edge-weir, value: line}}' >ship.yaml
	cold "$weir"
	agent ship.yaml
	arrived edge-weir "$lines"
	python3 "$here/edge.py" compare "$lines" $otel $(used "${pids[-1]}")
	;;
flume)
	libs=$("$here/flume.sh")
	mkdir -p spool
	topic edge-flume
	topic edge-weir
	python3 "$here/edge.py" flume logs spool "$kafka" >written
	sed 's/edge-TOPIC/edge-flume/' flume.conf >real.conf
	sed 's/edge-TOPIC/edge-weir/; s,/spool$,/spool2,' flume.conf >weir.conf
	cp -r spool spool2
	nohup java -Xmx256m -cp "$libs/*" org.apache.flume.node.Application -n a1 -f real.conf >flume.log 2>&1 &
	pids+=($!)
	arrived edge-flume "$(cat written)"
	agent weir.conf
	arrived edge-weir "$(cat written)"
	for t in flume weir; do "$weir" topic read "edge-$t" --kafka "$kafka" -o json | python3 "$here/edge.py" records >"$t.records"; done
	cmp flume.records weir.records || die "the records differ: see $PWD/flume.records and weir.records"
	echo "flume and weir agent: the same $(wc -l <weir.records) records in Kafka"
	mkdir parts
	cd parts
	python3 "$here/flume.py" "$libs" "$weir"
	;;
*) usage ;;
esac
