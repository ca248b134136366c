#!/usr/bin/env bash
# databases.sh keeps tables of a real database in Delta while both sides are killed, and lets SQLite and DuckDB judge
# whether each checkpoint is a state that the database had.
#
#	deploy/real/databases.sh WEIR [postgres|mysql|mariadb]
#
# ROWS=20000 rows in each of three tables come first, then TRANSACTIONS=10000 over all of them; KILLS=6 of each side.
# ROWS=350000 TRANSACTIONS=100000 KILLS=30 is the full form (half an hour). It needs python3,
# and what the script of the database needs.
set -euo pipefail

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
weir=$(realpath "${1:-}") kind=${2:-postgres}
rows=${ROWS:-20000} transactions=${TRANSACTIONS:-10000} kills=${KILLS:-6}
case "$#-$kind" in
[12]-postgres) port=${PORT:-15433} source=postgres user=postgres name=dbname ;;
[12]-mysql) port=${PORT:-13308} source=mysql user=root name=database ;;
[12]-mariadb) port=${PORT:-13310} source=mysql user=root name=database ;;
*) sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2 ;;
esac
database=$root/deploy/real/$kind.sh
python=$("$root/deploy/real/py.sh")
"$python" -c "import psycopg, pymysql" 2>/dev/null || "$python" -m pip install -q --disable-pip-version-check "psycopg[binary]==3.3.11" PyMySQL==1.2.4 >&2
tmp=$(mktemp -d)
server='' work=''
trap 'kill $server $work 2>/dev/null || true; "$database" wipe $port; rm -rf "$tmp"' EXIT
"$database" wipe $port
"$database" start $port >/dev/null
shop() { "$python" "$root/deploy/real/databases/shop.py" "$@"; }
url=$source://$user@127.0.0.1:$port
shop fill "$url" "$rows"

cat >"$tmp/shop.yaml" <<-FLOW
	flow: shop
	source: {$source: {connection: shop, tables: [clock, customers, orders, parts]}}
	sink: {delta: {table: "bronze.{table}"}}
FLOW
run() {
	local at=connections.$source.shop
	"$weir" dev "$tmp/shop.yaml" --dir "$tmp/data" --listen 127.0.0.1:0 --set $at.host=127.0.0.1 --set $at.port=$port --set $at.user=$user --set $at.$name=shop >>"$tmp/log" 2>&1 &
	server=$!
}
begun=$SECONDS
run
shop work "$url" "$rows" "$transactions" &
work=$!
for ((k = 0; k < kills; k++)); do
	shop await "$url" $(((2 * k + 1) * transactions / (2 * kills + 1)))
	kill -9 "$server"
	wait "$server" 2>/dev/null || true
	run
	shop await "$url" $(((2 * k + 2) * transactions / (2 * kills + 1)))
	"$database" kill9 $port
	until "$database" start $port >/dev/null 2>&1; do sleep 0.2; done
done
wait $work
work=
echo "$transactions transactions, each side killed $kills times, in $((SECONDS - begun)) s"
shop judge "$rows" "$transactions" "$tmp/data/lake/bronze" shop/sink || { tail -n 20 "$tmp/log"; exit 1; }
