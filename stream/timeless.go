package stream

import (
	"fmt"
	"slices"
)

// checkRowTimes refuses windows over rows that have no time at all, which would all fall into one window of 1970.
func checkRowTimes(in input) error {
	sources := untimed(in)
	if len(sources) == 0 || slices.ContainsFunc(sources, func(o *opSpec) bool { return !o.timeless }) {
		return nil
	}
	return fmt.Errorf("its windows go by event time, which source %q does not have: give its Read a rule, stream.EventTime or stream.ProcessingTime", sources[0].name)
}
