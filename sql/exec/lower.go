package exec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/sql/exec/clockfilter"
	"github.com/weirstream/weir/sql/exec/endpoint"
	"github.com/weirstream/weir/sql/exec/external"
	"github.com/weirstream/weir/sql/exec/join"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/order"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/exec/sink"
	"github.com/weirstream/weir/sql/exec/source"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
)

// This file translates ("lowers") a logical plan into the operators of a stream.Graph, as Flink's translateToPlan does
// for exec nodes. It visits each node after its inputs and calls the subpackage that implements that kind of node:
//
//	SELECT k, count(*) FROM t WHERE v > 0 GROUP BY k
//	Scan -> source,  Filter -> calc,  Aggregate -> aggregate,  Write -> sink
//
// A given plan must yield the same operators in the same order every time, also in later releases. A task manager
// lowers the plan of a running job again, and has to arrive at the graph that the job manager has stored.
//
// A "step" is a source, a transformation or a sink as the user wrote it, and may consist of several nodes. A "replay"
// is a job that reads dead letters instead of its sources. It gets only the nodes that those records can reach.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// Options are the settings and resources that lowering needs besides the plan.
type Options struct {
	Pipeline   string          // the name of the job in log messages
	Connectors *spec.Registry  // resolves the names of the plan's sources and sinks
	Inputs     map[string]Rows // the stream of each plan.Input node, by the node's name

	Lake   string // the root of the lake that has the lookup tables
	User   string // the operating system user as whom scripts run
	Buffer int64  // the size in bytes of the disk buffer of each remote sink

	// Functions are the Python functions that the plan may call, and Python is the runtime that they are bound to.
	Functions udf.Bundle
	Python    *udf.Runtime

	// SampleTable, if set, is the table that receives each step's output for a sample of the records. Secrets are
	// the references to secrets whose values are redacted there.
	SampleTable string
	Secrets     []string

	// Replay, unless it is nil, has dead letters that are read in place of all sources.
	Replay []operator.DeadLetter
	// Entries, unless it is nil, gets the nodes at which dead letters can re-enter the running job.
	Entries source.Entries
	// LetterTags has a suffix for the ids of the dead letters of some steps.
	LetterTags map[string]string
	// TTLToggled means that the state of keyed sources was created with a TTL and the plan has none, or the reverse.
	TTLToggled bool
	// MicroBatches emulates Spark: all sources get the spi.MicroBatchHook, and the clock is fixed between checkpoints.
	MicroBatches bool
	// JoinOrders has the value of views.Declaration.JoinOrders for some views, by the names of their nodes.
	JoinOrders map[string]json.RawMessage
	// LookupLogs has the log of each lookup join that keeps one, by the name of its node.
	LookupLogs map[string]plan.LookupLog

	// Test builds a job whose sources are fed by a test, and whose operator Rejected emits all dead letters.
	Test bool
	// Now, unless it is 0, is the current time of a test, in microseconds. Build then changes the plan's expressions.
	Now int64
	// Live names the sources of a test job that take records in their driver's own format instead of JSON.
	Live map[string]bool
	// Taps names an operator for some nodes, which passes their rows on unchanged so that a test can look at them.
	Taps map[*plan.Node]string
}

// Build adds the operators of a plan to a graph, and returns the rows of each node that emits any.
func Build(g *stream.Graph, p *plan.Plan, o Options) (map[*plan.Node]Rows, error) {
	if o.Now != 0 {
		fixClock(p, o.Now)
	}
	b := newBuilder(g, p, o)
	if err := b.build(p); err != nil {
		return nil, err
	}
	return b.Rows, nil
}

// fixClock puts a constant in place of each call that reads the current time.
func fixClock(p *plan.Plan, micros int64) {
	for _, n := range p.Nodes {
		for _, e := range plan.Exprs(n.Op) {
			*e = *timefilter.FixClock(e, micros)
		}
	}
}

// build adds all operators. Each call of Claim records what the operators added since the previous call belong to,
// which StepsOf reports.
func (b *builder) build(p *plan.Plan) error {
	if err := b.endpoints.OpenQueue(p.Errors); err != nil {
		return err
	}
	if err := b.aggregates.FindGroupViews(b.calc); err != nil {
		return err
	}
	if b.Replays {
		b.sources.StartReplay()
		b.Claim(operator.Purpose{})
	}
	// Each node comes after its inputs, so their streams are in b.Rows by then.
	for _, n := range sink.LoweringOrder(p) {
		b.Current = n
		if err := b.lowerNode(p, n); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		rowkey.DescribeNode(b.Graph, n)
		if name, ok := b.Taps[n]; ok {
			b.Rows[n] = stream.Map(b.Rows[n], name, func(r Row) Row { return r })
			stream.Discard(b.Rows[n], name+" end") // the tap may have no other consumer
		}
		b.Claim(operator.Purpose{Node: n})
	}
	b.sources.WriteSample(b.options.SampleTable, b.options.Secrets)
	b.Claim(operator.Purpose{})
	// The queue comes last, because it reads the rejected rows of all other operators.
	b.sinks.AddDeadLetterQueue()
	b.Claim(operator.Purpose{DeadLetters: true})
	return nil
}

// A builder lowers a plan. It only chooses the package that adds the operators of each node.
type builder struct {
	*operator.Builder
	options    Options
	endpoints  *endpoint.Opener
	sources    *source.Builder
	sinks      *sink.Builder
	calc       *calc.Builder
	aggregates *aggregate.Builder
	external   *external.Builder
}

func newBuilder(g *stream.Graph, p *plan.Plan, o Options) *builder {
	shared := operator.NewBuilder(g, p, operator.Config{
		Pipeline: o.Pipeline, Test: o.Test, Now: o.Now, TTLToggled: o.TTLToggled, LetterTags: o.LetterTags, Taps: o.Taps,
		Replays: o.Replay != nil, Samples: o.SampleTable != "" && !o.Test && o.Replay == nil,
	})
	b := &builder{Builder: shared, options: o, endpoints: endpoint.NewOpener(p, o.Connectors)}
	b.sources = &source.Builder{
		Builder: shared, Endpoints: b.endpoints,
		Replay: o.Replay, Entries: o.Entries, Live: o.Live, MicroBatches: o.MicroBatches,
	}
	b.sources.Logged = map[*plan.Node]bool{}
	for _, n := range p.Nodes {
		if _, logs := o.LookupLogs[n.Name]; logs {
			b.sources.Logged[plan.LookedUpTopic(n)] = true
		}
	}
	b.sources.StartSample()
	b.sinks = &sink.Builder{Builder: shared, Endpoints: b.endpoints, Buffer: o.Buffer, JoinOrders: o.JoinOrders}
	b.calc, b.aggregates = calc.NewBuilder(shared, o.MicroBatches), &aggregate.Builder{Builder: shared}
	b.external = &external.Builder{
		Builder: shared, Connectors: o.Connectors,
		Lake: o.Lake, User: o.User, Functions: o.Functions, Python: o.Python, LookupLogs: o.LookupLogs,
	}
	return b
}

// lowerNode adds the operators of a node and records its output in b.Rows. In a replay it adds nothing for a node that
// no dead letter reaches.
func (b *builder) lowerNode(p *plan.Plan, n *plan.Node) error {
	b.Step = n.Step
	in, err := b.inputStreams(n)
	if err != nil || len(in) == 0 && len(n.Inputs) > 0 {
		return err
	}
	if b.aggregates.Bypassed[n] {
		// An aggregate upstream writes the view directly, so this node computes nothing.
		b.Rows[n] = in[0]
		return nil
	}
	if err := b.external.AwaitPython(n, in); err != nil {
		return err
	}
	// Most of these nodes have no output or several, or record their output themselves.
	switch op := n.Op.(type) {
	case plan.Scan:
		return b.sources.AddScan(n, op)
	case plan.Filter, plan.Project:
		b.sources.AddRowEntry(n)
	case plan.LookupTable: // it is no stream: the lookup join reads the table itself
		return nil
	case plan.Write:
		return b.sinks.AddWrite(n, op, in[0])
	case plan.Materialize:
		return b.sinks.AddView(n, op, in[0])
	case plan.Mirror:
		return b.sinks.AddMirror(n, op)
	case plan.Route:
		return b.calc.AddRoute(n, op, in[0])
	case plan.Spread:
		return b.calc.AddSpread(n, op, in[0])
	}
	// A replay must not emit the constant rows a second time.
	_, constant := n.Op.(plan.Values)
	if constant && b.Replays {
		return nil
	}
	rows, err := b.lowerToStream(n, in)
	if err == nil {
		rows, err = window.HoldUntilDue(n, rows)
	}
	if err == nil && endsStep(p, n) {
		rows = b.sources.SampleStep(rows)
	}
	b.Rows[n] = rows
	return err
}

// inputStreams returns the streams that reach a node, including the dead letters that are replayed into it.
func (b *builder) inputStreams(n *plan.Node) (in []Rows, err error) {
	if branch, ok := n.Op.(plan.Branch); ok {
		rows, reached := b.calc.Outputs[n.Inputs[0]][branch.Output]
		if reached {
			in = append(in, rows)
		}
		return in, nil
	}
	for _, from := range n.Inputs {
		rows, reached := b.Rows[from]
		if reached {
			in = append(in, rows)
		}
	}
	if b.Replays {
		return b.sources.WithReplayed(n, in)
	}
	return in, nil
}

// endsStep reports whether the rows of a node are the result of a step.
func endsStep(p *plan.Plan, n *plan.Node) bool {
	continues := func(next *plan.Node) bool { return next.Step == n.Step }
	return n.Step != "" && !slices.ContainsFunc(operator.ReadersOf(p, n), continues)
}

// lowerToStream adds the operators of a node that has exactly one output stream, and returns that stream.
func (b *builder) lowerToStream(n *plan.Node, in []Rows) (Rows, error) {
	switch op := n.Op.(type) {
	case plan.Input:
		rows, ok := b.options.Inputs[n.Name]
		if !ok {
			return rows, errors.New("no stream was given for this input")
		}
		return rows, nil
	case plan.Values:
		return b.sources.AddValues(n, op)
	case plan.Periods:
		return clockfilter.AddPeriods(b.Builder, n, in[0])
	case plan.During:
		return clockfilter.AddDuring(b.Builder, n, op, in[0])
	case plan.Stamp:
		return clockfilter.AddStamp(b.Builder, n, in[0]), nil
	case plan.Seed:
		return b.AddSeed(n, in[0]), nil
	case plan.ViewSeed:
		return b.sources.AddViewSeed(n, op, in[0])
	case plan.Inherit:
		return lowerInherit(n, in), nil
	case plan.Idle:
		return operator.DropAll(in[0], n.Name), nil
	case plan.Repeat:
		return calc.AddRepeat(n, op, in[0]), nil
	case plan.Explode:
		return b.calc.AddExplode(n, op, in[0])
	case plan.Union, plan.Branch:
		return operator.Union(in), nil
	case plan.Filter:
		return b.calc.AddFilter(n, op, in[0])
	case plan.Project:
		return b.calc.AddProject(n, op, in[0])
	case plan.Unnest:
		return b.calc.AddUnnest(n, op, in[0])
	case plan.Normalize:
		return changelog.AddNormalize(b.Builder, n, op, in[0])
	case plan.Upserts:
		return b.sinks.AddUpserts(n, op, in[0])
	case plan.Updates:
		return changelog.AddUpdates(n, in[0]), nil
	case plan.Expect:
		return b.calc.AddExpect(n, op, in[0], b.endpoints.NeedsNetChanges(n))
	case plan.Sample:
		return b.calc.AddSample(n, op, in[0])
	case plan.Provenance:
		return b.sources.AddProvenance(n, in[0]), nil
	case plan.OnlyDeclared:
		return b.calc.AddOnlyDeclared(n, op, in[0]), nil
	case plan.Lookup:
		return b.external.AddLookup(n, op, in[0])
	case plan.Script:
		return b.external.AddScript(n, op, in[0]), nil
	case plan.Throttle:
		return b.external.AddThrottle(n, op, in[0]), nil
	case plan.Aggregate:
		return b.aggregates.Add(n, op, in[0])
	case plan.Deduplicate:
		return changelog.AddDeduplicate(b.Builder, n, op, in[0], b.endpoints.ReadsChangeLog())
	case plan.Join:
		return join.AddRegular(b.Builder, n, op, in)
	case plan.Windows:
		return window.AddColumns(b.Builder, n, op, in[0])
	case plan.WindowJoin:
		return join.AddWindow(b.Builder, n, op, in)
	case plan.IntervalJoin:
		return join.AddInterval(b.Builder, n, op, in)
	case plan.TemporalJoin:
		return join.AddTemporal(b.Builder, n, op, in)
	case plan.LookupJoin:
		if table, ok := plan.AskedTable(n.Inputs[1]); ok {
			return b.external.AddLookupJoin(n, op.Join, table, in[0])
		}
		return join.AddLookup(b.Builder, n, op, in)
	case plan.Contenders:
		return order.AddContenders(b.Builder, n, op, in[0])
	case plan.CurrentWatermark:
		return source.AddCurrentWatermark(n, op, in[0]), nil
	case plan.Watermark:
		return b.sources.AddWatermark(n, op, in[0]), nil
	case plan.Sort:
		return order.AddSort(b.Builder, n, op, in[0])
	case plan.Versions:
		return join.AddVersions(n, in[0]), nil
	case plan.FirstRow:
		return order.AddFirstRow(b.Builder, n, op, in[0])
	case plan.TopN:
		return order.AddTopN(b.Builder, n, op, in[0])
	case plan.Over:
		return order.AddOver(b.Builder, n, op, in[0])
	case plan.Match:
		return order.AddMatch(b.Builder, n, op, in[0])
	default:
		return Rows{}, fmt.Errorf("the operator %T cannot run", op)
	}
}

// Balanceable returns the names of the nodes of a plan that gain from plan.Plan.Balanced. Aggregates are among them
// only if twoStages is set.
func Balanceable(p *plan.Plan, twoStages bool) map[string]bool {
	names, unordered := map[string]bool{}, operator.UnorderedNodes(p)
	for _, n := range p.Nodes {
		names[n.Name] = twoStages && aggregate.HasTwoStages(n) && (p.TTL == 0 || operator.Windowed(n)) ||
			source.CanShareCommits(n) && unordered[n]
	}
	return names
}

// Read adds only the operators of a scan to a graph. It returns the rows, which carry their provenance, and the bad
// records as rows of DeadLetterSchema. wanted selects the records that the caller uses. Other records, such as a
// truncation, do not affect the selected ones.
func Read(
	g *stream.Graph, scan *plan.Node, o Options, wanted func(split string, offset int64) bool,
) (rows Rows, bad []Rows, err error) {
	p := &plan.Plan{Nodes: []*plan.Node{scan}, Errors: plan.Errors{Action: plan.DeadLetter}}
	b := newBuilder(g, p, o)
	b.sources.Wanted = wanted
	err = b.lowerNode(p, scan)
	return b.Rows[scan], b.Rejected, err
}
