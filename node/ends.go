package node

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// checkEnd gives the source c of a bounded run its end. In another run it refuses a source without an
// end for which waiter waits.
func checkEnd(d spi.Bounder, c *dataflow.Connector, bounded bool, waiter dataflow.OperatorID) error {
	if bounded {
		needs, err := d.Bound(*c)
		maps.Copy(c.Options, needs)
		return err
	}
	if waiter != "" && !spec.Ends(d, *c) {
		return fmt.Errorf("it has no end and no rule for event time, so %q would wait for ever: give its Read a rule, stream.EventTime, stream.RecordTime or stream.ProcessingTime", waiter)
	}
	return nil
}
