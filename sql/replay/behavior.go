package replay

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// A Behavior says how the rows of a job depend on more than its inputs.
type Behavior struct {
	Scans []*plan.Node

	// Obstacle says why no batch query gives the job's rows. Doubt says why a difference may be no fault, and LateDoubt
	// why it may be none if rows came late. Each is empty if there is no such reason.
	Obstacle, Doubt, LateDoubt string

	// Stamped has the columns of the result that are derived from the time at which a row was computed.
	Stamped []string

	Timed bool // the watermark decides which rows count

	// Closes says that windows appear only when the watermark is Lag after their end.
	Closes bool
	Lag    time.Duration
	// Ahead says that some windows do not read all scans, so their watermark can be ahead of that of the result.
	Ahead bool
	// Waits says that other rows appear only when the watermark has passed them, by at most Delay.
	Waits bool
	Delay time.Duration

	// If the only operators in time are fixed windows, these end at multiples of Step and are at most Span long.
	Step, Span time.Duration

	stamped         map[*plan.Node][]string
	open, irregular bool
	closers         int // the number of operators whose windows appear when they close
}

// Examine returns the behavior of the plan that ends with a node.
func Examine(result *plan.Node) Behavior {
	b := Behavior{stamped: map[*plan.Node][]string{}}
	var closers []*plan.Node
	scansOf := map[*plan.Node]map[*plan.Node]bool{}
	var visit func(n *plan.Node)
	visit = func(n *plan.Node) {
		if scansOf[n] != nil {
			return
		}
		scansOf[n] = map[*plan.Node]bool{}
		if _, isScan := n.Op.(plan.Scan); isScan {
			scansOf[n][n] = true
		}
		for _, in := range n.Inputs {
			visit(in)
			maps.Copy(scansOf[n], scansOf[in])
		}
		before := b.closers
		b.node(n)
		if b.closers > before {
			closers = append(closers, n)
		}
	}
	visit(result)
	b.Stamped = b.stamped[result]
	b.Ahead = slices.ContainsFunc(closers, func(n *plan.Node) bool { return len(scansOf[n]) < len(b.Scans) })
	if b.irregular {
		b.Step, b.Span = 0, 0
	}
	if b.Closes && b.open {
		b.Doubt = "it shows some of its windows while they are open, and others only when they close"
	}
	return b
}

func (b *Behavior) node(n *plan.Node) {
	b.traceStamps(n)
	switch op := n.Op.(type) {
	case plan.Scan:
		b.Scans = append(b.Scans, n)
	case plan.Watermark:
		if op.Batched || op.Assigns(n.Inputs[0]) {
			b.Doubt = fmt.Sprintf("the watermark of %s follows the order of arrival, so any row may be late", op.Column)
		}
	case plan.Updates:
		b.Obstacle = "the rows of the output mode update depend on when checkpoints were taken"
	case plan.Match:
		b.Obstacle = "MATCH_RECOGNIZE has no batch form"
	case plan.Lookup, plan.LookupJoin:
		b.Obstacle = "a lookup join reads a table as it is when each row arrives"
	case plan.Windows:
		b.lengths(n, &op.Window)
		if op.Window.Gap != 0 && op.Closes(n.Inputs[0]) {
			b.closing(op.Window.Open, n.Inputs[0].TimeAttribute(op.Window.Time).Lag)
		}
	case plan.Aggregate:
		b.window(n, op.Window)
	case plan.TopN:
		b.window(n, op.Window)
	case plan.WindowJoin:
		b.closing(op.Open, op.Lag(n.Inputs[0], n.Inputs[1])-op.Lateness)
	case plan.IntervalJoin:
		b.intervalJoin(n, op)
	case plan.TemporalJoin:
		b.waiting(op.Lag(n.Inputs[0], n.Inputs[1]))
		b.LateDoubt = "a late row of a temporal join may have missed its version"
	case plan.FirstRow:
		b.waiting(n.Inputs[0].TimeAttribute(op.Order[0].Column).Lag)
	case plan.Over:
		if op.Time(n.Inputs[0]) == plan.NotTime {
			break
		}
		b.waiting(n.Inputs[0].TimeAttribute(op.Order[0].Column).Lag)
		if op.Waits() {
			b.Doubt = "rows wait for the rows that follow them in their OVER window"
		}
	default: // its result follows from its inputs
	}
}

// traceStamps finds the columns of a node that are derived from now(). Only a projection may compute with them.
func (b *Behavior) traceStamps(n *plan.Node) {
	var stamped []string
	for _, in := range n.Inputs {
		stamped = append(stamped, b.stamped[in]...)
	}
	varies := func(e *expr.Expr) bool {
		reads := plan.Reads(e)
		return e.Volatile() || slices.ContainsFunc(stamped, func(name string) bool { return reads[strings.ToLower(name)] })
	}
	var keys []string
	switch op := n.Op.(type) {
	case plan.Stamp:
		stamped = append(stamped, op.Name)
	case plan.Aggregate:
		keys = op.Keys
	case plan.Join:
		keys = slices.Concat(op.LeftKeys, op.RightKeys)
	case plan.Project, plan.Filter, plan.Expect, plan.Union, plan.Materialize:
	default:
		if stamped != nil {
			b.Doubt = cmp.Or(b.Doubt, "its rows may depend on the times at which they were computed")
		}
	}
	used := plan.Exprs(n.Op)
	for _, key := range keys {
		used = append(used, plan.Col(key))
	}
	project, projects := n.Op.(plan.Project)
	for _, e := range used {
		if varies(e) && (!projects || timefilter.ReplaceClock(e, plan.ClockColumn).Volatile()) {
			b.Obstacle = fmt.Sprintf("%s is not deterministic", e.Format())
		}
	}
	b.stamped[n] = slices.DeleteFunc(n.Names(), func(name string) bool {
		if projects {
			return !varies(project.Value(name))
		}
		return !slices.Contains(stamped, name)
	})
}

func (b *Behavior) window(n *plan.Node, w *plan.Window) {
	if w == nil {
		return
	}
	if !w.Assigned {
		b.lengths(n, w)
	}
	t := n.Inputs[0].TimeAttribute(w.Time)
	b.closing(w.Open, t.Lag-min(t.Lateness, w.Lateness)) // a result appears before its lateness has passed
}

func (b *Behavior) closing(open bool, lag time.Duration) {
	b.Timed, b.open, b.Closes, b.Lag = true, b.open || open, b.Closes || !open, max(b.Lag, lag)
	if !open {
		b.closers++
	}
}

func (b *Behavior) waiting(delay time.Duration) {
	b.Timed, b.irregular, b.Waits, b.Delay = true, true, true, b.Delay+delay
}

func (b *Behavior) lengths(n *plan.Node, w *plan.Window) {
	if w.Gap != 0 {
		b.irregular, b.LateDoubt = true, "a late row may have begun a session of its own"
		return
	}
	ofSource := func(scan *plan.Node) bool {
		t := scan.Op.(plan.Scan).Time
		return t != nil && (strings.EqualFold(t.Field, w.Time) || t.Value != nil && slices.Contains(n.Inputs[0].Inputs, scan))
	}
	b.irregular = b.irregular || !slices.ContainsFunc(b.Scans, ofSource) // the time may be shifted
	lengths, longest := []time.Duration{w.Size, w.Slide, w.Step, w.Offset.Abs()}, w.Size
	if w.Zone != "" { // Clocks change at quarters of an hour, and by at most a day.
		lengths, longest = append(lengths, 15*time.Minute), longest+24*time.Hour
	}
	for _, length := range lengths {
		for length != 0 {
			b.Step, length = length, b.Step%length
		}
	}
	b.Span = max(b.Span, longest)
}

func (b *Behavior) intervalJoin(n *plan.Node, op plan.IntervalJoin) {
	b.Timed, b.irregular, b.LateDoubt = true, true, "a late row of an interval join may have missed some of its matches"
	if op.Join.Kind == plan.InnerJoin {
		return
	}
	var delay time.Duration
	for i, e := range []*plan.Expiry{op.Left, op.Right} {
		if e == nil {
			continue
		}
		delay = max(delay, e.Offset.Abs()+n.Inputs[1-i].TimeAttribute(e.Time).Lag)
		if n.Inputs[i].TimeOf(e.Column) == plan.NotTime {
			b.Doubt = cmp.Or(b.Doubt, "rows without a match wait until their "+e.Column)
		}
	}
	b.waiting(delay)
}
