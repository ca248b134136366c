package node

import (
	"cmp"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// consumes reports whether an operator is a source that cannot read the input of a complete checkpoint again.
func (c *Cluster) consumes(op dataflow.Operator) bool {
	if op.Kind != dataflow.KindSource || op.Connector == nil {
		return false
	}
	for _, s := range c.opts.connectors().Sources() {
		if cmp.Or(s.Kind, s.Name) == op.Connector.Kind {
			r, knows := s.Driver.(spi.Rereadable)
			return !s.Replayable || knows && !r.Rereadable(*op.Connector)
		}
	}
	return false
}
