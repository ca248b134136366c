package operator

import (
	"time"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// Config is what all operators of a job must know besides its plan. exec.Options describes most of its fields.
type Config struct {
	Pipeline   string
	Test       bool
	Replays    bool // the job reads dead letters in place of its sources
	Samples    bool // the job writes a sample of what each step makes of its records
	TTLToggled bool
	LetterTags map[string]string
	Taps       map[*plan.Node]string
}

// A Builder adds operators to the graph of one plan, and collects the rows that they reject. It knows no particular
// kind of node.
//
// One goroutine builds a graph. Operators may keep the builder and read it while they run, but not its field Step,
// which has moved on by then.
type Builder struct {
	Config
	Graph *stream.Graph
	Plan  *plan.Plan
	TTL   time.Duration
	Step  string              // of the node that is being lowered
	Rows  map[*plan.Node]Rows // of each node that was lowered

	// Seeds adds a plan.Seed to each node whose rows are not those of its keyed operator.
	Seeds map[*plan.Node]func(seed *plan.Node) Rows
	Lazy  map[*plan.Node]bool // see lazyNodes
	bulk  map[*plan.Node]bool // see bulkNodes

	Purposes []Purpose  // of each operator so far
	Current  *plan.Node // that is being lowered

	Action       plan.Action
	Retry        plan.Retry
	SQL          bool      // as plan.Errors.SQL
	Provenance   bool      // rows know where they were read
	Rejected     []Rows    // the dead letters of each operator
	LateReporter *Reporter // of late rows, unless the action is DeadLetter
	dropped      *Reporter // of rejected rows, if the action is Drop

	shifts      map[string]timeShift // by the name of a node
	trial       *trial               // nil if rejected rows have no bearing on event time
	mayLackTime bool                 // some rows may have no event time
}

// NewBuilder returns a builder that has added no operator yet.
func NewBuilder(g *stream.Graph, p *plan.Plan, c Config) *Builder {
	b := &Builder{
		Config: c, Graph: g, Plan: p, TTL: p.TTL, Rows: map[*plan.Node]Rows{}, shifts: map[string]timeShift{},
		Seeds: map[*plan.Node]func(*plan.Node) Rows{}, Lazy: lazyNodes(p), bulk: bulkNodes(p),
		Action: p.Errors.Action, Retry: p.Errors.Retry, SQL: p.Errors.SQL, Provenance: c.Samples, mayLackTime: c.Replays,
		dropped: NewReporter(c.Pipeline, droppedMessage), LateReporter: NewReporter(c.Pipeline, lateRowsMessage),
	}
	if c.Test {
		b.Action, b.Retry.Within = plan.DeadLetter, 0
	}
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Provenance:
			b.Provenance = true
		case plan.Aggregate:
			if op.TextKeys { // the window step of a flow
				b.LateReporter.message = lateMessage
			}
		case plan.Scan:
			b.mayLackTime = b.mayLackTime || op.MayLackTime()
		}
	}
	b.trial = newTrial(p, b.Action)
	return b
}

// Infallible returns a builder of the same graph for operators that no row can fail. They get no output for dead
// letters, and have a trial of their own.
func (b *Builder) Infallible() *Builder {
	return &Builder{Graph: b.Graph, Action: plan.Fail, trial: &trial{firstUntried: -1}}
}

// A Purpose says why an operator is in the graph. It may be zero.
type Purpose struct {
	Node        *plan.Node
	DeadLetters bool
}

// Claim gives a purpose to the operators that have none yet.
func (b *Builder) Claim(p Purpose) {
	for len(b.Purposes) < b.Graph.Len() {
		b.Purposes = append(b.Purposes, p)
	}
}
