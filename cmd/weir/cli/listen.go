package cli

import (
	"fmt"
	"net"
)

// LoopbackOnly refuses an address that other machines reach, for a server of a lake that asks nobody
// who they are.
func LoopbackOnly(flag, address string) error {
	host, _, err := net.SplitHostPort(address)
	if ip := net.ParseIP(host); err != nil || host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return fmt.Errorf("%s %s: want a loopback address, such as 127.0.0.1:PORT: others need --login, --tls-cert and --tls-key", flag, address)
	}
	return nil
}
