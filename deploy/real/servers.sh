# shellcheck shell=bash
# servers SERVER... starts servers of this folder on empty data, and sets their variables. When the shell or subshell
# exits, it stops them and deletes their data. A shell calls it at most once. NAME:PORT uses another port than
# the server's usual one. .ci/parts reads these calls, to keep parts with the same server apart.
servers() {
	local here server port variables wipe=
	here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
	for server in "$@"; do
		IFS=: read -r server port <<<"$server"
		wipe+=$(printf '%q wipe %s;' "$here/$server.sh" "$port")
	done
	# shellcheck disable=SC2064 # the names are expanded now
	trap "$wipe" EXIT
	eval "$wipe"
	for server in "$@"; do
		IFS=: read -r server port <<<"$server"
		"$here/$server.sh" start ${port:+"$port"} >/dev/null
		variables=$("$here/$server.sh" env ${port:+"$port"})
		eval "$variables"
	done
}
