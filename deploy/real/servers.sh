# shellcheck shell=bash
# servers SERVER... starts servers of this folder on empty data, and sets their variables. When the shell or subshell
# exits, it stops them and deletes their data. A shell calls it at most once.
servers() {
	local here server variables wipe=
	here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
	for server in "$@"; do wipe+=$(printf '%q wipe;' "$here/$server.sh"); done
	# shellcheck disable=SC2064 # the names are expanded now
	trap "$wipe" EXIT
	eval "$wipe"
	for server in "$@"; do
		"$here/$server.sh" start >/dev/null
		variables=$("$here/$server.sh" env)
		eval "$variables"
	done
}
