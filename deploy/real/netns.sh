#!/usr/bin/env bash
# netns.sh COMMAND...: runs a command in a network namespace of its own, which has loopback alone, and tells
# the fault tests that they may cut it with nftables. Without root or nft it runs the command as it is, and
# they use a proxy.
set -euo pipefail
if [ "$(id -u)" = 0 ] && command -v nft >/dev/null && command -v ip >/dev/null && unshare --net nft add table inet trial 2>/dev/null; then
	echo "partitions: nftables, in a network namespace"
	WEIR_NETNS_OUTSIDE=$(readlink /proc/self/ns/net) exec unshare --net bash -c 'ip link set lo up && exec "$@"' netns "$@"
fi
echo "partitions: a proxy; nftables needs root, nft and ip"
exec "$@"
