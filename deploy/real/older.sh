#!/usr/bin/env bash
# older.sh installs an older Python or Java, once, and prints the folder of its programs. They are for the outside
# systems that fail or answer differently on the current ones. It needs micromamba.
#
#	PATH=$(deploy/real/older.sh python):$PATH
#	PATH=$(deploy/real/older.sh java):$PATH
name=older
port=none
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

case ${1:-} in
python) program=python=3.11 ;;
java) program=openjdk=17 ;;
*) usage ;;
esac
conda $program
echo "$real/${program/=/-}/bin"
