#!/usr/bin/env bash
# lint.sh runs every static check: gofmt, go vet, staticcheck, govulncheck, ruff, mypy, shellcheck and
# actionlint at pinned versions, and the rules of test/lint. It reports all of them before
# it fails. shellcheck and actionlint come from conda-forge and need micromamba.
#
#	deploy/real/lint.sh [PACKAGE...]     ./... if none is given
#	deploy/real/lint.sh install          build staticcheck, once
set -uo pipefail

VERSION=v0.8.2
GOVULNCHECK=golang.org/x/vuln/cmd/govulncheck@v1.11.0
SCRIPT_LINTERS=(actionlint=1.7.12 shellcheck=0.11.0)

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel) || exit 1
bin=$root/.real/bin/staticcheck
cd "$root" || exit 1
export GOGC=${GOGC:-400} GOMEMLIMIT=${GOMEMLIMIT:-6GiB}

# A binary built by an older Go cannot read newer code, so it is rebuilt with Go.
current() { [ -x "$bin" ] && go version -m "$bin" | grep -q "honnef.co/go/tools.*$VERSION" && go version -m "$bin" | head -n 1 | grep -q "$(go env GOVERSION)"; }

install() {
	current && return
	mkdir -p "$root/.real/bin"
	(
		flock 9
		current && exit 0
		echo "lint.sh: building staticcheck $VERSION" >&2
		cd "$root/.real" && GOBIN="$root/.real/bin" GOFLAGS='' go install "honnef.co/go/tools/cmd/staticcheck@$VERSION" >&2
	) 9>"$root/.real/lint.lock" || { echo "lint.sh: staticcheck $VERSION was not built" >&2; exit 1; }
}

install
[ "${1:-}" = install ] && exit 0
[ $# -eq 0 ] && set -- ./...

failed=0
check() { # name, command...
	local name=$1 out
	shift
	if ! out=$("$@" 2>&1) || { [ "$name" = gofmt ] && [ -n "$out" ]; }; then
		printf '%s:\n%s\n' "$name" "$out"
		failed=1
	fi
}

mapfile -t folders < <(go list -e -f '{{.Dir}}' "$@")
[ ${#folders[@]} -gt 0 ] || { echo "lint.sh: no packages match $*" >&2; exit 1; }
mapfile -t files < <(find "${folders[@]}" -maxdepth 1 -name '*.go')
check gofmt gofmt -l "${files[@]}"
check "go vet" go vet "$@"
# ST1005: errors of options begin with the name of the field, which is exported.
check staticcheck "$bin" -checks inherit,-ST1005 "$@"
database=${GOVULNDB:-https://vuln.go.dev}
if curl -fs --max-time 5 -o /dev/null "$database/index/db.json"; then
	check govulncheck go run "$GOVULNCHECK" -db "$database" "$@"
else
	echo "lint.sh: govulncheck did not run, because $database cannot be reached" >&2
fi
check "house rules" go test -count=1 -vet=off ./test/lint
mapfile -t scripts < <(git ls-files '*.py' | grep -vxFf .ci/unchecked-python)
mapfile -t sources < <(printf '%s\n' "${scripts[@]}" | grep -v /testdata/)
# PyArrow and scikit-learn have no type information, so their results are Any.
if python=$(deploy/real/py.sh lint); then
	check "benchmark figures" "$python" bench/figures.py --check
	check ruff "$python" -m ruff check --no-cache "${scripts[@]}"
	check mypy "$python" -m mypy --strict --no-warn-return-any --explicit-package-bases --ignore-missing-imports --cache-dir "$root/.real/lint/cache" "${sources[@]}"
else
	echo "lint.sh: ruff and mypy did not run" >&2
	[ -z "${WEIR_NO_SKIP:-}" ] || failed=1
fi
linters=$root/.real/$(IFS=-; echo "${SCRIPT_LINTERS[*]//=/-}")
if [ ! -e "$linters/.done" ] && command -v micromamba >/dev/null; then
	micromamba create -y -q -p "$linters" -c conda-forge "${SCRIPT_LINTERS[@]}" >&2 && touch "$linters/.done"
fi
if [ -e "$linters/.done" ]; then
	check shellcheck "$linters/bin/shellcheck" -x .ci/run .ci/part .ci/parts deploy/console.sh deploy/dist.sh deploy/gobuild.sh deploy/real/sql-clients.sh deploy/real/image.sh deploy/real/older.sh deploy/real/apt.sh deploy/real/with.sh deploy/real/lint.sh
	check actionlint "$linters/bin/actionlint" -shellcheck "$linters/bin/shellcheck"
else
	echo "lint.sh: shellcheck and actionlint did not run: micromamba is missing or could not install them" >&2
	[ -z "${WEIR_NO_SKIP:-}" ] || failed=1
fi
[ $failed -eq 0 ] && echo "lint: clean"
exit $failed
