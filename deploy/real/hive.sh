#!/usr/bin/env bash
# hive.sh checks that people's programs find, make, change and drop tables through weir catalog serve,
# as they do through a Hive Metastore: Spark, Hive's own client for Java, and pyiceberg. The Spark runs statements of
# weir sql, too.
#
#	deploy/real/hive.sh WEIR
#
# It needs micromamba, and what spark.sh needs.
set -euo pipefail

PYTHON="pyiceberg[hive]==0.12.0 pyarrow==27.0.0"

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
[ $# -eq 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
here=$root/.real/hive
pins="$PYTHON $(cksum <"$root/deploy/real/hive/pom.xml")"
if [ "$(cat "$here/.pins" 2>/dev/null)" != "$pins" ]; then
	rm -rf "$here"
	mkdir -p "$here"
	mvn -q -B -f "$root/deploy/real/hive/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$here/jars" >&2
	python3 -m venv "$here/py"
	# shellcheck disable=SC2086 # the pins are separate words
	"$here/py/bin/pip" install -q --disable-pip-version-check --no-input $PYTHON >&2
	printf %s "$pins" >"$here/.pins"
fi
tmp=$(mktemp -d)
trap 'kill "$server" 2>/dev/null || true; wait; rm -rf "$tmp"' EXIT
mkdir "$tmp/lake" "$tmp/work"
"$weir" table create "$tmp/lake/silver/orders" --columns 'id long, name string' >"$tmp/log"
"$weir" catalog serve --lake "$tmp/lake" --listen 127.0.0.1:0 2>"$tmp/log" &
server=$!
until grep -q ready "$tmp/log"; do kill -0 "$server"; sleep 0.1; done
address=$(sed -n 's/^ready: //p' "$tmp/log")
cd "$tmp/work" # Spark leaves files where it runs
{
	# Its Hadoop 3.3 fails on Java 24 and later.
	"$("$root/deploy/real/older.sh" java)/java" -cp "$here/jars/*" "$root/deploy/real/hive/Client.java" "$address" "$tmp/lake"
	"$here/py/bin/python" "$root/deploy/real/hive/iceberg.py" "$address" "$tmp/lake"
} >"$tmp/said" 2>"$tmp/err" || { tail -n 30 "$tmp/said" "$tmp/err"; exit 1; }
diff "$root/deploy/real/hive/clients.txt" "$tmp/said"
echo "Hive's client for Java and pyiceberg: $(wc -l <"$tmp/said") lines as expected"
WEIR=$weir "$root/deploy/real/spark.sh" run "$root/deploy/real/hive/client.py" "$address" "$tmp/lake" >"$tmp/said" 2>"$tmp/err" || { tail -n 30 "$tmp/err"; exit 1; }
sed "s#$tmp#TMP#g" "$tmp/said" | diff "$root/deploy/real/hive/expected.txt" -
echo "Spark: $(grep -c ';$' "$tmp/said") statements as expected"
WEIR=$weir "$root/deploy/real/spark.sh" run "$root/deploy/real/hive/partitions.py" "$address" "$tmp/lake" 2>"$tmp/err" || { tail -n 30 "$tmp/err"; exit 1; }
