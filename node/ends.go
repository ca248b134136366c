package node

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// checkEnd gives the source c of a bounded run its end. In another run it refuses a source without an
// end for which waiter waits.
func checkEnd(d spi.Bounder, c *dataflow.Connector, bounded bool, waiter dataflow.OperatorID) error {
	if !bounded && waiter == "" {
		return nil
	}
	needs, err := d.Bound(*c)
	if bounded {
		maps.Copy(c.Options, needs)
		return err
	}
	endless := err != nil
	for option, value := range needs {
		endless = endless || c.Options[option] != value
	}
	if endless {
		return fmt.Errorf("it has no end and no rule for event time, so %q would wait for ever: give its Read a rule, stream.EventTime, stream.RecordTime or stream.ProcessingTime", waiter)
	}
	return nil
}
