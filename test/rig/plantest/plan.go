package plantest

import (
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	weirpack "github.com/weirstream/weir/taskmanager/pack"
)

// A Plan adds nodes, and fails its test if one is refused. It needs either Lower or Build.
type Plan struct {
	plan.Plan
	T *testing.T

	// Lower adds the operators of a node, unless that is an input, a filter, a projection or a seed.
	Lower func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error)
	// Build lowers the whole plan, and returns the rows of each node.
	Build func(g *stream.Graph, p *plan.Plan, inputs map[string]Rows) (map[*plan.Node]Rows, error)

	Batched bool // the input rows of one step share a batch
}

// build stands in for exec.Build, so that a test binary links only the operators that it tests.
func (p *Plan) build(g *stream.Graph, inputs map[string]Rows) (_ map[*plan.Node]Rows, err error) {
	if p.Build != nil {
		return p.Build(g, &p.Plan, inputs)
	}
	b := operator.NewBuilder(g, &p.Plan, operator.Config{})
	steps := calc.NewBuilder(b, false)
	for _, n := range p.Nodes {
		var in []Rows
		for _, from := range n.Inputs {
			if rows, ok := b.Rows[from]; ok {
				in = append(in, rows)
			}
		}
		if len(in) == 0 && len(n.Inputs) > 0 { // it is above a lookup table, and its join computes it
			continue
		}
		b.Current, b.Step = n, n.Step
		switch op := n.Op.(type) {
		case plan.LookupTable:
		case plan.Input:
			b.Rows[n] = inputs[n.Name]
		case plan.Filter:
			b.Rows[n], err = steps.AddFilter(n, op, in[0])
		case plan.Project:
			b.Rows[n], err = steps.AddProject(n, op, in[0])
		case plan.Seed:
			b.Rows[n] = b.AddSeed(n, in[0])
		default:
			b.Rows[n], err = p.Lower(b, n, in)
		}
		if err != nil {
			return nil, err
		}
		rowkey.DescribeNode(g, n)
	}
	if b.Rejected != nil {
		stream.Discard(stream.Map(operator.Union(b.Rejected), operator.Rejected, func(r Row) Row { return r }),
			"no more")
	}
	return b.Rows, nil
}

// Node adds a node.
func (p *Plan) Node(name string, op plan.Op, inputs ...*plan.Node) *plan.Node {
	p.T.Helper()
	n, err := p.Add(name, op, inputs...)
	if err != nil {
		p.T.Fatal(err)
	}
	return n
}

// Input adds a source of facts, whose name is the prefix of its columns.
func (p *Plan) Input(name string, retracts bool) *plan.Node {
	n := p.Node(name, plan.Input{Schema: Schema(name)})
	if retracts {
		n.Mode = plan.Retract
	}
	return n
}

// Expr parses an expression.
func (p *Plan) Expr(text string) *expr.Expr {
	p.T.Helper()
	e, err := expr.Parse(text)
	if err != nil {
		p.T.Fatal(err)
	}
	return e
}

// Start runs the plan. The rows of its last node, or of the input of a view, leave the operator "result".
func (p *Plan) Start(options ...streamtest.Option) *streamtest.Harness {
	last := p.Nodes[len(p.Nodes)-1]
	if _, isView := last.Op.(plan.Materialize); isView {
		last = last.Inputs[0]
	}
	h := streamtest.New(p.T, func(g *stream.Graph) error {
		inputs := map[string]Rows{}
		for _, n := range p.Nodes {
			if _, ok := n.Op.(plan.Input); ok {
				facts := stream.Read(g, n.Name, gen.Sequence(0, func(int64) Fact { return Fact{} }),
					stream.EventTime(func(f Fact) time.Time { return time.Unix(f.At, 0) }, 3*time.Second))
				inputs[n.Name] = stream.Map(facts, n.Name+" columns", func(f Fact) Row { return f.Row(n.Schema) })
				if p.Batched {
					inputs[n.Name] = inBatches(inputs[n.Name], n.Name)
				}
			}
		}
		rows, err := p.build(g, inputs)
		if err == nil {
			stream.Discard(stream.Map(rows[last], "result", func(r Row) stream.Change[string] {
				return stream.Change[string]{Kind: r.Change, Row: LineOf(r)}
			}), "end")
		}
		return err
	}, nil, options...)
	if _, err := weirpack.Describe(h.Job()); err != nil { // as a submission does
		p.T.Fatal(err)
	}
	return h
}

// Run feeds the inputs in turns, with a restore at another parallelism on the way, and returns what remains of the
// result, sorted.
func (p *Plan) Run(seed uint64, inputs map[string][]Fact) (remain []string, h *streamtest.Harness) {
	p.T.Helper()
	options := []streamtest.Option{streamtest.Parallelism(2)}
	if seed%3 == 0 {
		options = append(options, streamtest.EvictAlways())
	}
	if seed%5 < 2 {
		options = append(options, streamtest.Room(3))
	}
	h = p.Start(options...)
	const turns = 6
	for turn := range turns {
		for _, name := range slices.Sorted(maps.Keys(inputs)) {
			n := len(inputs[name])
			streamtest.PushAll(h, name, inputs[name][n*turn/turns:n*(turn+1)/turns])
		}
		if turn == turns/2 {
			h.Rescale(3)
		}
	}
	h.Drain()
	for _, c := range streamtest.Rows[stream.Change[string]](h, "result") {
		i, found := slices.BinarySearch(remain, c.Row)
		switch {
		case !c.Gone():
			remain = slices.Insert(remain, i, c.Row)
		case found && p.Nodes[len(p.Nodes)-1].Mode != plan.Append:
			remain = slices.Delete(remain, i, i+1)
		default:
			p.T.Fatalf("seed %d: %s cannot be retracted\n%s", seed, c.Row, p.Explain())
		}
	}
	return remain, h
}

// Check runs the plan and compares its result with want.
func (p *Plan) Check(seed uint64, inputs map[string][]Fact, want []string) *streamtest.Harness {
	p.T.Helper()
	got, h := p.Run(seed, inputs)
	if slices.Sort(want); !slices.Equal(got, want) {
		p.T.Fatalf("seed %d:\n got %q\nwant %q\n%s", seed, got, want, p.Explain())
	}
	return h
}

// TimedInput is input for facts that are only added, and whose column at is their event time.
func (p *Plan) TimedInput(name string) *plan.Node {
	return p.Node(name, plan.Input{Schema: Schema(name), Time: name + "at"})
}

func inBatches(rows Rows, name string) Rows {
	return stream.ProcessMany(rows, name+" batches", func(out stream.Emitter[Row], rows []Row) error {
		operator.EmitAll(out, rows, 0, record.Gather(rows))
		return nil
	})
}

// A Feeder gives a plan rows step by step, and checks the changes that each step makes.
type Feeder struct {
	*streamtest.Harness
	t    *testing.T
	seen int
}

// Feeder starts the plan, to be fed step by step.
func (p *Plan) Feeder(options ...streamtest.Option) *Feeder {
	return &Feeder{Harness: p.Start(options...), t: p.T}
}

// Step wants each change as its line, after + or -.
func (f *Feeder) Step(input string, rows []Fact, want ...string) {
	f.t.Helper()
	streamtest.PushAll(f.Harness, input, rows)
	var got []string
	for _, c := range streamtest.Rows[stream.Change[string]](f.Harness, "result")[f.seen:] {
		got = append(got, map[bool]string{false: "+", true: "-"}[c.Gone()]+c.Row)
	}
	if f.seen += len(got); !slices.Equal(got, want) {
		f.t.Fatalf("%v made %q, want %q", rows, got, want)
	}
}

// WantState fails the test unless an operator has so many rows of state.
func (f *Feeder) WantState(op string, rows int) {
	f.t.Helper()
	if got := f.State(op); got != rows {
		f.t.Fatalf("%s has %d rows of state, want %d", op, got, rows)
	}
}

// CheckSchemas fails unless the schema of each value's type has its checksum. Running jobs have stored these schemas,
// so a checksum may change only together with a migration.
func CheckSchemas(t *testing.T, values map[string]any) {
	t.Helper()
	for want, value := range values {
		c, err := codec.Of(reflect.TypeOf(value))
		if err != nil {
			t.Fatal(err)
		}
		if got := weirpack.Sum([]byte(c.Schema()))[:8]; got != want {
			t.Errorf("%T has the checksum %s, want %s: its schema is now %s", value, got, want, c.Schema())
		}
	}
}
