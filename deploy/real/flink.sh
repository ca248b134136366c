#!/usr/bin/env bash
# flink.sh runs SQL scripts on Apache Flink, in one process on 127.0.0.1. It needs java, javac and mvn.
#
#	flink.sh install    fetch the jars (200 MB) and compile the runner, once
#	flink.sh run        run scripts in a JVM that starts quickly, for tests
#	flink.sh bench      run scripts in a JVM with its optimizing compiler and the Kafka connector
#
# Each line of standard input is a script, and each line of standard output is a result. Both are
# JSON, as the Go package internal/flink describes them. WEIR_FLINK_HOME names another folder than
# .real/flink.
VERSION=2.3.0
ARTIFACTS="table-planner_2.12 table-runtime table-api-java-bridge clients connector-files connector-datagen
	json csv cep statebackend-rocksdb"
KAFKA_CONNECTOR=5.0.0-2.2

cmd=${1:-}
port=0
name=flink
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

home=${WEIR_FLINK_HOME:-$real/flink}
kafka=$home/flink-sql-connector-kafka-$KAFKA_CONNECTOR.jar
sources=("$root"/deploy/real/flink/*.java)
runner=$home/runner-$(cat "$0" "${sources[@]}" | cksum | cut -d ' ' -f 1).jar
classpath="$runner:$home/libs/*"

install() {
	[ -e "$runner" ] && return
	for tool in java javac jar mvn; do
		command -v "$tool" >/dev/null || die "$tool is missing: install Maven and a JDK, 25 or newer"
	done
	alone "installing Flink $VERSION into $home" build
}

fetch() {
	[ "$(cat "$home/.pins" 2>/dev/null)" = "$VERSION $ARTIFACTS" ] && return
	rm -rf "$home/libs"
	mkdir -p "$home"
	{
		echo '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
		echo '<groupId>local</groupId><artifactId>real-flink</artifactId><version>1</version><packaging>pom</packaging><dependencies>'
		for artifact in $ARTIFACTS; do
			echo "<dependency><groupId>org.apache.flink</groupId><artifactId>flink-$artifact</artifactId><version>$VERSION</version></dependency>"
		done
		echo '</dependencies></project>'
	} >"$home/pom.xml"
	(cd "$home" && mvn -q -B dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=libs)
	printf %s "$VERSION $ARTIFACTS" >"$home/.pins"
}

build() {
	[ -e "$runner" ] && return
	fetch
	local classes
	classes=$(mktemp -d)
	javac -J-XX:TieredStopAtLevel=1 -proc:none -nowarn -cp "$home/libs/*" -d "$classes" "${sources[@]}"
	mkdir -p "$classes/META-INF/services"
	echo RowsConnector >"$classes/META-INF/services/org.apache.flink.table.factories.Factory"
	jar cf "$runner.new" -C "$classes" .
	mv "$runner.new" "$runner"
	rm -rf "$classes"
}

# The connector is released apart from Flink. Without it, only the scripts that read Kafka are refused.
fetch_kafka() {
	[ -e "$kafka" ] || (cd "$home" && mvn -q -B dependency:copy -DoutputDirectory=. \
		-Dartifact="org.apache.flink:flink-sql-connector-kafka:$KAFKA_CONNECTOR") </dev/null >&2 || true
}

# launch JVM-OPTION... runs the runner with a temporary folder of its own.
launch() {
	install
	tmp=$(mktemp -d)
	trap 'rm -rf "$tmp"' EXIT
	local opens=() package
	for package in lang util util.concurrent util.concurrent.atomic time net io nio; do
		opens+=("--add-opens=java.base/java.$package=ALL-UNNAMED")
	done
	java "$@" "${opens[@]}" -Xlog:disable -Duser.timezone=UTC -Duser.language=en -Duser.country=US -Dfile.encoding=UTF-8 \
		-Djava.io.tmpdir="$tmp" -cp "$classpath" Runner
}

case "$cmd" in
install) install ;;
run) launch -Xmx2g -Xss8m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote ;;
bench)
	install
	fetch_kafka
	classpath+=":$kafka"
	# The heap backend keeps all state in these 10 GiB.
	launch -Xms4g -Xmx10g -XX:+UseParallelGC -XX:+ExitOnOutOfMemoryError -XX:+DisplayVMOutputToStderr
	;;
*) usage ;;
esac
