#!/usr/bin/env bash
# sql-clients.sh checks that drivers, data frame libraries, dbt and Superset work with weir sql --listen.
#
#	deploy/real/sql-clients.sh WEIR-SQL [CHECK...]
#
# The checks are drivers (sql.sh, and pgx in the tests of cmd/weir-sql), frames, compare, dbt and superset; all by default.
# compare runs generated queries here and on a real PostgreSQL, with the seed in WEIR_SEED.
# It needs what sql.sh does, and for superset chromium, whose executable WEIR_CHROMIUM may name.
set -euo pipefail

UV=uv==0.14.1
RELEASED_BEFORE=2027-01-08T00:00:00Z # pins the indirect dependencies
FRAMES=(adbc-driver-postgresql==1.13.0 asyncpg==0.32.0 connectorx==0.4.6 pandas==3.1.2 polars==2.2.0 pyarrow==27.0.0
	"psycopg[binary]==3.3.11" psycopg2-binary==2.9.13 sqlalchemy==2.1.11)
DBT=(dbt-core==1.12.8 dbt-postgres==1.11.0 dbt-adapters==1.25.1)
# Superset gets an older Python, because it requires an old pandas.
# It fails with a newer Flask-Caching, and does not declare that it needs cachetools.
SUPERSET=(apache-superset==6.1.0 flask-caching==2.3.1 cachetools==8.0.5 psycopg2-binary==2.9.13 playwright==1.66.1)

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
here=$root/.real/sql-clients
scripts=$root/deploy/real/sql
[ $# -ge 1 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1")
shift
[ $# -gt 0 ] || set -- drivers frames compare dbt superset

# environment NAME ARGUMENT... installs packages into a Python environment of their own.
environment() {
	[ -x "$here/$UV/bin/uv" ] || python3 -m pip install -q --disable-pip-version-check --target "$here/$UV" "$UV"
	[ -x "$here/$1/bin/python" ] || python3 -m venv --without-pip "$here/$1"
	"$here/$UV/bin/uv" pip install -q --exclude-newer "$RELEASED_BEFORE" -p "$here/$1" "${@:2}"
}

tmp=$(mktemp -d)
mkdir "$tmp/lake"
"$weir" --lake "$tmp/lake" --listen 127.0.0.1:0 2>"$tmp/log" &
server=$!
trap 'kill "$server" 2>/dev/null || true; wait; rm -rf "$tmp"' EXIT
until grep -qs ready "$tmp/log"; do kill -0 "$server"; sleep 0.1; done
port=$(sed -n 's/^ready: .*-p //p' "$tmp/log")

for check; do
	case $check in
	drivers)
		"$root/deploy/real/sql.sh" "$weir"
		go -C "$root" test ./cmd/weir-sql
		;;
	frames)
		environment frames "${FRAMES[@]}"
		"$here/frames/bin/python" "$scripts/frames.py" "$port"
		;;
	compare)
		environment frames "${FRAMES[@]}"
		# Other tests may be using a PostgreSQL on the usual port.
		"$root/deploy/real/with.sh" postgres:15434 -- "$here/frames/bin/python" "$scripts/compare.py" "$port" "${WEIR_SEED:-1}"
		;;
	dbt)
		echo dbt-core-experimental-parser >"$tmp/excluded" # py.sh says why
		environment dbt "${DBT[@]}" --excludes "$tmp/excluded" --reinstall-package dbt-weir "$root/deploy/dbt-weir"
		"$here/dbt/bin/python" "$scripts/dbt_build.py" "$port" "$tmp"
		;;
	superset)
		command -v "${WEIR_CHROMIUM:-chromium}" >/dev/null || "$root/deploy/real/apt.sh" chromium
		PATH=$("$root/deploy/real/older.sh" python):$PATH environment superset "${SUPERSET[@]}"
		"$here/superset/bin/python" "$scripts/superset_chart.py" "$port" "$tmp"
		;;
	*)
		echo "sql-clients.sh: unknown check '$check': want drivers, frames, compare, dbt or superset" >&2
		exit 2
		;;
	esac
done
