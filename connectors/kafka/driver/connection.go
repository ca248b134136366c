package driver

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream/spi"
)

// ConnectionOptions returns the brokers, the login and the TLS configuration of a named connection, for clients that
// are neither a source nor a sink. The secrets in settings must already be resolved.
func ConnectionOptions(name string, settings map[string]string) ([]kgo.Opt, error) {
	props, err := gather(name, settings, nil)
	if err != nil {
		return nil, err
	}
	return clientOptions(anySide, props, spi.Env{})
}
