#!/usr/bin/env bash
# postgres.sh runs a real PostgreSQL on 127.0.0.1 for tests, with a log that tells of rows.
#
#	postgres.sh install          fetch the server, once
#	postgres.sh start [PORT]     start and wait until ready; prints the endpoint
#	postgres.sh stop  [PORT]     stop
#	postgres.sh kill9 [PORT]     kill -9, as a crash does
#	postgres.sh status [PORT]    exit 0 if it runs
#	postgres.sh wipe  [PORT]     stop and delete its data
#	postgres.sh env   [PORT]     print WEIR_POSTGRES=URL and WEIR_POSTGRES_BIN=FOLDER for eval
#
# PORT is 15432 if not given. Each port is a server of its own. The user is postgres, without a password.
# It needs micromamba.
VERSION=17

cmd=${1:-}
port=${2:-15432}
name=postgres
process=postgres
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# PostgreSQL refuses root. A function in place of the array would be a shell in the background, whose pid is not the server's.
own=()
[ "$(id -u)" != 0 ] || own=(setpriv --reuid=65534 --regid=65534 --clear-groups)
# That user cannot enter a checkout below a private folder such as /root. The server then lives elsewhere.
if ! "${own[@]}" test -x "$root"; then
	real=/var/cache/weir-real
	dir=${WEIR_SERVER_DIR:-$real/$name/s-$port}
	umask 022
fi
bin=$real/postgres/$VERSION/bin

install() {
	[ -x "$bin/postgres" ] && return
	command -v micromamba >/dev/null || die "micromamba is missing, which installs PostgreSQL"
	alone "fetching PostgreSQL $VERSION" micromamba create -y -q -p "$real/postgres/$VERSION" -c conda-forge "postgresql=$VERSION"
}

spawn() {
	cd "$dir/data"
	if [ ! -s "$dir/data/PG_VERSION" ]; then
		[ "$(id -u)" != 0 ] || chown 65534 "$dir/data"
		chmod 700 "$dir/data"
		"${own[@]}" "$bin/initdb" -D "$dir/data" -U postgres -A trust -E UTF8 --locale=C.UTF-8 -N >/dev/null
		printf '%s\n' "listen_addresses='127.0.0.1'" "port=$port" "unix_socket_directories=''" wal_level=logical max_wal_size=256MB >>"$dir/data/postgresql.conf"
	fi
	"${own[@]}" nohup setsid "$bin/postgres" -D "$dir/data" >>"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

ready() { "$bin/pg_isready" -q -h 127.0.0.1 -p "$port"; }

environment() { echo "export WEIR_POSTGRES=postgres://postgres@127.0.0.1:$port/postgres WEIR_POSTGRES_BIN=$bin"; }

stop() {
	running || return 0
	kill -INT "$(cat "$dir/pid")" # TERM would wait for all clients
	for ((i = 0; i < 600; i++)); do
		running || return 0
		sleep 0.05
	done
	die "process $(cat "$dir/pid") still runs 30 s after SIGINT"
}

if [ "$cmd" = kill9 ]; then
	running && kill -9 "$(cat "$dir/pid")"
	exit 0
fi
serve
