#!/usr/bin/env bash
# apt.sh PACKAGE... installs Debian's packages. Callers take turns, because apt fails if another one is running.
set -euo pipefail

if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
	echo "apt.sh: only root on Debian can install $*: install that yourself" >&2
	exit 1
fi
exec 9</var/lib/apt
flock 9
apt-get -qq update >/dev/null
DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "$@" >/dev/null 9<&-
