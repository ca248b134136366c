#!/usr/bin/env bash
# hdfs.sh runs Apache HDFS, a NameNode and a DataNode in one process, on 127.0.0.1 for tests. It needs java, javac
# and mvn.
#
#	hdfs.sh install           fetch Hadoop, once
#	hdfs.sh start [PORT]      start and wait until ready; prints the URL
#	hdfs.sh stop|kill9 [PORT] stop, and keep the data
#	hdfs.sh wipe [PORT]       stop and delete the data
#	hdfs.sh env [PORT]        print what tests read, for eval
#	hdfs.sh failover [PORT]   make the other NameNode active
#	hdfs.sh lose [PORT]       stop a DataNode without telling the NameNode
#
# PORT is 17820 if not given. With HDFS_MODE=secure, start adds a second NameNode and a Kerberos KDC on the next ports.
# With HDFS_MODE=replicated, there are three DataNodes and three replicas.
cmd=${1:-}
port=${2:-17820}
name=hdfs
process=WeirHdfs
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
endpoint=hdfs://127.0.0.1:$port
sources=$root/deploy/real/hdfs
stamp=$(cat "$sources"/* | cksum)

installed() { [ "$(cat "$real/hdfs/stamp" 2>/dev/null)" = "$stamp" ]; }

build() {
	installed && return # by the caller that had the lock
	rm -rf "$real/hdfs/jars"
	mvn -q -B -f "$sources/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$real/hdfs/jars"
	javac -proc:none -nowarn -cp "$real/hdfs/jars/*" -d "$real/hdfs/classes" "$sources/WeirHdfs.java"
	echo "$stamp" >"$real/hdfs/stamp"
}

install() {
	installed && return
	command -v mvn >/dev/null || die "mvn is missing: install Maven and a JDK, 25 or newer"
	alone "fetching Hadoop" build
}

spawn() {
	rm -f "$dir/ready"
	nohup setsid java -Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
		--add-opens java.base/java.lang=ALL-UNNAMED -Dtest.build.data="$dir/data" -cp "$real/hdfs/classes:$real/hdfs/jars/*" \
		WeirHdfs "$dir" "$port" "${HDFS_MODE:-plain}" >"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

ready() { [ -e "$dir/ready" ]; }

environment() {
	echo "export WEIR_HDFS=$endpoint"
	echo "export WEIR_HDFS_CONF=$dir"
}

if [ "$cmd" = failover ] || [ "$cmd" = lose ]; then
	touch "$dir/$cmd"
	while [ -e "$dir/$cmd" ]; do
		running || die "the server does not run: see $dir/log"
		sleep 0.1
	done
else
	serve
fi
