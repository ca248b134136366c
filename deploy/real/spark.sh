#!/usr/bin/env bash
# spark.sh makes the Python environment that holds Spark with Delta, for the tests
# that let Spark read what Weir wrote. It needs java, mvn and python3 (600 MB).
#
#	deploy/real/spark.sh            make it if it is absent or of other versions
#	deploy/real/spark.sh run FILE ARGS...   make it, and run a Python file in it
#	deploy/real/spark.sh beside weir bench pyspark ...   run that with this Spark, and the jars of Delta and Kafka
#	deploy/real/spark.sh tpcds      fetch Spark's texts of the TPC-DS queries, and print their folder
#	deploy/real/spark.sh pysail     fetch the pysail package for its .feature files, and print its folder
#
# A Python file finds the jars to give Spark in WEIR_SPARK_JARS.
set -euo pipefail

PINS="pyspark==4.2.0 delta-spark==4.4.0"
ARTIFACT=delta-spark_4.2_2.13
ARTIFACT_VERSION=4.4.0
PYSAIL_VERSION=0.7.2

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
real=$root/.real
home=$real/spark
stamp=$home/.pins

die() { echo "spark.sh: $*" >&2; exit 1; }

make() {
	for tool in java mvn python3; do
		command -v "$tool" >/dev/null || die "$tool is missing: install it"
	done
	mkdir -p "$real"
	exec 9>"$real/spark.lock"
	flock 9
	[ "$(cat "$stamp" 2>/dev/null)" = "$PINS $ARTIFACT:$ARTIFACT_VERSION" ] && return
	echo "spark.sh: installing $PINS into $home" >&2
	rm -rf "$home"
	mkdir -p "$home/pom"
	(cd "$root" && python3 -m venv "$home/venv") # the Python of .python-version, which its clients have too
	# shellcheck disable=SC2086 # the pins are separate words
	"$home/venv/bin/pip" install -q --disable-pip-version-check --no-input $PINS >&2
	cat >"$home/pom/pom.xml" <<-POM
		<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
		  <groupId>local</groupId><artifactId>real-spark</artifactId><version>1</version><packaging>pom</packaging>
		  <dependencies>
		    <dependency><groupId>io.delta</groupId><artifactId>$ARTIFACT</artifactId><version>$ARTIFACT_VERSION</version></dependency>
		  </dependencies></project>
	POM
	(cd "$home/pom" && mvn -q -B dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$home/all") >&2
	mkdir -p "$home/jars" # the other jars clash with Spark's own
	cp "$home"/all/delta-spark* "$home"/all/delta-storage* "$home/jars"
	cp "$home"/all/delta-kernel* "$home"/all/unitycatalog* "$home/jars" 2>/dev/null || true
	rm -rf "$home/all"
	printf %s "$PINS $ARTIFACT:$ARTIFACT_VERSION" >"$stamp"
}

# prepare_jars installs Spark and its Kafka connector, and names the jars of Delta and Kafka in WEIR_SPARK_JARS.
prepare_jars() {
	make
	for artifact in org.apache.spark:spark-{sql,token-provider}-kafka-0-10_2.13:4.2.0 \
		org.apache.kafka:kafka-clients:3.9.1 org.apache.commons:commons-pool2:2.13.1; do
		name=${artifact#*:}
		[ -f "$home/kafka/${name/:/-}.jar" ] ||
			mvn -q -B -f "$home/pom" dependency:copy -Dartifact="$artifact" -DoutputDirectory="$home/kafka" >&2
	done
	exec 9>&-
	WEIR_SPARK_JARS=$(printf '%s,' "$home"/{jars,kafka}/*.jar)
	export WEIR_SPARK_JARS=${WEIR_SPARK_JARS%,}
}

case "${1:-make}" in
make) make ;;
tpcds)
	texts=$real/spark-tpcds
	if [ ! -f "$texts/tpcds/q99.sql" ]; then
		mkdir -p "$texts"
		cd "$texts"
		mvn -q -B dependency:copy -Dartifact=org.apache.spark:spark-sql_2.13:4.2.0:jar:tests -DoutputDirectory=. >&2
		jar xf ./*-tests.jar tpcds/
		rm ./*-tests.jar
	fi
	echo "$texts/tpcds"
	;;
pysail)
	make
	package=$real/pysail-$PYSAIL_VERSION
	[ -d "$package/pysail" ] || "$home/venv/bin/pip" install -q --disable-pip-version-check --no-input --no-deps \
		--no-compile --only-binary :all: --target "$package" "pysail==$PYSAIL_VERSION" >&2
	echo "$package"
	;;
beside)
	prepare_jars
	shift
	client=$("$root/deploy/real/py.sh" pyspark)
	WEIR_PYTHON_INTERPRETER=$client PATH=$home/venv/bin:$PATH exec "$@" -- spark-submit --jars "$WEIR_SPARK_JARS"
	;;
run)
	prepare_jars
	shift
	exec "$home/venv/bin/python3" "$@"
	;;
*) die "unknown command '$1': want make, run, beside, tpcds or pysail" ;;
esac
