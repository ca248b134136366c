#!/bin/sh
# Records the savepoints in this folder. Usage: record.sh WEIR, with the program of the release ac35262.
# A savepoint holds the absolute path of each input file, so the flows read theirs through /proc/self/cwd.
set -eu
weir=$(realpath "$1")
here=$(realpath "$(dirname "$0")")
cd "$(mktemp -d)"
mkdir in
cp "$here/before.jsonl" in/sales.jsonl
export WEIR_JOB_MANAGER=127.0.0.1:18481
"$weir" dev --listen "$WEIR_JOB_MANAGER" --checkpoint-interval 1h &
trap 'kill $!; wait' EXIT
sleep 3
for flow in tumbling sliding; do
	"$weir" run --detached --parallelism 2 --max-parallelism 4 "$here/$flow.yaml"
	sleep 2
	"$weir" stop "$flow"
	rm -rf "$here/pipelines/$flow"
	mkdir -p "$here/pipelines/$flow"
	cp -r "weir-data/checkpoints/pipelines/$flow/epochs" "$here/pipelines/$flow"
done
