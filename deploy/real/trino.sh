#!/usr/bin/env bash
# trino.sh lets a real Trino find, read, change and make Delta and Hive tables through weir catalog serve, in a lake on
# an S3 server, and weir sql read what it made.
#
#	deploy/real/trino.sh WEIR
#
# It needs mvn, micromamba for Java 25, python3 with venv, go, and 2 GB of disk.
set -euo pipefail

VERSION=476 CLIENT=0.340.0

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
[ $# -eq 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
here=$root/.real/trino
if [ "$(cat "$here/.pins" 2>/dev/null)" != "$VERSION $CLIENT hive" ]; then
	echo "trino.sh: fetching Trino $VERSION" >&2
	rm -rf "$here"
	mkdir -p "$here"
	mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy -Dartifact=io.trino:trino-server:$VERSION:tar.gz -DoutputDirectory="$here" >&2
	tar xzf "$here/trino-server-$VERSION.tar.gz" -C "$here" --exclude='*/secrets-plugin' && rm "$here/trino-server-$VERSION.tar.gz"
	find "$here/trino-server-$VERSION/plugin" -mindepth 1 -maxdepth 1 ! -name delta-lake ! -name hive -exec rm -r {} +
	micromamba create -q -y -p "$here/java" -c conda-forge openjdk=25 >&2
	python3 -m venv "$here/py"
	"$here/py/bin/pip" install -q --disable-pip-version-check --no-input trino==$CLIENT >&2
	printf %s "$VERSION $CLIENT hive" >"$here/.pins"
fi
free() { python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
tmp=$(mktemp -d) s3=$(free) http=$(free)
server= trino=
trap 'kill $server $trino 2>/dev/null || true; wait; "$root/deploy/real/s3.sh" wipe "$s3"; rm -rf "$tmp"' EXIT
"$root/deploy/real/s3.sh" start "$s3" >/dev/null
eval "$("$root/deploy/real/s3.sh" env "$s3")"
mkdir "$WEIR_S3_DATA/shop"
export WEIR_LAKE="s3://shop/lake?endpoint=$WEIR_S3_ENDPOINT&path_style=true"
"$weir" sql "create table silver.orders (id bigint, name string, price decimal(10,2)) partitioned by (name);
	insert into silver.orders values (1, 'a', 1.50), (2, 'b', 2.25); delete from silver.orders where id = 1" 2>/dev/null
# A view that is too large to be rewritten, and in which one group changes, gets a small deletion vector.
"$weir" sql "create table bronze.events as select range as k from range(5000)" 2>/dev/null
echo "CREATE MATERIALIZED VIEW views.counts AS SELECT k, count(*) AS n FROM bronze.events GROUP BY k;" >"$tmp/counts.sql"
"$weir" dev "$tmp/counts.sql" --dir "$tmp/dev" --lake "$WEIR_LAKE" --listen "127.0.0.1:$(free)" --broker-listen "127.0.0.1:$(free)" >"$tmp/dev.log" 2>&1 &
server=$!
counted() { until [ "$("$weir" sql -o csv "select sum(n) from views.counts" 2>/dev/null | tail -n 1)" = "$1" ]; do kill -0 "$server"; sleep 0.5; done; }
counted 5000
"$weir" sql "insert into bronze.events values (7)" 2>/dev/null
counted 5001
kill "$server"
grep -qr '"deletionVector"' "$WEIR_S3_DATA/shop/lake/views/counts/_delta_log"
"$weir" catalog serve --listen 127.0.0.1:0 2>"$tmp/log" &
server=$!
until grep -q ready "$tmp/log"; do kill -0 "$server"; sleep 0.1; done

mkdir -p "$tmp/etc/catalog"
cat >"$tmp/etc/config.properties" <<-CONF
	coordinator=true
	node-scheduler.include-coordinator=true
	http-server.http.port=$http
	discovery.uri=http://127.0.0.1:$http
CONF
printf '%s\n' node.environment=test node.id=one "node.data-dir=$tmp/data" node.bind-ip=127.0.0.1 node.internal-address=127.0.0.1 >"$tmp/etc/node.properties"
printf '%s\n' -Xmx2G -XX:+UseSerialGC --add-modules=jdk.incubator.vector -Djdk.attach.allowAttachSelf=true >"$tmp/etc/jvm.config"
cat >"$tmp/etc/catalog/weir.properties" <<-CONF
	connector.name=delta_lake
	hive.metastore.uri=$(sed -n 's/^ready: //p' "$tmp/log")
	fs.native-s3.enabled=true
	s3.endpoint=$WEIR_S3_ENDPOINT
	s3.region=$AWS_REGION
	s3.path-style-access=true
	s3.aws-access-key=$AWS_ACCESS_KEY_ID
	s3.aws-secret-key=$AWS_SECRET_ACCESS_KEY
CONF
sed s/=delta_lake/=hive/ "$tmp/etc/catalog/weir.properties" >"$tmp/etc/catalog/hive.properties"
PATH=$here/java/bin:$PATH JAVA_HOME=$here/java "$here/trino-server-$VERSION/bin/launcher" run --etc-dir "$tmp/etc" >"$tmp/trino" 2>&1 &
trino=$!
until grep -q "SERVER STARTED" "$tmp/trino"; do kill -0 "$trino" || { tail -n 20 "$tmp/trino"; exit 1; }; sleep 0.5; done
{
	"$here/py/bin/python" "$root/deploy/real/trino/client.py" "$http"
	"$weir" sql -o csv "show tables; select * from silver.orders order by id; select * from gold.days; from gold.visits order by id; from gold.lines"
} >"$tmp/said"
diff "$root/deploy/real/trino/expected.txt" "$tmp/said"
echo "Trino: $(grep -c ';$' "$tmp/said") statements as expected"
