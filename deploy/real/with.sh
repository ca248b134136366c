#!/usr/bin/env bash
# with.sh SERVER... -- COMMAND... starts servers of this folder on empty data, runs the command with their
# variables set, and then stops them and deletes their data.
set -euo pipefail

here=$(dirname "${BASH_SOURCE[0]}")
servers=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do
	servers+=("$1")
	shift
done
[ $# -ge 2 ] || { echo "usage: with.sh SERVER... -- COMMAND..." >&2; exit 2; }
shift

wipe() { for server in "${servers[@]}"; do "$here/$server.sh" wipe; done; }
trap wipe EXIT
wipe
for server in "${servers[@]}"; do
	"$here/$server.sh" start >/dev/null
	variables=$("$here/$server.sh" env)
	eval "$variables"
done
"$@"
