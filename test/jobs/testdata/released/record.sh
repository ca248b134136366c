#!/bin/sh
# Usage: record.sh WEIR NAME. Records NAME.zip with a savepoint after 400 lines, the output until then, and the output
# of an uninterrupted run over 700 lines. Add a file for each new layout of state, and never replace one.
#   buffers.zip  by 605c3bd6, whose joins store their rows as c49e4537 does
#   trees.zip    with the range joins and timed rows of docs/internals/format/packed.md
set -eu
weir=$(realpath "$1")
here=$(realpath "$(dirname "$0")")
cd "$(mktemp -d)"
lines() { seq "$1" "$2" | awk '{ print $1 "," $1 % 3 }'; }
mkdir in names before whole
lines 1 400 >in/events.csv
lines 1 5 >names/names.csv
export WEIR_JOB_MANAGER=127.0.0.1:18482
"$weir" dev --listen "$WEIR_JOB_MANAGER" --checkpoint-interval 1h &
trap 'kill $!; wait' EXIT
sleep 10
"$weir" run --parallelism 1 --max-parallelism 4 "$here/resumed.sql"
sleep 10
"$weir" stop resumed
mkdir -p pipelines/resumed
cp -r weir-data/checkpoints/pipelines/resumed/epochs pipelines/resumed
mv results sorted before
lines 401 700 >>in/events.csv
"$weir" run --bounded --name whole "$here/resumed.sql"
sleep 10
mv results sorted whole
python3 -m zipfile -c "$here/$2.zip" in names before whole pipelines
