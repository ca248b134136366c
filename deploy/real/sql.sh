#!/usr/bin/env bash
# sql.sh checks that the clients people have work with weir-sql: psql, a JDBC driver, psycopg and
# SQLAlchemy find the tables, ask with parameters, write, and cancel.
#
#	deploy/real/sql.sh WEIR-SQL
#
# It needs java, mvn and python3, and takes psql from conda-forge where there is none.
set -euo pipefail

DRIVER=org.postgresql:postgresql:42.7.8
PYTHON="psycopg[binary]==3.3.11 SQLAlchemy==2.1.11"

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
here=$root/.real/sql
[ $# -eq 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
for tool in java mvn python3; do command -v "$tool" >/dev/null || { echo "sql.sh: $tool is missing" >&2; exit 1; }; done

if [ "$(cat "$here/.pins" 2>/dev/null)" != "$DRIVER $PYTHON" ]; then
	rm -rf "$here"
	mkdir -p "$here"
	mvn -q -B dependency:copy -Dartifact="$DRIVER" -DoutputDirectory="$here" >&2
	python3 -m venv "$here/py"
	# shellcheck disable=SC2086 # the pins are separate words
	"$here/py/bin/pip" install -q --disable-pip-version-check --no-input $PYTHON >&2
	printf %s "$DRIVER $PYTHON" >"$here/.pins"
fi
if ! command -v psql >/dev/null; then
	[ -x "$here/pg/bin/psql" ] || micromamba create -y -q -p "$here/pg" -c conda-forge postgresql >&2
	PATH=$PATH:$here/pg/bin
fi
tmp=$(mktemp -d)
trap 'kill "$server" 2>/dev/null || true; wait; rm -rf "$tmp"' EXIT

"$weir" --lake "$tmp/lake" "create table silver.orders as select i::bigint id, date '2026-01-01' + (i % 3)::int as day, (i * 1.25)::decimal(10,2) price, 'n' || i as name from range(10) t(i)" 2>/dev/null
"$weir" --lake "$tmp/lake" --listen 127.0.0.1:0 2>"$tmp/log" &
server=$!
until grep -q ready "$tmp/log"; do kill -0 "$server"; sleep 0.1; done
port=$(sed -n 's/^ready: .*-p //p' "$tmp/log")

{
	psql -h 127.0.0.1 -p "$port" -U me -At -c '\dt silver.*' -c '\d silver.orders' -c "select count(*), sum(price) from silver.orders" lake
	java -cp "$here/postgresql-${DRIVER##*:}.jar" "$root/deploy/real/sql/Client.java" "jdbc:postgresql://127.0.0.1:$port/lake"
	"$here/py/bin/python" "$root/deploy/real/sql/client.py" "$port"
} >"$tmp/said" 2>&1 || { cat "$tmp/said"; exit 1; }
diff "$root/deploy/real/sql/expected.txt" "$tmp/said"
echo "psql, JDBC, psycopg and SQLAlchemy: $(wc -l <"$tmp/said") lines as expected"
