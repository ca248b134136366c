package aggregate

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// This file has the general accumulator of window aggregates. It has one slot for each aggregate call, and each slot is
// labelled with the call's name, function and argument type.
//
// The labels let an upgraded job restore the state although its calls have changed. A slot is kept if a call has the
// same name and function, a new call starts empty, and the slot of a removed call is dropped. Every method calls
// alignToCalls first, after which Results[k] belongs to call k.

// slots is the accumulator of one group and window.
//
// Stored: schemas have the name slots and its exported fields. Never rename them.
type slots struct {
	Results []slot

	of *aggregation `state:"-"` // the aggregation to which Results has been aligned; nil after a restore
}

// A slot is the state of one call. expr.Slot is its fixed-size part, and expr.Tail its variable-size part.
//
// Stored: schemas have the name slot and its exported fields. Never rename them.
type slot struct {
	label
	expr.Slot
	expr.Tail
}

// A label identifies the call whose state a slot holds.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type label struct {
	Name   string
	Method string `weir:"function"`
	Of     string `weir:"type"` // the type of the argument, if the state depends on it
}

// labelOf returns the label of a call. Variants of a function whose states differ get different values of Method.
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

// alignToCalls gives a new or restored accumulator one slot for each call of a. It does not change the old slice, which
// a copy of the accumulator may share.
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

// continueFrom takes over an old slot of the same function. If the argument's type has changed, it converts the partial
// result. If that is not possible, the call starts empty.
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

// appendResults appends the result of each call to its column.
func (s *slots) appendResults(a *aggregation, to []*column.Vector) error {
	s.alignToCalls(a)
	for k := range a.calls {
		if err := a.calls[k].Result(to[k], &s.Results[k].Slot, &s.Results[k].Tail); err != nil {
			return a.calls[k].wrapErr(err)
		}
	}
	return nil
}
