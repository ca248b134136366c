# lib.sh is what the small servers of this folder have in common, which source it. It is no
# command.
#
# The script sets what its server is:
#
#	cmd, port       what was asked for
#	name            the server's folder below .real, and the name of its lock
#	process         a word of its command line, by which a pid is known to be its own
#
# and defines
#
#	install         fetch or build the server, once
#	spawn           start it in the background, its output to $dir/log, and print its pid
#	ready           exit 0 when it answers, having made what tests find there
#	environment     print what tests read
#
# then calls serve. WEIR_SERVER_DIR names another folder for the server's data and log.
set -euo pipefail

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
real=$root/.real
dir=${WEIR_SERVER_DIR:-$real/$name/s-$port}
endpoint=http://127.0.0.1:$port

die() { echo "$(basename "$0"): $*" >&2; exit 1; }

# usage prints the comment at the script's head.
usage() {
	sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2
	exit 2
}

running() { [ -s "$dir/pid" ] && kill -0 "$(cat "$dir/pid")" 2>/dev/null && grep -q "$process" "/proc/$(cat "$dir/pid")/cmdline" 2>/dev/null; }

# alone MESSAGE COMMAND... says what is done and does it, one caller at a time.
alone() {
	mkdir -p "$real"
	exec 9>"$real/$name.lock"
	flock 9
	echo "$(basename "$0"): $1" >&2
	"${@:2}" >&2
	exec 9>&-
}

# goinstall PACKAGE VERSION MINUTES builds a Go program into .real/bin, unless the one
# there is of this version.
goinstall() {
	local bin
	bin=$real/bin/$(basename "$1")
	[ -x "$bin" ] && go version -m "$bin" | grep -q "^[[:space:]]*mod.*[[:space:]]$2[[:space:]]" && return
	command -v go >/dev/null || die "go is missing: install Go"
	alone "building $(basename "$1") $2, about $3 minutes" gobuild "$1@$2"
}

gobuild() { (cd "$real" && GOBIN="$real/bin" GOFLAGS= go install "$1"); }

# conda PROGRAM=VERSION installs a program of conda-forge into .real/PROGRAM-VERSION, once.
conda() {
	local to=$real/${1/=/-}
	[ -e "$to/.done" ] && return
	command -v micromamba >/dev/null || die "micromamba is missing: it installs $1"
	alone "installing $1" micromamba create -y -q -p "$to" -c conda-forge "$1"
	touch "$to/.done"
}

start() {
	install
	mkdir -p "$dir/data"
	exec 8>"$dir/lock"
	flock 8
	running || spawn >"$dir/pid"
	local i patience=180 # a JVM starts slowly on a busy machine
	for ((i = 0; i < patience * 20; i++)); do
		ready && { echo "$endpoint"; return; }
		kill -0 "$(cat "$dir/pid")" 2>/dev/null || die "the server died: $(tail -n 5 "$dir/log")"
		sleep 0.05
	done
	die "not ready after $patience s: see $dir/log"
}

stop() {
	running || { rm -f "$dir/pid"; return 0; }
	local i pid
	pid=$(cat "$dir/pid")
	kill "-${1:-TERM}" "$pid"
	# One that dies may still take connections, and holds its locks until its parent took note; some containers have none that does.
	for ((i = 0; i < 200; i++)); do
		if [ ! -e "/proc/$pid" ] || { [ "$i" -ge 40 ] && ! grep -qsv ') Z ' "/proc/$pid/task/"*/stat; }; then
			rm -f "$dir/pid"
			return
		fi
		sleep 0.05
	done
	die "process $pid still runs 10 s after SIG${1:-TERM}"
}

serve() {
	case "$cmd" in
	install) install ;;
	start) start ;;
	stop) stop ;;
	kill9) stop KILL ;;
	status) running ;;
	wipe)
		stop KILL # nothing of it stays
		rm -rf "$dir"
		;;
	env) environment ;;
	*) usage ;;
	esac
}
