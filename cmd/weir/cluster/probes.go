package cluster

import (
	"fmt"
	"net"

	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/health"
)

// addHealth gives a server an address for its probes.
func addHealth(f *pflag.FlagSet, address *string) {
	f.StringVar(address, "health", "", "address at which /healthz and /readyz answer over plain HTTP, without a token, from the start of the process (default: none)")
}

// serveProbes answers probes at the address of --health, if there is one, until stop is called.
func serveProbes(address string, status *health.Status) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--health %s: %w: want HOST:PORT with a port that is free", address, err)
	}
	return health.Serve(l, status.State), nil
}
