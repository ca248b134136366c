#!/usr/bin/env bash
# gobuild.sh PACKAGE [GO BUILD FLAGS...] runs go build and reports its progress every ten seconds.
set -euo pipefail

package=$1
shift
# Memory is cheaper than the garbage collector's time in the compiler and the linker.
export GOGC=${GOGC:-400} GOMEMLIMIT=${GOMEMLIMIT:-3GiB}
# Few cores are kept busy by one compiler each, and threads within a compiler would only add work.
cores=$(getconf _NPROCESSORS_ONLN)
if [ -z "${GOMAXPROCS:-}" ] && ((cores <= 4)); then
	export GOMAXPROCS=1
	set -- -p "$cores" "$@"
fi

compiled=0 due=5 total=
"${GO:-go}" build -v "$@" "$package" 2>&1 | while IFS= read -r line; do
	if [[ ! $line =~ ^[A-Za-z0-9._/~-]+$ ]]; then # not the name of a package
		echo "$line"
		continue
	fi
	compiled=$((compiled + 1))
	((SECONDS >= due)) || continue
	due=$((SECONDS + 10))
	if [ -z "$total" ]; then
		total=$("${GO:-go}" list -deps "$package" </dev/null | wc -l)
		echo "building ${package##*/}: only the first build is slow; later builds compile only what changed"
	fi
	echo "building ${package##*/}: compiled $compiled of at most $total packages in $SECONDS s"
done >&2
