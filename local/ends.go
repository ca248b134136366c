package local

import (
	"fmt"
	"maps"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// checkEnd gives the source c of a bounded run its end. In another run it refuses a source without an
// end for which windows wait.
func checkEnd(d spi.Bounder, c *dataflow.Connector, bounded bool) error {
	if !bounded && c.AwaitedBy == "" {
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
		return fmt.Errorf("it has no end and no rule for event time, so the windows of %q would never fire: give its Read a rule, stream.EventTime, stream.RecordTime or stream.ProcessingTime", c.AwaitedBy)
	}
	return nil
}
