package exec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of them.
type Rows = stream.Stream[Row]

// Options are what a plan needs from its surroundings.
type Options struct {
	Pipeline   string          // for the log
	Connectors *spec.Registry  // that the plan's sources and sinks name
	Inputs     map[string]Rows // by the name of a plan.Input node

	Lake   string // where the tables of lookups are
	User   string // of the machine, as whom scripts run
	Buffer int64  // bytes that may wait on the disk for each remote sink

	// Functions are the Python functions that the plan may call, and Python is the runtime that they are bound to.
	Functions udf.Bundle
	Python    *udf.Runtime

	// SampleTable is the table that gets what each step makes of a sample of the records, if there is one. Secrets are
	// the references to secrets whose values must not appear there.
	SampleTable string
	Secrets     []string

	// Replay, unless it is nil, has dead letters that are read in place of all sources.
	Replay []DeadLetter
	// Entries, unless it is nil, gets the nodes at which dead letters can re-enter the running job.
	Entries Entries
	// LetterTags has a suffix for the ids of the dead letters of some steps.
	LetterTags map[string]string
	// TTLToggled says that the state of keyed sources began with a TTL and the plan has none, or the reverse.
	TTLToggled bool
	// MicroBatches gives all sources the spi.MicroBatchHook, and the clock one value between two checkpoints.
	MicroBatches bool
	// JoinOrders has that member of the declarations of some views, by the names of their nodes.
	JoinOrders map[string]json.RawMessage

	// Test builds a job whose sources are fed by a test, and whose operator Rejected emits all dead letters.
	Test bool
	// Live names the sources of such a job that take records as their drivers make them, and not as JSON.
	Live map[string]bool
	// Taps names an operator for some nodes, which passes their rows on unchanged so that a test can look at them.
	Taps map[*plan.Node]string
}

// Build adds the operators of a plan to a graph, and returns the rows of each node that emits any.
func Build(g *stream.Graph, p *plan.Plan, o Options) (map[*plan.Node]Rows, error) {
	b := newBuilder(g, p, o)
	if err := b.build(p); err != nil {
		return nil, err
	}
	return b.rows, nil
}

func (b *builder) build(p *plan.Plan) error {
	if err := b.openQueue(p.Errors); err != nil {
		return err
	}
	if err := b.findGroupViews(); err != nil {
		return err
	}
	if b.Replay != nil {
		b.startReplay()
		b.claim(purpose{})
	}
	for _, n := range loweringOrder(p) {
		b.current = n
		if err := b.add(p, n); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		b.describeKeys(n)
		if name, ok := b.Taps[n]; ok {
			b.rows[n] = stream.Map(b.rows[n], name, func(r Row) Row { return r })
			stream.Discard(b.rows[n], name+" end") // nothing else may read them
		}
		b.claim(purpose{node: n})
	}
	b.writeSample()
	b.claim(purpose{})
	b.writeDeadLetters()
	b.claim(purpose{deadLetters: true})
	return nil
}

// A builder makes the graph of a plan.
type builder struct {
	Options
	g       *stream.Graph
	plan    *plan.Plan
	rows    map[*plan.Node]Rows
	outputs map[*plan.Node]map[string]Rows // of a Route or a Spread
	sources []spec.NamedInput
	made    []purpose  // of each operator so far
	current *plan.Node // that is being lowered
	step    string     // of the node that is being lowered
	ttl     time.Duration

	action   plan.Action
	retry    plan.Retry
	sql      bool           // as plan.Errors.SQL
	queue    *spec.Output   // the sink of dead letters, or nil
	standbys []*spec.Output // its failover sinks
	rejected []Rows         // the dead letters of each operator
	dropped  *reporter      // of rejected rows, if the action is Drop
	late     *reporter      // of late rows, unless the action is DeadLetter

	shifts       map[string]timeShift             // by the name of a node
	upserters    map[string]stream.Stream[upsert] // likewise
	totalColumns map[*plan.Node]totalColumns
	bulk         map[*plan.Node]bool // see bulkNodes
	lazy         map[*plan.Node]bool // see lazyNodes

	groupViews map[*plan.Node]*groupView // see findGroupViews
	bypassed   map[*plan.Node]bool

	// seeds adds a plan.Seed to each node whose rows are not those of its keyed operator.
	seeds map[*plan.Node]func(seed *plan.Node) Rows

	replayed map[string]stream.Stream[DeadLetter]  // by the step that they enter
	wanted   func(split string, offset int64) bool // of Read; nil in a job

	envelopes  bool     // rows have the key and the headers of their records
	provenance bool     // rows know where they were read
	sampler    *sampler // nil without a SampleTable
	samples    []Rows   // what each step made of the sample

	batchTimes *batchTimes

	trial    *trial // nil if rejected rows have no bearing on event time
	timeless bool   // some rows may have no event time
}

func newBuilder(g *stream.Graph, p *plan.Plan, o Options) *builder {
	b := &builder{
		Options: o, g: g, rows: map[*plan.Node]Rows{}, outputs: map[*plan.Node]map[string]Rows{},
		shifts: map[string]timeShift{}, totalColumns: totalColumnsOf(p), bulk: bulkNodes(p), lazy: lazyNodes(p),
		action: p.Errors.Action, retry: p.Errors.Retry, sql: p.Errors.SQL, timeless: o.Replay != nil,
		dropped: &reporter{pipeline: o.Pipeline, message: droppedMessage, clock: clock.Wall()},
		late:    &reporter{pipeline: o.Pipeline, message: lateRowsMessage, clock: clock.Wall()},
	}
	b.batchTimes = &batchTimes{byEpoch: map[uint64]int64{}}
	b.upserters = map[string]stream.Stream[upsert]{}
	b.plan, b.ttl, b.seeds = p, p.TTL, map[*plan.Node]func(*plan.Node) Rows{}
	if o.Test {
		b.action, b.retry.Within = plan.DeadLetter, 0
	}
	if o.SampleTable != "" && !o.Test && o.Replay == nil {
		b.provenance, b.sampler = true, &sampler{clock: clock.Wall()}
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
			b.envelopes = b.envelopes || op.Envelopes
		}
	}
	b.trial = newTrial(p, b.action)
	return b
}

// add lowers a node. In a replay it adds nothing for a node that no dead letter reaches.
func (b *builder) add(p *plan.Plan, n *plan.Node) error {
	b.step = n.Step
	in, err := b.inputs(n)
	if err != nil || len(in) == 0 && len(n.Inputs) > 0 {
		return err
	}
	if b.bypassed[n] {
		b.rows[n] = in[0] // its view only needs to know that rows reach it
		return nil
	}
	if err := b.awaitPython(p, n, in); err != nil {
		return err
	}
	switch op := n.Op.(type) {
	case plan.Scan:
		return b.scan(n, op)
	case plan.Filter, plan.Project:
		b.addEntry(b.rowReader(n.Inputs[0]), false)
	case plan.LookupTable: // its join reads it
		return nil
	case plan.Write:
		return b.insert(n, op, in[0])
	case plan.Materialize:
		return b.materialize(n, op, in[0])
	case plan.Mirror:
		return b.mirror(n, op)
	case plan.Route:
		return b.route(n, op, in[0])
	case plan.Spread:
		return b.spread(n, op, in[0])
	}
	_, constant := n.Op.(plan.Values)
	if constant && b.Replay != nil {
		return nil
	}
	rows, err := b.node(n, in)
	if err == nil {
		rows, err = whenDue(n, rows)
	}
	if err == nil && endsStep(p, n) {
		rows = b.sampled(rows)
	}
	b.rows[n] = rows
	return err
}

// inputs returns the streams that reach a node, with the dead letters that are replayed into it.
func (b *builder) inputs(n *plan.Node) (in []Rows, err error) {
	if branch, ok := n.Op.(plan.Branch); ok {
		rows, reached := b.outputs[n.Inputs[0]][branch.Output]
		if reached {
			in = append(in, rows)
		}
		return in, nil
	}
	for _, from := range n.Inputs {
		rows, reached := b.rows[from]
		if reached {
			in = append(in, rows)
		}
	}
	_, merges := n.Op.(plan.Union)
	if b.Replay == nil || merges || len(n.Inputs) == 0 {
		return in, nil
	}
	_, rejected := b.replayed[n.Step]
	if len(n.Inputs) > 1 && (rejected || in != nil) {
		return nil, errors.New("dead letters cannot be replayed through a join")
	}
	if letters, ok := b.replayed[n.Step]; ok && n.Inputs[0].Step != n.Step {
		in = []Rows{union(append(in, b.replayRows(letters, n.Inputs[0])))}
	}
	return in, nil
}

// endsStep reports whether the rows of a node are the result of a step.
func endsStep(p *plan.Plan, n *plan.Node) bool {
	return n.Step != "" && !slices.ContainsFunc(p.Nodes, func(next *plan.Node) bool { return next.Step == n.Step && slices.Contains(next.Inputs, n) })
}

// node adds the operators of a node that makes one stream of its inputs.
func (b *builder) node(n *plan.Node, in []Rows) (Rows, error) {
	switch op := n.Op.(type) {
	case plan.Input:
		rows, ok := b.Inputs[n.Name]
		if !ok {
			return rows, errors.New("no stream was given for this input")
		}
		return rows, nil
	case plan.Values:
		return b.constantRows(n, op)
	case plan.Periods:
		return b.periods(n, in[0])
	case plan.During:
		return b.during(n, op, in[0])
	case plan.Stamp:
		return b.stampArrivals(n, in[0]), nil
	case plan.Seed:
		return b.seed(n, in[0]), nil
	case plan.ViewSeed:
		return b.viewSeed(n, op, in[0])
	case plan.Inherit:
		return inherit(n, in), nil
	case plan.Idle:
		return idle(n, in[0]), nil
	case plan.Repeat:
		return repeat(n, op, in[0]), nil
	case plan.Explode:
		return b.explode(n, op, in[0])
	case plan.Union, plan.Branch:
		return union(in), nil
	case plan.Filter:
		return b.filter(n, op, in[0])
	case plan.Project:
		return b.project(n, op, in[0])
	case plan.Unnest:
		return b.unnest(n, op, in[0])
	case plan.Normalize:
		return b.normalize(n, op, in[0])
	case plan.Upserts:
		return b.upserts(n, op, in[0])
	case plan.Updates:
		return updates(n, in[0]), nil
	case plan.Expect:
		return b.expect(n, op, in[0])
	case plan.Sample:
		return b.sample(n, op, in[0])
	case plan.Provenance:
		return b.addProvenance(n, in[0]), nil
	case plan.OnlyDeclared:
		return b.onlyDeclared(n, op, in[0]), nil
	case plan.Lookup:
		if op.Query != nil {
			return b.rowQuery(n, op, in[0])
		}
		if op.Request != nil {
			return b.request(n, op, in[0])
		}
		return b.lookup(n, op, in[0]), nil
	case plan.Script:
		return b.script(n, op, in[0]), nil
	case plan.Throttle:
		return b.throttle(n, op, in[0]), nil
	case plan.Aggregate:
		return b.aggregate(n, op, in[0])
	case plan.Deduplicate:
		return b.deduplicate(n, op, in[0])
	case plan.Join:
		return b.join(n, op, in)
	case plan.Windows:
		return b.windowColumns(n, op, in[0])
	case plan.WindowJoin:
		return b.windowJoin(n, op, in)
	case plan.IntervalJoin:
		return b.intervalJoin(n, op, in)
	case plan.TemporalJoin:
		return b.temporalJoin(n, op, in)
	case plan.LookupJoin:
		return b.lookupJoin(n, op, in)
	case plan.Contenders:
		return b.contenders(n, op, in[0])
	case plan.CurrentWatermark:
		return currentWatermark(n, op, in[0]), nil
	case plan.Watermark:
		return b.watermark(n, op, in[0]), nil
	case plan.Sort:
		return b.sort(n, op, in[0])
	case plan.Versions:
		return versions(n, in[0]), nil
	case plan.FirstRow:
		return b.firstRow(n, op, in[0])
	case plan.TopN:
		return b.topN(n, op, in[0])
	case plan.Over:
		return b.over(n, op, in[0])
	case plan.Match:
		return b.match(n, op, in[0])
	default:
		return Rows{}, fmt.Errorf("the operator %T cannot run", op)
	}
}

func union(all []Rows) Rows { return stream.Union(all[0], all[1:]...) }
