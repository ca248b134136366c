package aggregate

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// slots is the accumulator of a group: one slot for each call, in their order. Each slot has the label of its call, so
// that a later version of the plan may have other calls.
//
// Stored: schemas have the name slots and its exported fields. Never rename them.
type slots struct {
	Results []slot

	of *aggregation `state:"-"` // whose calls Results is known to match
}

// Stored: schemas have the name slot and its exported fields. Never rename them.
type slot struct {
	label
	expr.Slot
	expr.Tail
}

// A label says what a slot holds.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type label struct {
	Name   string
	Method string `weir:"function"`
	Of     string `weir:"type"` // of the argument, where that matters
}

func labelOf(name string, f *expr.Aggregate) label {
	l := label{name, f.Function, f.Argument.String()}
	switch {
	case f.Distinct:
		l.Method += " distinct"
	case f.Function == "count":
		l.Of = ""
	}
	if f.Retracts && !f.Fixed() {
		l.Method += " retractable"
	}
	return l
}

// alignToCalls gives a new or a loaded accumulator the slots of the aggregation's calls. It does not change the old slice.
func (s *slots) alignToCalls(a *aggregation) {
	if s.of == a {
		return
	}
	s.of = a
	if slices.EqualFunc(s.Results, a.calls, func(s slot, c call) bool { return s.label == c.label }) {
		return
	}
	old := s.Results
	s.Results = make([]slot, len(a.calls))
	for i := range a.calls {
		c := &a.calls[i]
		s.Results[i].label = c.label
		k := slices.IndexFunc(old, func(s slot) bool { return s.Name == c.Name && s.Method == c.Method })
		if k >= 0 {
			s.Results[i].continueFrom(c, &old[k])
		}
	}
}

// continueFrom takes over a slot of the same function, whose argument may have had another type.
func (s *slot) continueFrom(c *call, old *slot) {
	if old.Of == s.Of {
		*s = *old
		return
	}
	was := c.AggregateCall
	var err error
	if was.Argument, err = column.ParsePrimitive(old.Of); err != nil {
		return
	}
	if f, err := expr.NewAggregate(was); err == nil {
		c.Resume(&s.Slot, &s.Tail, old.Count, f.Partial(&old.Slot, &old.Tail))
	}
}

// update adds or retracts row i of the arguments.
func (s *slots) update(a *aggregation, arguments []*column.Vector, i int, retract bool) (err error) {
	s.alignToCalls(a)
	for k := range a.calls {
		c, r := &a.calls[k], &s.Results[k]
		if retract {
			err = c.Retract(&r.Slot, &r.Tail, arguments[k], i)
		} else {
			err = c.Add(&r.Slot, &r.Tail, arguments[k], i)
		}
		if err != nil {
			return c.wrapErr(err)
		}
	}
	return nil
}

func (s *slots) merge(a *aggregation, other *slots) error {
	s.alignToCalls(a)
	other.alignToCalls(a)
	for k := range a.calls {
		r, o := &s.Results[k], &other.Results[k]
		if err := a.calls[k].Merge(&r.Slot, &r.Tail, &o.Slot, &o.Tail); err != nil {
			return a.calls[k].wrapErr(err)
		}
	}
	return nil
}

// appendResults adds the value of each call to its column.
func (s *slots) appendResults(a *aggregation, to []*column.Vector) error {
	s.alignToCalls(a)
	for k := range a.calls {
		if err := a.calls[k].Result(to[k], &s.Results[k].Slot, &s.Results[k].Tail); err != nil {
			return a.calls[k].wrapErr(err)
		}
	}
	return nil
}
