#!/usr/bin/env bash
# py.sh makes the Python environment that holds Weir's outside readers (delta-rs,
# DuckDB with its Delta extension, PyArrow) and prints its interpreter.
#
#	deploy/real/py.sh            make it if it is absent or of other versions
#	deploy/real/py.sh path       print the interpreter, fail if it was not made
#	deploy/real/py.sh airflow    make one with Airflow and mypy
#	deploy/real/py.sh airflow-3.2   make one with the older supported Airflow and two providers
#	deploy/real/py.sh airflow-2  make one with Airflow 2, as the reference for --airflow 2
#	deploy/real/py.sh api        make one with schemathesis
#	deploy/real/py.sh lineage    make one with OpenLineage's client, jsonschema, sqlglot and the TPC queries
#	deploy/real/py.sh ftp        make one with the FTP server pyftpdlib
#	deploy/real/py.sh formats    make one with Confluent's Kafka client and its serializers
#	deploy/real/py.sh postgres   make one with psycopg
#	deploy/real/py.sh pyspark    make one with the Spark Connect client, Delta's Python API and pytest
#	deploy/real/py.sh pandas-3   make the same with pandas 3 and the machine's default Python
#	deploy/real/py.sh dbt        make one with dbt and a Kafka client; the adapter is in deploy/dbt-weir
#	deploy/real/py.sh lint       make one with ruff and mypy
#
# It may be called at the same time by several tests: the first makes it, the
# others wait. An interrupted run leaves nothing that a later one would believe.
set -euo pipefail

# DuckDB's Delta extension has no package for a later version.
PINS="deltalake==1.8.0 duckdb==1.5.5 duckdb-extension-delta==1.5.5 pyarrow==27.0.0 numpy==2.6.0 pandas==3.1.2"
PINS+=" fastavro==1.16.0"
READERS="deltalake, duckdb, pyarrow, numpy, pandas, fastavro"
BARE="" # installed without its dependencies

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
cd "$root" # for .python-version
real=$root/.real
venv=$real/py
stamp=$venv/.pins

case "${1:-make}" in
path)
	[ "$(cat "$stamp" 2>/dev/null)" = "$PINS" ] || { echo "py.sh: $venv is not made: run deploy/real/py.sh" >&2; exit 1; }
	echo "$venv/bin/python3"
	exit 0
	;;
make) ;;
airflow)
	PINS="apache-airflow==3.3.2 mypy==2.5.0"
	READERS="airflow, mypy"
	venv=$real/airflow
	stamp=$venv/.pins
	;;
airflow-3.2)
	PINS="apache-airflow==3.2.2 apache-airflow-providers-apache-spark==6.3.4 apache-airflow-providers-sqlite==4.3.4"
	READERS="airflow"
	venv=$real/airflow-3.2
	stamp=$venv/.pins
	;;
airflow-2)
	PINS="apache-airflow==2.11.2"
	PATH=$("$root/deploy/real/older.sh" python):$PATH # it refuses Python 3.13 and later
	READERS="airflow"
	venv=$real/airflow-2
	stamp=$venv/.pins
	;;
api)
	PINS="schemathesis==4.32.5"
	READERS="schemathesis"
	venv=$real/api
	stamp=$venv/.pins
	;;
lineage)
	PINS="openlineage-python==1.56.0 jsonschema==4.26.0 rfc3339-validator==0.1.4 rfc3987==1.3.8 sqlglot==30.42.0"
	PINS+=" duckdb==1.5.5 duckdb-extension-tpch==1.5.5 duckdb-extension-tpcds==1.5.5"
	READERS="openlineage.client, jsonschema, sqlglot, duckdb"
	venv=$real/lineage
	stamp=$venv/.pins
	;;
postgres)
	PINS="psycopg[binary]==3.3.11"
	READERS="psycopg"
	venv=$real/psycopg
	stamp=$venv/.pins
	;;
ftp)
	PINS="pyftpdlib==2.2.0 pyopenssl==26.5.1"
	READERS="pyftpdlib, OpenSSL"
	venv=$real/ftp
	stamp=$venv/.pins
	;;
formats)
	PINS="confluent-kafka[avro,protobuf,json]==2.16.2 fastavro==1.16.0 protobuf==7.37.1 deltalake==1.8.0 pyarrow==27.0.0"
	READERS="confluent_kafka, fastavro, deltalake"
	venv=$real/formats
	stamp=$venv/.pins
	;;
pyspark | pandas-3)
	PINS="pyspark-client==4.2.0 pyarrow==27.0.0 numpy==2.6.0 pandas==2.3.3 deltalake==1.8.0 pytest==9.2.0"
	PINS+=" importlib-metadata==10.2.0"
	BARE="delta-spark==4.4.0" # it requires the full pyspark
	READERS="pyspark, delta, deltalake, pytest"
	if [ "$1" = pandas-3 ]; then
		PINS=${PINS/pandas==2.3.3/pandas==3.0.6}
		cd / # away from .python-version
	fi
	venv=$real/$1
	stamp=$venv/.pins
	;;
dbt)
	# dbt-core requires an experimental parser, whose installation downloads a program from outside the package index.
	# Only --use-v2-parser runs that, so PINS has the other requirements of dbt-core and dbt-postgres.
	BARE="dbt-core==1.12.8 dbt-postgres==1.11.0"
	PINS="dbt-adapters==1.25.1 confluent-kafka==2.16.2 psycopg2-binary==2.9.13 daff dbt-extractor<=0.6 metricflow<1"
	PINS+=" networkx<4 opentelemetry-api<2 pathspec<1.1 pydantic<3 python-dotenv pyyaml snowplow-tracker<2"
	PINS+=" click<9 packaging sqlparse<0.7"
	READERS="dbt.cli.main, confluent_kafka"
	venv=$real/dbt
	stamp=$venv/.pins
	;;
lint)
	PINS="ruff==0.17.9 mypy==2.5.0 numpy==2.6.0"
	READERS="ruff, mypy"
	venv=$real/lint
	stamp=$venv/.pins
	;;
*)
	echo "py.sh: unknown command '$1': the top of this file lists them" >&2
	exit 2
	;;
esac

command -v python3 >/dev/null || { echo "py.sh: python3 is missing: install python3 with its venv module" >&2; exit 1; }
mkdir -p "$real"
exec 9>"$real/py.lock"
flock 9
if [ "$(cat "$stamp" 2>/dev/null)" != "$PINS$BARE" ]; then
	echo "py.sh: installing $PINS into $venv" >&2
	rm -rf "$venv"
	python3 -m venv "$venv"
	# shellcheck disable=SC2086 # the pins are separate words
	"$venv/bin/pip" install -q --disable-pip-version-check --no-input $PINS >&2
	# shellcheck disable=SC2086 # so are these
	[ -z "$BARE" ] || "$venv/bin/pip" install -q --disable-pip-version-check --no-input --no-deps $BARE >&2
	"$venv/bin/python3" -c "import $READERS"
	printf %s "$PINS$BARE" >"$stamp"
fi
echo "$venv/bin/python3"
