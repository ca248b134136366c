#!/usr/bin/env bash
# metastore.sh lets weir catalog follow a real Hive Metastore 4 on loopback, and asks it with Hive's own client
# for Java what it has.
#
#	deploy/real/metastore.sh WEIR
#
# It needs mvn and micromamba.
set -euo pipefail

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
[ $# -eq 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
here=$root/.real/metastore
pins=$(cksum <"$root/deploy/real/metastore/pom.xml")
if [ "$(cat "$here/.pins" 2>/dev/null)" != "$pins" ]; then
	rm -rf "$here"
	mvn -q -B -f "$root/deploy/real/metastore/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$here/jars" >&2
	printf %s "$pins" >"$here/.pins"
fi
# Hadoop 3.3 fails on Java 24 and later. Maven, above, needs the machine's own Java, which trusts its certificates.
PATH=$("$root/deploy/real/older.sh" java):$PATH
tmp=$(mktemp -d)
server=
trap 'kill $server 2>/dev/null || true; wait; rm -rf "$tmp"' EXIT
port=$(python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1])')
mkdir "$tmp/conf" "$tmp/warehouse"
{
	echo "<configuration>"
	while read -r name value; do echo "<property><name>$name</name><value>$value</value></property>"; done <<-CONF
		metastore.thrift.bind.host 127.0.0.1
		metastore.thrift.port $port
		metastore.warehouse.dir $tmp/warehouse
		javax.jdo.option.ConnectionURL jdbc:derby:;databaseName=$tmp/db;create=true
		javax.jdo.option.ConnectionDriverName org.apache.derby.jdbc.EmbeddedDriver
		datanucleus.schema.autoCreateAll true
		metastore.schema.verification false
		metastore.expression.proxy org.apache.hadoop.hive.metastore.DefaultPartitionExpressionProxy
		metastore.task.threads.always org.apache.hadoop.hive.metastore.events.EventCleanerTask
	CONF
	echo "</configuration>"
} >"$tmp/conf/metastore-site.xml"
open=()
for p in lang util io net nio util.concurrent util.concurrent.atomic lang.reflect text time; do open+=("--add-opens=java.base/java.$p=ALL-UNNAMED"); done
cd "$tmp" # Derby leaves files where it runs
java -Xmx512m "${open[@]}" -cp "conf:$here/jars/*" org.apache.hadoop.hive.metastore.HiveMetaStore -p "$port" >log 2>&1 &
server=$!
for ((i = 0; i < 1200; i++)); do # its main thread may die and the process live
	(echo >"/dev/tcp/127.0.0.1/$port") 2>/dev/null && break
	kill -0 "$server" || { tail -n 20 log; exit 1; }
	sleep 0.2
done
there=thrift://127.0.0.1:$port
ask() { java -cp "conf:$here/jars/*" "$root/deploy/real/metastore/Tables.java" "$there" "$@" 2>>err; }
"$weir" table create "$tmp/lake/silver/orders" --columns 'id long' >/dev/null
"$weir" table create "$tmp/elsewhere/days" --columns 'day date' >/dev/null
ask create gold days "file:$tmp/elsewhere/days"
"$weir" catalog follow --once --lake "$tmp/lake" "$there"
{
	ask list
	"$weir" catalog list --lake "$tmp/lake"
	rm -r "$tmp/lake/silver/orders"
	ask drop gold days
	"$weir" catalog follow --once --lake "$tmp/lake" "$there"
	ask list
	"$weir" catalog list --lake "$tmp/lake"
} >said || { tail -n 20 log err; exit 1; }
sed "s#$tmp#TMP#g" said | diff "$root/deploy/real/metastore/expected.txt" -
[ -d "$tmp/elsewhere/days/_delta_log" ]
echo "Hive Metastore 4: $(wc -l <said) lines as expected"
