package exec

import (
	"time"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// opConfig is what all operators of a job must know besides its plan. exec.Options describes most of its fields.
type opConfig struct {
	Pipeline   string
	Test       bool
	replays    bool // the job reads dead letters in place of its sources
	Samples    bool // the job writes a sample of what each step makes of its records
	TTLToggled bool
	LetterTags map[string]string
	Taps       map[*plan.Node]string
}

// An opBuilder adds operators to the graph of one plan, and collects the rows that they reject. It knows no particular
// kind of node.
//
// One goroutine builds a graph. Operators may keep the builder and read it while they run, but not its field Step,
// which has moved on by then.
type opBuilder struct {
	opConfig
	g    *stream.Graph
	plan *plan.Plan
	ttl  time.Duration
	step string              // of the node that is being lowered
	rows map[*plan.Node]Rows // of each node that was lowered

	// seeds adds a plan.Seed to each node whose rows are not those of its keyed operator.
	seeds map[*plan.Node]func(seed *plan.Node) Rows
	lazy  map[*plan.Node]bool // see lazyNodes
	bulk  map[*plan.Node]bool // see bulkNodes

	made    []purpose  // of each operator so far
	current *plan.Node // that is being lowered

	action     plan.Action
	retry      plan.Retry
	sql        bool      // as plan.Errors.SQL
	provenance bool      // rows know where they were read
	rejected   []Rows    // the dead letters of each operator
	late       *reporter // of late rows, unless the action is DeadLetter
	dropped    *reporter // of rejected rows, if the action is Drop

	shifts   map[string]timeShift // by the name of a node
	trial    *trial               // nil if rejected rows have no bearing on event time
	timeless bool                 // some rows may have no event time
}

// newOpBuilder returns a builder that has added no operator yet.
func newOpBuilder(g *stream.Graph, p *plan.Plan, c opConfig) *opBuilder {
	b := &opBuilder{
		opConfig: c, g: g, plan: p, ttl: p.TTL, rows: map[*plan.Node]Rows{}, shifts: map[string]timeShift{},
		seeds: map[*plan.Node]func(*plan.Node) Rows{}, lazy: lazyNodes(p), bulk: bulkNodes(p),
		action: p.Errors.Action, retry: p.Errors.Retry, sql: p.Errors.SQL, provenance: c.Samples, timeless: c.replays,
		dropped: newReporter(c.Pipeline, droppedMessage), late: newReporter(c.Pipeline, lateRowsMessage),
	}
	if c.Test {
		b.action, b.retry.Within = plan.DeadLetter, 0
	}
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Provenance:
			b.provenance = true
		case plan.Aggregate:
			if op.TextKeys { // the window step of a flow
				b.late.message = lateMessage
			}
		case plan.Scan:
			b.timeless = b.timeless || op.MayLackTime()
		}
	}
	b.trial = newTrial(p, b.action)
	return b
}

// infallible returns a builder of the same graph for operators that no row can fail. They get no output for dead
// letters, and have a trial of their own.
func (b *opBuilder) infallible() *opBuilder {
	return &opBuilder{g: b.g, action: plan.Fail, trial: &trial{untried: -1}}
}

// A purpose says why an operator is in the graph. It may be zero.
type purpose struct {
	node        *plan.Node
	deadLetters bool
}

// claim gives a purpose to the operators that have none yet.
func (b *opBuilder) claim(p purpose) {
	for len(b.made) < b.g.Len() {
		b.made = append(b.made, p)
	}
}
