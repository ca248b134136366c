#!/usr/bin/env bash
# mysql.sh runs a real MySQL on 127.0.0.1 for tests, with a log that tells of rows.
#
#	mysql.sh install          fetch the server, once
#	mysql.sh start [PORT]     start and wait until ready; prints the endpoint
#	mysql.sh stop  [PORT]     stop
#	mysql.sh kill9 [PORT]     kill -9, as a crash does
#	mysql.sh status [PORT]    exit 0 if it runs
#	mysql.sh wipe  [PORT]     stop and delete its data
#	mysql.sh env   [PORT]     print WEIR_MYSQL=HOST:PORT for eval
#
# PORT is 13307 if not given. Each port is a server of its own. The user is root, without a password.
# It needs micromamba.
VERSION=9.3

cmd=${1:-}
port=${2:-13307}
name=mysql
process=mysqld
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
bin=$real/mysql/$VERSION/bin

install() {
	[ -x "$bin/mysqld" ] && return
	command -v micromamba >/dev/null || die "micromamba is missing, which installs MySQL"
	alone "fetching MySQL $VERSION" micromamba create -y -q -p "$real/mysql/$VERSION" -c conda-forge "mysql-server=$VERSION"
}

spawn() {
	local own=()
	[ "$(id -u)" != 0 ] || own=(--user=root)
	[ -d "$dir/data/mysql" ] || "$bin/mysqld" --no-defaults "${own[@]}" --initialize-insecure --datadir="$dir/data" >>"$dir/log" 2>&1
	nohup setsid "$bin/mysqld" --no-defaults "${own[@]}" --datadir="$dir/data" --tmpdir="$dir" --bind-address=127.0.0.1 --port="$port" --socket="$dir/sock" --mysqlx=OFF \
		--server-id=1 --gtid-mode=ON --enforce-gtid-consistency=ON --binlog-row-metadata=FULL >"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

ready() { grep -q "ready for connections.*port: $port" "$dir/log" && (echo >"/dev/tcp/127.0.0.1/$port") 2>/dev/null; }

environment() { echo "export WEIR_MYSQL=127.0.0.1:$port"; }

serve
