#!/usr/bin/env bash
# registry.sh runs Apicurio Registry, a schema registry with Confluent's API that keeps its
# schemas in memory, on 127.0.0.1 for tests. It needs java and mvn.
#
#	registry.sh install          fetch the jars, once (150 MB)
#	registry.sh start [PORT]     start and wait until ready; prints the endpoint
#	registry.sh stop  [PORT]     stop, which forgets the schemas
#	registry.sh status [PORT]    exit 0 if it runs
#	registry.sh wipe  [PORT]     stop and delete its log
#	registry.sh env   [PORT]     print what tests read, for eval
#
# PORT is 17077 if not given. Each port is a server of its own.
VERSION=2.3.1.Final

cmd=${1:-}
port=${2:-17077}
name=registry
process=apicurio-registry-app
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

home=$real/registry/$VERSION
api=$endpoint/apis/ccompat/v6

install() {
	[ -e "$home/.done" ] && return
	command -v java >/dev/null || die "java is missing: install a JDK or JRE, 25 or newer"
	command -v mvn >/dev/null || die "mvn is missing: install Maven"
	alone "fetching Apicurio Registry $VERSION" fetch
}

fetch() {
	[ -e "$home/.done" ] && return
	rm -rf "$home"
	mkdir -p "$home"
	(cd "$home" && mvn -q -B dependency:copy -Dartifact="io.apicurio:apicurio-registry-app:$VERSION:tar.gz:all" -DoutputDirectory=. && tar xzf ./*.tar.gz && rm ./*.tar.gz)
	touch "$home/.done"
}

spawn() {
	local db=jdbc:h2:mem:registry_db
	REGISTRY_DATASOURCE_URL=$db nohup setsid java -Xmx512m -Dquarkus.http.host=127.0.0.1 -Dquarkus.http.port="$port" -Dquarkus.datasource.db-kind=h2 \
		-Dquarkus.datasource.jdbc.url=$db -Dquarkus.datasource.username=sa -Dquarkus.datasource.password=sa \
		-jar "$home/apicurio-registry-app-$VERSION-runner.jar" >"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

ready() { curl -sf -o /dev/null "$api/subjects"; }

environment() { echo "export WEIR_REGISTRY=$api"; }

serve
