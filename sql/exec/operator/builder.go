package operator

import (
	"time"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the Builder, the shared state of lowering: the translation of a logical plan into a graph of stream
// operators. Package exec visits the plan's nodes, and the packages below it add the operators for each kind of node
// through this builder. It keeps the output stream of each node, the job's error policy, and the side outputs with
// rejected rows, which later feed the dead-letter queue.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// Config is what all operators of a job must know besides its plan. exec.Options describes most of its fields.
type Config struct {
	Pipeline   string
	Test       bool
	Now        int64
	Replays    bool // the job reads dead letters in place of its sources
	Samples    bool // the job writes a sample of what each step makes of its records
	TTLToggled bool
	LetterTags map[string]string
	Taps       map[*plan.Node]string
}

// A Builder adds operators to the graph of one plan.
//
// One goroutine builds a graph. Operators may keep the builder and read it while they run. They must copy Step while
// they are built, because it changes with each node.
type Builder struct {
	Config
	Graph *stream.Graph
	Plan  *plan.Plan
	TTL   time.Duration
	Step  string              // the step of the node that is being lowered, as dead letters name it
	Rows  map[*plan.Node]Rows // the output of each node that has been lowered

	// Seeds has the function that adds a plan.Seed, for each node whose output is not directly that of its keyed
	// operator. See AddSeed.
	Seeds     map[*plan.Node]func(seed *plan.Node) Rows
	Lazy      map[*plan.Node]bool // see lazyNodes
	Unordered map[*plan.Node]bool // see UnorderedNodes

	Truncating map[*plan.Node]bool // the scans whose rows may be truncations, for plan.Normalize

	Purposes []Purpose  // one for each operator so far; see Claim
	Current  *plan.Node // the node that is being lowered

	Action       plan.Action // what happens to a rejected row
	Retry        plan.Retry
	SQL          bool      // the plan is an SQL job, not a flow
	Provenance   bool      // rows carry the position at which they were read
	Rejected     []Rows    // the dead letters of each operator
	LateReporter *Reporter // logs late rows, unless the action is DeadLetter
	dropped      *Reporter // logs rejected rows, if the action is Drop

	shifts      map[string]timeShift // by the name of a node
	trial       *trial               // nil if rejected rows cannot affect event time
	mayLackTime bool                 // some rows may have no event time
}

// NewBuilder returns a builder that has added no operator yet.
func NewBuilder(g *stream.Graph, p *plan.Plan, c Config) *Builder {
	b := &Builder{
		Config: c, Graph: g, Plan: p, TTL: p.TTL, Rows: map[*plan.Node]Rows{}, shifts: map[string]timeShift{},
		Seeds: map[*plan.Node]func(*plan.Node) Rows{}, Lazy: lazyNodes(p), Unordered: UnorderedNodes(p),
		Truncating: map[*plan.Node]bool{},
		Action:     p.Errors.Action, Retry: p.Errors.Retry, SQL: p.Errors.SQL, Provenance: c.Samples,
		mayLackTime: c.Replays,
		dropped:     NewReporter(c.Pipeline, droppedMessage), LateReporter: NewReporter(c.Pipeline, lateRowsMessage),
	}
	// A test gets all rejected rows as dead letters, and does not wait for retries.
	if c.Test {
		b.Action, b.Retry.Within = plan.DeadLetter, 0
	}
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Provenance:
			b.Provenance = true
		case plan.Lookup: // the idempotency key of a request is made from the position
			b.Provenance = b.Provenance || op.Request != nil && !op.Request.Safe()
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

// Infallible returns a builder of the same graph for operators that cannot fail on any row. They get no side output for
// dead letters. The builder records their trial steps separately; see AcceptsRow.
func (b *Builder) Infallible() *Builder {
	return &Builder{Graph: b.Graph, Action: plan.Fail, trial: &trial{firstUntried: -1}}
}

// A Purpose says which node an operator implements, or that it handles dead letters. It may be zero.
type Purpose struct {
	Node        *plan.Node
	DeadLetters bool
}

// Claim assigns a purpose to all operators that were added since the last call.
func (b *Builder) Claim(p Purpose) {
	for len(b.Purposes) < b.Graph.Len() {
		b.Purposes = append(b.Purposes, p)
	}
}
