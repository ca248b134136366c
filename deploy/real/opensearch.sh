#!/usr/bin/env bash
# opensearch.sh runs OpenSearch, one node without TLS and users, on 127.0.0.1 for tests. It needs java and
# mvn.
#
#	opensearch.sh install          fetch the jars, once (45 MB)
#	opensearch.sh start [PORT]     start and wait until ready; prints the endpoint
#	opensearch.sh stop  [PORT]     stop
#	opensearch.sh kill9 [PORT]     kill -9, as a crash does
#	opensearch.sh status [PORT]    exit 0 if it runs
#	opensearch.sh wipe  [PORT]     stop and delete its data
#	opensearch.sh env   [PORT]     print what tests read, for eval
#
# PORT is 19200 if not given; PORT+100 is for other nodes. Each port is a server of its own.
VERSION=2.19.6
LOG4J=2.25.4

cmd=${1:-}
port=${2:-19200}
name=opensearch
process=transport.port
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

home=$real/opensearch/$VERSION

install() {
	[ -e "$home/.done" ] && return
	command -v java >/dev/null || die "java is missing: install a JDK, 25 or newer"
	command -v mvn >/dev/null || die "mvn is missing: install Maven"
	alone "fetching OpenSearch $VERSION" fetch
}

# Maven has the jars, but no script that starts them: a class of a few lines does.
fetch() {
	[ -e "$home/.done" ] && return
	rm -rf "$home"
	mkdir -p "$home"
	cat >"$home/pom.xml" <<-POM
		<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
		  <groupId>local</groupId><artifactId>real-opensearch</artifactId><version>1</version><packaging>pom</packaging>
		  <dependencies>
		    <dependency><groupId>org.opensearch</groupId><artifactId>opensearch</artifactId><version>$VERSION</version></dependency>
		    <dependency><groupId>org.opensearch.plugin</groupId><artifactId>transport-netty4-client</artifactId><version>$VERSION</version></dependency>
		    <dependency><groupId>org.opensearch.plugin</groupId><artifactId>analysis-common</artifactId><version>$VERSION</version></dependency>
		    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-core</artifactId><version>$LOG4J</version></dependency>
		  </dependencies></project>
	POM
	cat >"$home/Main.java" <<-JAVA
		import java.util.*;
		import org.opensearch.common.settings.Settings;
		import org.opensearch.node.*;

		class Main extends Node {
		  Main(Settings s) {
		    super(InternalSettingsPreparer.prepareEnvironment(s, Map.of(), null, () -> "n1"), List.of(org.opensearch.transport.Netty4Plugin.class, org.opensearch.analysis.common.CommonAnalysisPlugin.class), true);
		  }
		  public static void main(String[] a) throws Exception {
		    Settings.Builder s = Settings.builder();
		    for (String setting : a) s.put(setting.split("=", 2)[0], setting.split("=", 2)[1]);
		    new Main(s.build()).start();
		    Thread.currentThread().join();
		  }
		}
	JAVA
	(cd "$home" && mvn -q -B dependency:copy-dependencies -DoutputDirectory=libs)
	touch "$home/.done"
}

# A disk that is nearly full would forbid new indexes.
spawn() {
	nohup setsid java -Xmx512m -XX:+UseSerialGC -cp "$home/libs/*" "$home/Main.java" path.home="$dir/data" http.port="$port" transport.port=$((port + 100)) network.host=127.0.0.1 \
		transport.type=netty4 http.type=netty4 discovery.type=single-node cluster.routing.allocation.disk.threshold_enabled=false >"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

ready() { curl -sf -o /dev/null "$endpoint/_cluster/health?wait_for_status=yellow&timeout=1s"; }

environment() { echo "export WEIR_OPENSEARCH=$endpoint"; }

serve
