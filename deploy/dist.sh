#!/usr/bin/env bash
# dist.sh FOLDER [VERSION] writes a release archive for this machine's system, and its checksum, to FOLDER.
#
# The archive has both programs, stripped, and the source that they were built from: a Go plugin loads only
# if it was compiled from the same source. Unless VERSION is given, it is what git describe makes of a tag, or
# without tags the release number and the commit.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: deploy/dist.sh FOLDER [VERSION]" >&2; exit 2; }
mkdir -p "$1"
out=$(realpath "$1")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
git rev-parse --verify -q HEAD >/dev/null || { echo "dist.sh: a release archive is made from a git checkout" >&2; exit 1; }
number=$(sed -n 's/^const number = "\(.*\)"$/\1/p' cmd/weir/process/version.go)
version=${2:-$(git describe --tags --dirty 2>/dev/null || echo "$number+$(git describe --always --dirty)")}
[[ $version =~ ^[A-Za-z0-9._+-]+$ ]] || { echo "dist.sh: version '$version' may have only letters, digits and . _ + -" >&2; exit 2; }
name=weir-$version-$(go env GOOS)-$(go env GOARCH)
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
top=$stage/$name
mkdir -p "$top/src"

for program in weir weir-sql; do
	deploy/gobuild.sh "./cmd/$program" -ldflags="-s -w -X main.release=$version" -o "$top/bin/$program"
done
(cd "$top" && sha256sum bin/* >SHA256SUMS)

# copy TO PATHSPEC...: the files that git would commit
copy() {
	git ls-files -z -co --exclude-standard -- "${@:2}" | tar c --null --ignore-failed-read -T - | tar x -C "$1"
}
copy "$top/src" . ':!*_test.go' ':!*/testdata/*' ':!.*'
cp LICENSE "$top"

tar c -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner --mode=go-w,a+rX --mtime="@$(git log -1 --format=%ct)" "$name" |
	gzip -n >"$stage/archive"
mv "$stage/archive" "$out/$name.tar.gz"
(cd "$out" && sha256sum weir-*.tar.gz >SHA256SUMS)
echo "$out/$name.tar.gz"
