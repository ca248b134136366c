package driver

import (
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream/spi"
)

// checkClient refuses the properties with which no client can be made. It leaves out what only the node that opens the
// client has: certificate files and the values of secrets.
func checkClient(mine side, props map[string]string, more []kgo.Opt) error {
	props = maps.Clone(props)
	delete(props, "ssl.ca.location")
	delete(props, "ssl.certificate.location")
	delete(props, "https.ca.location")
	if secret.Refers(props[jaasConfig]) {
		delete(props, "security.protocol")
	}
	if secret.Refers(props["bootstrap.servers"]) {
		props["bootstrap.servers"] = "host.invalid"
	}
	opts, err := clientOptions(mine, props, spi.Env{})
	if err != nil {
		return err
	}
	if err := kgo.ValidateOpts(append(opts, more...)...); err != nil {
		return fmt.Errorf("kafka: the client properties are not valid: %w", err)
	}
	return nil
}

func (c *sinkConfig) checkClient() error {
	const batchBytes = 1 << 20 // the topic's own limit takes its place
	id := ""
	if c.guarantee == exactlyOnce {
		id = c.prefix
	}
	return checkClient(sinkSide, c.props, c.produceOptions(id, false, batchBytes))
}
