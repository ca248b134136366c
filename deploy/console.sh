#!/usr/bin/env bash
# console.sh builds and checks the web console. It needs Node 26 or later.
#
#	deploy/console.sh build           write web/console/dist
#	deploy/console.sh check           run the type checker and the linters, and compare dist with a new build
#	deploy/console.sh test [ARG...]   run Playwright with bin/weir and Chromium, and Firefox for --project firefox
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../web/console"

die() { echo "console.sh: $*" >&2; exit 1; }

command -v npm >/dev/null || die "the web console needs Node 26 or later, with npm"
if ! cmp -s package-lock.json node_modules/.installed; then
	npm ci --ignore-scripts --no-audit --no-fund --loglevel error
	cp package-lock.json node_modules/.installed
fi

generate() { "${GO:-go}" run ../describe | npm run -s generate; }

# need_browser PACKAGE VARIABLE installs Debian's package, unless the variable names an executable.
need_browser() {
	if [ -n "${!2:-}" ] || command -v "$1" >/dev/null; then return; fi
	../../deploy/real/apt.sh "$1" || die "install $1, or name the browser's executable in $2"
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
	need_browser chromium WEIR_CHROMIUM
	if [[ $* == *firefox* || $* != *--project* ]]; then need_browser firefox-esr WEIR_FIREFOX; fi
	npm test -s -- "$@"
	;;
*) die "want build, check or test" ;;
esac
