package plan

import (
	"fmt"
	"slices"
)

// A State says what a node remembers of its rows, for people. It is zero for a node that remembers nothing.
type State struct {
	Keeps string
	Freed string // when
	// Expires says that Plan.TTL frees it too.
	Expires bool
	// Unbounded says that it grows with an endless input, unless it expires.
	Unbounded bool
}

const (
	never       = "never"
	undescribed = "it is not known when"
)

// State returns what the node keeps.
func (n *Node) State() State {
	switch op := n.Op.(type) {
	case Input, Union, Filter, Sample, Project, Unnest, Explode, Repeat, Route, Spread, Branch, Provenance, OnlyDeclared,
		Periods, Lookup, Script, Throttle, Write, Expect, Versions, Contenders, LookupTable, CurrentWatermark, Watermark,
		Seed, Idle, Inherit, Updates:
		return State{}
	case Scan, Mirror, Values, ViewSeed:
		if scan, _ := op.(Scan); scan.TruncateKey != nil {
			return State{Keeps: "its position in the input, and each key", Freed: "when the key is deleted"}
		}
		return State{Keeps: "its position in the input", Freed: never}
	case Materialize:
		if n.Mode == Append {
			return State{Keeps: "the version of its table", Freed: never}
		}
		return State{Keeps: "the position of each row in its table", Freed: "when the row is deleted"}
	case Aggregate:
		return op.state(n)
	case Normalize:
		return State{Keeps: "the row of each key", Freed: "when the key is deleted"}
	case Upserts:
		if n.Inputs[0].Mode == Append {
			return State{}
		}
		return State{Keeps: "the rows of each key", Freed: "when a row is retracted", Expires: true}
	case During:
		return State{Keeps: "the rows that time will add or remove", Freed: "when the clock has passed their last change"}
	case Stamp:
		return State{Keeps: "each row with its time of arrival", Freed: "when the row is retracted"}
	case Deduplicate:
		return State{Keeps: "each key", Freed: fmt.Sprint("when the watermark is ", op.Within, " past its first row")}
	case Join:
		return n.untilRetracted(op.keeps(), "when a row is retracted", true)
	case Windows:
		return op.state(n)
	case WindowJoin:
		return State{Keeps: "the rows of both inputs in each open window", Freed: whenWindowCloses}
	case IntervalJoin:
		return op.state()
	case TemporalJoin:
		return State{Keeps: "the left rows ahead of the watermark, and the versions of each key", Freed: "when the watermark has passed the row, or the next version"}
	case Sort:
		return State{Keeps: "the rows ahead of the watermark", Freed: "when the watermark has passed the row"}
	case LookupJoin:
		if _, asks := AskedTable(n.Inputs[1]); asks {
			return State{}
		}
		return State{Keeps: "the rows of the table", Freed: never}
	case FirstRow:
		if op.Expires {
			return State{Keeps: "each partition", Freed: "when the watermark has passed its first row", Expires: true}
		}
		return State{Keeps: "each partition, with its row until that is final", Freed: never, Expires: true, Unbounded: len(op.Partition) > 0}
	case TopN:
		return op.state(n)
	case Over:
		return op.state(n)
	case Match:
		return op.state(n)
	default:
		return State{Keeps: fmt.Sprintf("that of %T", op), Freed: undescribed}
	}
}

// untilRetracted describes state that only retractions or the TTL free. If all inputs have retractions, it is as large
// as they are. Otherwise it is unbounded if it grows at all.
func (n *Node) untilRetracted(keeps, freed string, grows bool) State {
	s := State{Keeps: keeps, Freed: freed, Expires: true}
	s.Unbounded = grows && slices.ContainsFunc(n.Inputs, func(in *Node) bool { return in.Mode == Append })
	if !slices.ContainsFunc(n.Inputs, func(in *Node) bool { return in.Mode != Append }) {
		s.Freed = never
	}
	return s
}

const whenWindowCloses = "when the watermark has passed the end of the window"

func (o Windows) state(n *Node) State {
	switch {
	case o.Window.Gap == 0:
		return State{}
	case o.Closes(n.Inputs[0]):
		return State{Keeps: "the rows of each open session", Freed: whenWindowCloses}
	}
	return n.untilRetracted("the rows of each session", "when a row is retracted", true)
}

func (o Join) keeps() string {
	return [...]string{
		NoInput:    "the rows of both inputs",
		LeftInput:  "the left rows, and the right rows that wait for one",
		RightInput: "the right rows, and the left rows that wait for one",
	}[o.Unique]
}

func (o IntervalJoin) state() State {
	s := State{Keeps: o.Join.keeps(), Freed: "when the watermark has passed the last row that could join them"}
	switch {
	case o.Left == nil:
		s.Freed, s.Unbounded = "left rows never, right rows "+s.Freed, true
	case o.Right == nil:
		s.Freed, s.Unbounded = "right rows never, left rows "+s.Freed, true
	}
	s.Expires = s.Unbounded
	return s
}

func (o Aggregate) state(n *Node) State {
	keeps := "the accumulators of each group"
	keepsValues := slices.ContainsFunc(o.Calls, func(c Call) bool {
		return c.Distinct || n.Inputs[0].Mode != Append && !slices.Contains([]string{"count", "sum", "avg"}, c.Function)
	})
	if keepsValues {
		keeps += ", with its distinct values"
	}
	if o.Window != nil {
		return State{Keeps: keeps + " in each open window", Freed: whenWindowCloses}
	}
	return n.untilRetracted(keeps, "when the group has no rows", len(o.Keys) > 0 || keepsValues)
}

func (o TopN) state(n *Node) State {
	keeps := fmt.Sprintf("the first %d rows of each partition", o.N)
	if o.N == 1 {
		keeps = "the first row of each partition"
	}
	if n.Inputs[0].Mode != Append {
		keeps = "all rows of each partition"
	}
	if o.Window != nil {
		return State{Keeps: keeps + " in each open window", Freed: whenWindowCloses}
	}
	return n.untilRetracted(keeps, "when a row is retracted", len(o.Partition) > 0)
}

// StateOf returns the state of one of the plan's nodes, with the effect of the plan's TTL.
func (p *Plan) StateOf(n *Node) State {
	s := n.State()
	s.Expires = s.Expires && !p.ExemptFromTTL(n)
	if w := n.closedWindows(); w != nil && w.Lateness > 0 {
		s.Freed += fmt.Sprint(" by ", w.Lateness)
	}
	if s.Expires && p.TTL > 0 {
		expiry := fmt.Sprint(p.TTL, " after the last change of its key")
		if _, isJoin := n.Op.(Join); isJoin {
			expiry = fmt.Sprint(p.TTL, " to ", p.TTL+p.TTL/2, " after the row arrived")
		}
		if s.Freed != never {
			expiry = s.Freed + ", or " + expiry
		}
		s.Freed, s.Unbounded = expiry, false
	}
	return s
}
