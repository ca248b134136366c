package stream

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// checkTime looks at the windows of the operator name where no source behind its inputs has a rule for
// event time. It refuses them if no row has a time. Rows that have one from their connector are put into
// the right windows, which fire when the input ends: whether it will is known when the job is submitted.
func (w Window) checkTime(name string, ins ...input) error {
	if w.rows != 0 || w.always && w.early == 0 {
		return nil
	}
	sources := sourcesBehind(ins)
	if len(sources) == 0 || slices.ContainsFunc(sources, func(o *opSpec) bool { return o.timed }) {
		return nil
	}
	stamped := slices.DeleteFunc(slices.Clone(sources), func(o *opSpec) bool { return o.timeless })
	if len(stamped) == 0 {
		return fmt.Errorf("its windows go by event time, which source %q does not have: give its Read a rule, stream.EventTime or stream.ProcessingTime", sources[0].name)
	}
	for _, o := range stamped {
		o.connector.AwaitedBy = dataflow.OperatorID(name)
	}
	return nil
}

// sourcesBehind returns the sources whose rows reach the inputs, the nearest first.
func sourcesBehind(ins []input) (sources []*opSpec) {
	seen := map[*opSpec]bool{}
	for ins = slices.Clone(ins); len(ins) > 0; ins = ins[1:] {
		for _, r := range ins[0].refs {
			if seen[r.op] {
				continue
			}
			seen[r.op], ins = true, append(ins, r.op.ins...)
			if r.op.source != nil {
				sources = append(sources, r.op)
			}
		}
	}
	return sources
}
