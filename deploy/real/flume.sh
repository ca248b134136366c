#!/usr/bin/env bash
# flume.sh fetches Apache Flume from Maven, once, and prints the folder of its jars. It needs mvn and python3.
set -euo pipefail

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
dir=$(git -C "$here" rev-parse --show-toplevel)/.real/flume
mkdir -p "$dir"
cd "$dir"
python3 "$here/edge.py" pom 1.11.0 >pom.xml
if ! cmp -s pom.xml .done; then
	rm -rf libs
	mvn -q -B dependency:copy-dependencies -DoutputDirectory=libs >&2
	cp pom.xml .done
fi
echo "$dir/libs"
