package exec

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	weirpack "github.com/weirstream/weir/taskmanager/pack"
)

// A fact is a row of the tests' inputs. K and V are null if they are negative. At is the event time in seconds.
type fact struct {
	K, V, At int64
	Change   stream.ChangeKind
}

var longType = column.Of(column.KindLong)

// factSchema returns the columns k, v and at, with a prefix.
func factSchema(prefix string) *column.Schema {
	return column.NewSchema(column.Col(prefix+"k", longType), column.Col(prefix+"v", longType), column.Col(prefix+"at", column.Of(column.KindTimestamp)))
}

func (f fact) row(s *column.Schema) Row {
	b := column.NewBatch(s)
	b.Len = 1
	for i, x := range []int64{f.K, f.V, f.At * 1e6} {
		if x < 0 {
			b.Columns[i].AppendNull()
		} else {
			b.Columns[i].AppendLong(x)
		}
	}
	if len(b.Columns) > 3 { // a struct of v and k
		pair := b.Columns[3]
		pair.Children[0].AppendLong(f.V)
		pair.Children[1].AppendLong(f.K)
		pair.AppendElements()
	}
	return Row{Batch: b, Change: f.Change}
}

// line returns values as a result of the tests has them. Negative numbers are null, and times are seconds.
func line(values ...int64) string {
	var texts []string
	for _, v := range values {
		texts = append(texts, fmt.Sprint(max(v, -1)))
	}
	return strings.Join(texts, " ")
}

func lineOf(r Row) string {
	var values []int64
	for i := range r.Batch.Columns {
		switch s := r.Value(i); s.Kind {
		case column.NullScalar:
			values = append(values, -1)
		case column.TimeScalar:
			values = append(values, s.Int/1e6)
		default:
			values = append(values, s.Int)
		}
	}
	return line(values...)
}

// history returns random changes, and the rows that remain. Times rise, but for two seconds of disorder.
func history(rng *rand.Rand, n int, retracts bool) (changes, remain []fact) {
	for i := range n {
		if retracts && len(remain) > 0 && rng.IntN(3) == 0 {
			k := rng.IntN(len(remain))
			f := remain[k]
			f.Change = stream.Delete
			changes, remain = append(changes, f), slices.Delete(remain, k, k+1)
			continue
		}
		f := fact{K: rng.Int64N(4) - 1, V: rng.Int64N(6) - 1, At: 100 + int64(i/3) + rng.Int64N(3)}
		changes, remain = append(changes, f), append(remain, f)
	}
	return changes, remain
}

// overtake lets some retractions come before their insertions, as those from different splits may. It leaves null keys
// alone, whose rows pass an outer join in the order in which they come.
func overtake(rng *rand.Rand, changes []fact) {
	for i, f := range changes {
		if to := rng.IntN(i + 1); f.Change == stream.Delete && f.K >= 0 && rng.IntN(2) == 0 {
			copy(changes[to+1:i+1], changes[to:i])
			changes[to] = f
		}
	}
}

// A testPlan adds nodes, and fails its test if one is refused.
type testPlan struct {
	plan.Plan
	t    *testing.T
	lake string

	batched bool // the input rows of one step share a batch
}

func (p *testPlan) add(name string, op plan.Op, inputs ...*plan.Node) *plan.Node {
	p.t.Helper()
	n, err := p.Add(name, op, inputs...)
	if err != nil {
		p.t.Fatal(err)
	}
	return n
}

// input adds a source of facts, whose name is the prefix of its columns.
func (p *testPlan) input(name string, retracts bool) *plan.Node {
	n := p.add(name, plan.Input{Schema: factSchema(name)})
	if retracts {
		n.Mode = plan.Retract
	}
	return n
}

func (p *testPlan) expr(text string) *expr.Expr {
	p.t.Helper()
	e, err := expr.Parse(text)
	if err != nil {
		p.t.Fatal(err)
	}
	return e
}

// start runs the plan. The rows of its last node, or of the input of a view, leave the operator "result".
func (p *testPlan) start(options ...streamtest.Option) *streamtest.Harness {
	last := p.Nodes[len(p.Nodes)-1]
	if _, isView := last.Op.(plan.Materialize); isView {
		last = last.Inputs[0]
	}
	h := streamtest.New(p.t, func(g *stream.Graph) error {
		inputs := map[string]Rows{}
		for _, n := range p.Nodes {
			if _, ok := n.Op.(plan.Input); ok {
				facts := stream.Read(g, n.Name, gen.Sequence(0, func(int64) fact { return fact{} }), stream.EventTime(func(f fact) time.Time { return time.Unix(f.At, 0) }, 3*time.Second))
				inputs[n.Name] = stream.Map(facts, n.Name+" columns", func(f fact) Row { return f.row(n.Schema) })
				if p.batched {
					inputs[n.Name] = inBatches(inputs[n.Name], n.Name)
				}
			}
		}
		rows, err := Build(g, &p.Plan, Options{Inputs: inputs, Lake: p.lake})
		if err == nil {
			stream.Discard(stream.Map(rows[last], "result", func(r Row) stream.Change[string] {
				return stream.Change[string]{Kind: r.Change, Row: lineOf(r)}
			}), "end")
		}
		return err
	}, nil, options...)
	if _, err := weirpack.Describe(h.Job()); err != nil { // as a submission does
		p.t.Fatal(err)
	}
	return h
}

// run feeds the inputs in turns, with a restore at another parallelism on the way, and returns what remains of the
// result, sorted.
func (p *testPlan) run(seed uint64, inputs map[string][]fact) (remain []string, h *streamtest.Harness) {
	p.t.Helper()
	options := []streamtest.Option{streamtest.Parallelism(2)}
	if seed%3 == 0 {
		options = append(options, streamtest.EvictAlways())
	}
	if seed%5 < 2 {
		options = append(options, streamtest.Room(3))
	}
	h = p.start(options...)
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
			p.t.Fatalf("seed %d: %s cannot be retracted\n%s", seed, c.Row, p.Explain())
		}
	}
	return remain, h
}

// check runs the plan and compares its result with want.
func (p *testPlan) check(seed uint64, inputs map[string][]fact, want []string) *streamtest.Harness {
	p.t.Helper()
	got, h := p.run(seed, inputs)
	if slices.Sort(want); !slices.Equal(got, want) {
		p.t.Fatalf("seed %d:\n got %q\nwant %q\n%s", seed, got, want, p.Explain())
	}
	return h
}
