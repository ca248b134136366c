package stream

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// checkTime looks at the windows of the operator name where no source behind its input has a rule for
// event time. It refuses them if no row has a time. Rows that have one from their connector are put into
// the right windows, which fire when the input ends.
func (w Window) checkTime(name string, in input) error {
	if w.rows != 0 || w.always && w.early == 0 {
		return nil
	}
	sources := untimed(in)
	if len(sources) > 0 && !slices.ContainsFunc(sources, func(o *opSpec) bool { return !o.timeless }) {
		return fmt.Errorf("its windows go by event time, which source %q does not have: give its Read a rule, stream.EventTime or stream.ProcessingTime", sources[0].name)
	}
	awaitEnds(name, sources)
	return nil
}

// checkSides refuses what goes by the time of two inputs unless each has a rule: time would go on with one of them
// alone, and the rows of the other would meet nothing.
func checkSides(what string, ins ...input) error {
	for _, in := range ins {
		if sources := untimed(in); len(sources) > 0 {
			return fmt.Errorf("%s by event time, which source %q does not have: give its Read a rule, stream.EventTime, stream.RecordTime or stream.ProcessingTime", what, sources[0].name)
		}
	}
	return nil
}

// AwaitsTime says that the operator emits nothing before event time has gone on. It is for functions that
// make operators of actors: a job in which time never does, for it has no rule for it and no end, is refused
// when it is submitted.
func (s Stream[T]) AwaitsTime() Stream[T] {
	s.edge.awaitsTime()
	return s
}

// awaitEnds notes that the operator name waits for the end of sources. Whether they have one is known
// when the job is submitted.
func awaitEnds(name string, sources []*opSpec) {
	for _, o := range sources {
		if !o.timeless {
			o.connector.AwaitedBy = dataflow.OperatorID(name)
		}
	}
}

// untimed returns the sources whose rows reach some inputs, the nearest first, unless one has a rule for
// event time.
func untimed(inputs ...input) (sources []*opSpec) {
	seen := map[*opSpec]bool{}
	for ins := slices.Clone(inputs); len(ins) > 0; ins = ins[1:] {
		for _, r := range ins[0].refs {
			switch o := r.op; {
			case o.timed:
				return nil
			case seen[o]:
			case o.source != nil:
				seen[o], sources = true, append(sources, o)
			default:
				seen[o], ins = true, append(ins, o.ins...)
			}
		}
	}
	return sources
}

// checkSteady refuses changes for an operator that goes by their event times, where those are of chance. It
// looks through operators that leave times as they are.
func checkSteady[T any](in input, cure string) error {
	seen := map[*opSpec]bool{}
	for ins := []input{in}; isChange[T]() && len(ins) > 0; ins = ins[1:] {
		for _, r := range ins[0].refs {
			if o := r.op; o.unsteady {
				return fmt.Errorf("it goes by event time, and the changes of %q have that of whichever row happened to make them: %s", o.name, cure)
			} else if !seen[o] && slices.Contains([]string{"map", "filter", "flatmap"}, o.typ) {
				seen[o], ins = true, append(ins, o.ins...)
			}
		}
	}
	return nil
}
