#!/usr/bin/env bash
# rsyslog.sh sends lines of a file by rsyslog to the source syslog of weir agent, which is stopped and started
# again three times: by TCP and TLS none may be missing. By UDP the agent stays, as what comes meanwhile is lost.
# It needs Debian's apt-get and dpkg, from which it unpacks rsyslog, and openssl.
#
#	rsyslog.sh WEIR [tcp|tls|udp]...
#
# WEIR is the binary; without more all three are tried. Everything lies in .real/rsyslog; PORT is 21514.
set -euo pipefail

weir=$(realpath "${1:?usage: rsyslog.sh WEIR [tcp|tls|udp]...}")
shift
port=${PORT:-21514}
real=$(git -C "$(dirname "$(realpath "${BASH_SOURCE[0]}")")" rev-parse --show-toplevel)/.real/rsyslog
lib=$real/root/usr/lib/x86_64-linux-gnu
lines=20000

die() { echo "rsyslog.sh: $*" >&2; exit 1; }

if [ ! -e "$real/.done" ]; then
	mkdir -p "$real/deb" "$real/root"
	(cd "$real/deb" && apt-get -qq -o APT::Sandbox::User=root download rsyslog rsyslog-openssl libestr0 libfastjson4 liblognorm5) >&2 || die "apt-get has no rsyslog: run apt-get update"
	for deb in "$real"/deb/*.deb; do dpkg -x "$deb" "$real/root"; done
	touch "$real/.done"
fi

agent= shipper=
cleanup() { for p in $agent $shipper; do kill "$p" 2>/dev/null || true; done; wait; }
trap cleanup EXIT

start() {
	"$weir" agent log.yaml --state state --checkpoint-interval 300ms >>weir.log 2>&1 &
	agent=$!
	local i
	for ((i = 0; i < 300; i++)); do
		grep -qi ":$(printf %04X "$port") 00000000:0000" /proc/net/tcp /proc/net/udp && return
		sleep 0.1
	done
	die "weir agent does not listen: see $PWD/weir.log"
}

[ $# -gt 0 ] || set -- tcp tls udp
for way; do
	rm -rf "${real:?}/$way"
	mkdir -p "$real/$way"
	cd "$real/$way"
	protocol=$way secure='' driver='' authority=''
	if [ "$way" = tls ]; then
		openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -days 2 -subj /CN=localhost 2>/dev/null
		protocol=tcp secure=", certificate: $PWD/cert.pem, key: $PWD/key.pem"
		authority=" defaultNetstreamDriverCAFile=\"$PWD/cert.pem\""
		driver='StreamDriver="ossl" StreamDriverMode="1" StreamDriverAuthMode="anon"'
	fi
	cat >log.yaml <<-X
		flow: log
		source: {syslog: {address: "127.0.0.1:$port", protocol: $protocol$secure}}
		steps: [{select: {line: cast(message as string)}}]
		sink: {files: {path: $PWD/out, format: text}}
	X
	# When its peer has left, rsyslog 8.2302 closes the socket and then reads TLS from that descriptor. If it has just
	# reused the number to report this to /dev/log, it blocks forever. So its own messages go to a file.
	cat >rsyslog.conf <<-X
		global(workDirectory="$PWD" processInternalMessages="on"$authority)
		action(type="omfile" file="$PWD/own.log")
		module(load="imfile" mode="polling" pollingInterval="1")
		input(type="imfile" File="$PWD/in.txt" Tag="app:" ruleset="forward")
		ruleset(name="forward") {
		action(type="omfwd" target="127.0.0.1" port="$port" protocol="$protocol" $driver template="RSYSLOG_SyslogProtocol23Format"
		  action.resumeRetryCount="-1" action.resumeInterval="1" queue.type="LinkedList" queue.size="100000")
		}
	X
	touch in.txt
	start
	LD_LIBRARY_PATH=$lib "$real/root/usr/sbin/rsyslogd" -n -f rsyslog.conf -i "$PWD/pid" -M "$lib/rsyslog" >rsyslog.log 2>&1 &
	shipper=$!
	for ((i = 0; i < lines; i += 500)); do
		seq -f 'line %06.0f' "$i" "$((i + 499))" >>in.txt
		sleep 0.2
		if [ "$way" != udp ] && [ $((i % 5000)) = 2500 ] && [ "$i" -lt 15000 ]; then
			kill "$agent"
			wait "$agent" || true
			start
		fi
	done
	for ((i = 0; i < 60; i++)); do
		cat out/* 2>/dev/null | sort >got
		[ "$(uniq got | wc -l)" -lt "$lines" ] || break
		sleep 1
	done
	cleanup
	agent='' shipper=''
	lost=$(uniq got | comm -13 - in.txt | wc -l)
	echo "$way: $lines lines, $lost lost, $(uniq -d got | wc -l) twice"
	[ "$lost" = 0 ] || exit 1
done
