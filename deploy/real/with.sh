#!/usr/bin/env bash
# with.sh SERVER... -- COMMAND... starts servers of this folder on empty data, runs the command with their
# variables set, and then stops them and deletes their data.
set -euo pipefail

here=$(dirname "${BASH_SOURCE[0]}")
names=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do
	names+=("$1")
	shift
done
[ $# -ge 2 ] || { echo "usage: with.sh SERVER... -- COMMAND..." >&2; exit 2; }
shift

# shellcheck source=deploy/real/servers.sh
. "$here/servers.sh"
servers "${names[@]}"
"$@"
