package exec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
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
	if err := b.endpoints.openQueue(p.Errors); err != nil {
		return err
	}
	if err := b.aggregates.findGroupViews(b.calc); err != nil {
		return err
	}
	if b.replays {
		b.sources.startReplay()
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
	b.sources.writeSample(b.options.SampleTable, b.options.Secrets)
	b.claim(purpose{})
	b.sinks.writeDeadLetters()
	b.claim(purpose{deadLetters: true})
	return nil
}

// A builder lowers a plan. It only chooses the package that adds the operators of each node.
type builder struct {
	*opBuilder
	options    Options
	endpoints  *opener
	sources    *sourceBuilder
	sinks      *sinkBuilder
	calc       *calcBuilder
	aggregates *aggBuilder
	external   *extBuilder
}

func newBuilder(g *stream.Graph, p *plan.Plan, o Options) *builder {
	shared := newOpBuilder(g, p, opConfig{
		Pipeline: o.Pipeline, Test: o.Test, TTLToggled: o.TTLToggled, LetterTags: o.LetterTags, Taps: o.Taps,
		replays: o.Replay != nil, Samples: o.SampleTable != "" && !o.Test && o.Replay == nil,
	})
	b := &builder{opBuilder: shared, options: o, endpoints: newOpener(p, o.Connectors)}
	b.sources = &sourceBuilder{
		opBuilder: shared, endpoints: b.endpoints,
		Replay: o.Replay, Entries: o.Entries, Live: o.Live, MicroBatches: o.MicroBatches,
	}
	b.sources.startSample()
	b.sinks = &sinkBuilder{opBuilder: shared, endpoints: b.endpoints, Buffer: o.Buffer, JoinOrders: o.JoinOrders}
	b.calc, b.aggregates = newCalcBuilder(shared, o.MicroBatches), &aggBuilder{opBuilder: shared}
	b.external = &extBuilder{
		opBuilder: shared, Connectors: o.Connectors,
		Lake: o.Lake, User: o.User, Functions: o.Functions, Python: o.Python,
	}
	return b
}

// add lowers a node. In a replay it adds nothing for a node that no dead letter reaches.
func (b *builder) add(p *plan.Plan, n *plan.Node) error {
	b.step = n.Step
	in, err := b.inputs(n)
	if err != nil || len(in) == 0 && len(n.Inputs) > 0 {
		return err
	}
	if b.aggregates.bypassed[n] {
		b.rows[n] = in[0] // its view only needs to know that rows reach it
		return nil
	}
	if err := b.external.awaitPython(n, in); err != nil {
		return err
	}
	switch op := n.Op.(type) {
	case plan.Scan:
		return b.sources.scan(n, op)
	case plan.Filter, plan.Project:
		b.sources.addRowEntry(n)
	case plan.LookupTable: // its join reads it
		return nil
	case plan.Write:
		return b.sinks.insert(n, op, in[0])
	case plan.Materialize:
		return b.sinks.materialize(n, op, in[0])
	case plan.Mirror:
		return b.sinks.mirror(n, op)
	case plan.Route:
		return b.calc.route(n, op, in[0])
	case plan.Spread:
		return b.calc.spread(n, op, in[0])
	}
	_, constant := n.Op.(plan.Values)
	if constant && b.replays {
		return nil
	}
	rows, err := b.node(n, in)
	if err == nil {
		rows, err = whenDue(n, rows)
	}
	if err == nil && endsStep(p, n) {
		rows = b.sources.sampled(rows)
	}
	b.rows[n] = rows
	return err
}

// inputs returns the streams that reach a node, with the dead letters that are replayed into it.
func (b *builder) inputs(n *plan.Node) (in []Rows, err error) {
	if branch, ok := n.Op.(plan.Branch); ok {
		rows, reached := b.calc.outputs[n.Inputs[0]][branch.Output]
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
	if b.replays {
		return b.sources.withReplayed(n, in)
	}
	return in, nil
}

// endsStep reports whether the rows of a node are the result of a step.
func endsStep(p *plan.Plan, n *plan.Node) bool {
	return n.Step != "" && !slices.ContainsFunc(readersOf(p, n), func(next *plan.Node) bool { return next.Step == n.Step })
}

// node adds the operators of a node that makes one stream of its inputs.
func (b *builder) node(n *plan.Node, in []Rows) (Rows, error) {
	switch op := n.Op.(type) {
	case plan.Input:
		rows, ok := b.options.Inputs[n.Name]
		if !ok {
			return rows, errors.New("no stream was given for this input")
		}
		return rows, nil
	case plan.Values:
		return b.sources.constantRows(n, op)
	case plan.Periods:
		return addPeriods(b.opBuilder, n, in[0])
	case plan.During:
		return addDuring(b.opBuilder, n, op, in[0])
	case plan.Stamp:
		return addStamp(b.opBuilder, n, in[0]), nil
	case plan.Seed:
		return b.seed(n, in[0]), nil
	case plan.ViewSeed:
		return b.sources.viewSeed(n, op, in[0])
	case plan.Inherit:
		return inherit(n, in), nil
	case plan.Idle:
		return noRows(in[0], n.Name), nil
	case plan.Repeat:
		return repeat(n, op, in[0]), nil
	case plan.Explode:
		return b.calc.explode(n, op, in[0])
	case plan.Union, plan.Branch:
		return union(in), nil
	case plan.Filter:
		return b.calc.filter(n, op, in[0])
	case plan.Project:
		return b.calc.project(n, op, in[0])
	case plan.Unnest:
		return b.calc.unnest(n, op, in[0])
	case plan.Normalize:
		return addNormalize(b.opBuilder, n, op, in[0])
	case plan.Upserts:
		return b.sinks.upserts(n, op, in[0])
	case plan.Updates:
		return updates(n, in[0]), nil
	case plan.Expect:
		return b.calc.expect(n, op, in[0], b.endpoints.nets(n))
	case plan.Sample:
		return b.calc.sample(n, op, in[0])
	case plan.Provenance:
		return b.sources.addProvenance(n, in[0]), nil
	case plan.OnlyDeclared:
		return b.calc.onlyDeclared(n, op, in[0]), nil
	case plan.Lookup:
		return b.external.lookup(n, op, in[0])
	case plan.Script:
		return b.external.script(n, op, in[0]), nil
	case plan.Throttle:
		return b.external.throttle(n, op, in[0]), nil
	case plan.Aggregate:
		return b.aggregates.aggregate(n, op, in[0])
	case plan.Deduplicate:
		return addDeduplicate(b.opBuilder, n, op, in[0], b.endpoints.readsChangeLog())
	case plan.Join:
		return addRegularJoin(b.opBuilder, n, op, in)
	case plan.Windows:
		return addWindowColumns(b.opBuilder, n, op, in[0])
	case plan.WindowJoin:
		return addWindowJoin(b.opBuilder, n, op, in)
	case plan.IntervalJoin:
		return addIntervalJoin(b.opBuilder, n, op, in)
	case plan.TemporalJoin:
		return addTemporalJoin(b.opBuilder, n, op, in)
	case plan.LookupJoin:
		if table, ok := plan.AskedTable(n.Inputs[1]); ok {
			return b.external.lookupJoin(n, op.Join, table, in[0])
		}
		return addLookupJoin(b.opBuilder, n, op, in)
	case plan.Contenders:
		return addContenders(b.opBuilder, n, op, in[0])
	case plan.CurrentWatermark:
		return currentWatermark(n, op, in[0]), nil
	case plan.Watermark:
		return b.sources.watermark(n, op, in[0]), nil
	case plan.Sort:
		return addSort(b.opBuilder, n, op, in[0])
	case plan.Versions:
		return versions(n, in[0]), nil
	case plan.FirstRow:
		return addFirstRow(b.opBuilder, n, op, in[0])
	case plan.TopN:
		return addTopN(b.opBuilder, n, op, in[0])
	case plan.Over:
		return addOver(b.opBuilder, n, op, in[0])
	case plan.Match:
		return addMatch(b.opBuilder, n, op, in[0])
	default:
		return Rows{}, fmt.Errorf("the operator %T cannot run", op)
	}
}

func union(all []Rows) Rows { return stream.Union(all[0], all[1:]...) }
