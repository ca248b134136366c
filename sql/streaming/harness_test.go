package streaming

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A testTable is an input of a test.
type testTable struct {
	columns string // as in CREATE TABLE
	key     []string
	mode    plan.Mode
	time    string // the column with the event time
	lag     time.Duration
	rows    []string // values between commas; "null" is null, and a leading "-|" deletes the row
}

func (tt testTable) node(t testing.TB, name string) *plan.Node {
	defs, err := syntax.ParseColumns(tt.columns, syntax.Spark)
	if err != nil {
		t.Fatal(err)
	}
	schema := new(column.Schema)
	for _, d := range defs {
		typ, err := expr.TypeOf(d.Type)
		if err != nil {
			t.Fatal(err)
		}
		schema.Fields = append(schema.Fields, column.Col(d.Name.Name, typ))
	}
	n, err := new(plan.Plan).Add(name, plan.Input{Schema: schema, Key: tt.key, Mode: tt.mode, Time: tt.time})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func parseRow(schema *column.Schema, line string) exec.Row {
	r := exec.Row{Batch: column.NewBatch(schema)}
	r.Batch.Len = 1
	line, gone := strings.CutPrefix(line, "-|")
	if gone {
		r.Change = stream.Delete
	}
	for i, value := range strings.Split(line, ",") {
		v := r.Batch.Columns[i]
		if value == "null" {
			v.AppendNull()
			continue
		}
		appendValue(v, value)
	}
	return r
}

// appendValue appends the value of a text. The elements of an array are between spaces.
func appendValue(v *column.Vector, value string) {
	if v.Type.Kind == column.KindList {
		for element := range strings.FieldsSeq(value) {
			appendValue(v.Children[0], element)
		}
		v.AppendElements()
		return
	}
	if x, ok := column.TextOf(value).Cast(v.Type); !ok || !v.AppendScalar(x) {
		panic(fmt.Sprintf("%q is no %s", value, v.Type))
	}
}

func formatRow(r exec.Row) string {
	values := make([]string, len(r.Batch.Columns))
	for i := range values {
		if values[i] = "null"; r.Value(i).Kind != column.NullScalar {
			values[i] = r.Value(i).Text()
		}
	}
	return strings.Join(values, ",")
}

// A testQuery is a query that runs in a harness.
type testQuery struct {
	*streamtest.Harness
	t      testing.TB
	plan   *plan.Plan
	tables map[string]testTable
}

func planQuery(t testing.TB, text string, tables map[string]testTable) (*plan.Plan, error) {
	nodes := map[string]*plan.Node{}
	for name, tt := range tables {
		nodes[name] = tt.node(t, name)
	}
	return Query(text, nodes, dialect.Spark, optimize.Options{})
}

// startQuery starts a query. Its changes leave the operator "result".
func startQuery(t testing.TB, text string, tables map[string]testTable, options ...streamtest.Option) *testQuery {
	t.Helper()
	plan, err := planQuery(t, text, tables)
	if err != nil {
		t.Fatalf("%s\n%v", text, err)
	}
	return startPlan(t, plan, tables, options...)
}

func startPlan(t testing.TB, p *plan.Plan, tables map[string]testTable, options ...streamtest.Option) *testQuery {
	t.Helper()
	stored, err := p.Encode() // a job runs its stored plan
	if err == nil {
		p, err = plan.Decode(stored, dialect.Kernels())
	}
	if err != nil {
		t.Fatal(err)
	}
	q := &testQuery{t: t, plan: p, tables: map[string]testTable{}}
	q.Harness = streamtest.New(t, func(g *stream.Graph) error {
		inputs := map[string]exec.Rows{}
		for _, n := range p.Nodes {
			op, ok := n.Op.(plan.Input)
			if !ok {
				continue
			}
			q.tables[n.Name] = tables[n.Name]
			var rules []stream.TimeRule[string]
			if op.Time != "" {
				rules = append(rules, stream.EventTime(func(line string) time.Time {
					return time.UnixMicro(parseRow(n.Schema, line).Value(n.Schema.Index(op.Time)).Int)
				}, tables[n.Name].lag))
			}
			lines := stream.Read(g, n.Name, gen.Sequence(0, func(int64) string { return "" }), rules...)
			inputs[n.Name] = stream.Map(lines, n.Name+" columns", func(line string) exec.Row { return parseRow(n.Schema, line) })
		}
		rows, err := exec.Build(g, p, exec.Options{Inputs: inputs})
		if err == nil {
			stream.Discard(stream.Map(rows[p.Nodes[len(p.Nodes)-1]], "result", func(r exec.Row) stream.Change[string] {
				return stream.Change[string]{Kind: r.Change, Row: formatRow(r)}
			}), "end")
		}
		return err
	}, nil, options...)
	if _, err := pack.Describe(q.Job()); err != nil { // as a submission does
		t.Fatal(err)
	}
	return q
}

// push feeds rows to a table, unless the query does not read it.
func (q *testQuery) push(table string, rows ...string) {
	if _, ok := q.tables[table]; ok {
		streamtest.PushAll(q.Harness, table, rows)
	}
}

// rows returns what remains of the changes so far, sorted.
func (q *testQuery) rows() []string {
	q.t.Helper()
	counts := map[string]int{}
	for _, c := range streamtest.Rows[stream.Change[string]](q.Harness, "result") {
		if counts[c.Row] += int(c.Sign()); c.Gone() && q.plan.Nodes[len(q.plan.Nodes)-1].Mode == plan.Append {
			q.t.Fatalf("%s is retracted from a result that only grows\n%s", c.Row, q.plan.Explain())
		}
	}
	var all []string
	for _, row := range slices.Sorted(maps.Keys(counts)) {
		if counts[row] < 0 {
			q.t.Fatalf("%s is retracted more often than it was added\n%s", row, q.plan.Explain())
		}
		all = append(all, slices.Repeat([]string{row}, counts[row])...)
	}
	return all
}

// runQuery feeds the rows of the tables to a query, ends the input, and returns the result, sorted.
func runQuery(t testing.TB, text string, tables map[string]testTable) []string {
	t.Helper()
	q := startQuery(t, text, tables, streamtest.Parallelism(2))
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		q.push(name, tables[name].rows...)
	}
	q.Drain()
	return q.rows()
}
