#!/usr/bin/env bash
# mariadb.sh runs a real MariaDB on 127.0.0.1 for tests, with a log that tells of rows.
#
#	mariadb.sh install          fetch the server, once
#	mariadb.sh start [PORT]     start and wait until ready; prints the endpoint
#	mariadb.sh stop  [PORT]     stop
#	mariadb.sh kill9 [PORT]     kill -9, as a crash does
#	mariadb.sh status [PORT]    exit 0 if it runs
#	mariadb.sh wipe  [PORT]     stop and delete its data
#	mariadb.sh env   [PORT]     print WEIR_MYSQL for eval, behind the servers that it names already
#
# PORT is 13309 if not given. Each port is a server of its own. The user is root, without a password.
# It needs Debian's apt-get and dpkg, from which it unpacks MariaDB.
cmd=${1:-}
port=${2:-13309}
name=mariadb
process=mariadbd
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
unpacked=$real/mariadb/root
export LD_LIBRARY_PATH=$unpacked/usr/lib/x86_64-linux-gnu

install() {
	[ -e "$unpacked/.done" ] && return
	alone "fetching MariaDB" unpack
}

unpack() {
	mkdir -p "$real/mariadb/deb" "$unpacked"
	(cd "$real/mariadb/deb" && apt-get -qq -o APT::Sandbox::User=root download mariadb-server mariadb-server-core mariadb-client mariadb-client-core libmariadb3 libaio1 liburing2) ||
		die "apt-get has no MariaDB: run apt-get update"
	for deb in "$real"/mariadb/deb/*.deb; do dpkg -x "$deb" "$unpacked"; done
	touch "$unpacked/.done"
}

spawn() {
	local own=()
	[ "$(id -u)" != 0 ] || own=(--user=root)
	[ -d "$dir/data/mysql" ] || "$unpacked/usr/bin/mariadb-install-db" --no-defaults "${own[@]}" --basedir="$unpacked/usr" --datadir="$dir/data" --auth-root-authentication-method=normal >>"$dir/log" 2>&1
	nohup setsid "$unpacked/usr/sbin/mariadbd" --no-defaults "${own[@]}" --basedir="$unpacked/usr" --datadir="$dir/data" --tmpdir="$dir" --bind-address=127.0.0.1 --port="$port" --socket="$dir/sock" \
		--server-id=1 --log-bin=log --binlog-format=ROW --binlog-row-metadata=FULL --gtid-strict-mode=1 --log-slave-updates >>"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

ready() { (echo >"/dev/tcp/127.0.0.1/$port") 2>/dev/null; }

environment() { echo "export WEIR_MYSQL=\${WEIR_MYSQL:+\$WEIR_MYSQL,}127.0.0.1:$port"; }

serve
