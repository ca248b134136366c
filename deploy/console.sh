#!/usr/bin/env bash
# console.sh builds and checks the web console. It needs Node 20.19 or later.
#
#	deploy/console.sh build           write web/console/dist
#	deploy/console.sh check           run the type checker and the linters, and compare dist with a new build
#	deploy/console.sh test [ARG...]   run Playwright with bin/weir and Chromium, and Firefox for --project firefox
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../web/console"

die() { echo "console.sh: $*" >&2; exit 1; }

command -v npm >/dev/null || die "the web console needs Node 20.19 or later, with npm"
if ! cmp -s package-lock.json node_modules/.installed; then
	npm ci --ignore-scripts --no-audit --no-fund --loglevel error
	cp package-lock.json node_modules/.installed
fi

generate() { "${GO:-go}" run ../describe | npm run -s generate; }

# Playwright needs the BiDi command emulation.setMediaFeaturesOverride, which Debian's Firefox ESR 153 lacks.
install_firefox() {
	local to
	to=$(cd ../.. && pwd)/.real/firefox
	if [ ! -e "$to/.done" ]; then
		command -v micromamba >/dev/null || die "install micromamba, or name a current Firefox in WEIR_FIREFOX"
		micromamba create -y -q -p "$to" -c conda-forge 'firefox>=154'
		touch "$to/.done"
	fi
	export WEIR_FIREFOX=$to/bin/firefox
}

case ${1:-} in
build)
	generate
	npm run -s build -- --logLevel error
	;;
check)
	generate
	npm run -s check
	built=$(mktemp -d)
	trap 'rm -rf "$built"' EXIT
	npm run -s build -- --logLevel error --outDir "$built"
	diff -rq dist "$built" || die "web/console/dist is not what its source builds: run make console, and commit the result"
	;;
test)
	shift
	if [ -z "${WEIR_CHROMIUM:-}" ] && ! command -v chromium >/dev/null; then
		if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then die "install chromium, or name its executable in WEIR_CHROMIUM"; fi
		{ apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends chromium; } >/dev/null
	fi
	if [[ -z ${WEIR_FIREFOX:-} && ($* == *firefox* || $* != *--project*) ]]; then install_firefox; fi
	npm test -s -- "$@"
	;;
*) die "want build, check or test" ;;
esac
