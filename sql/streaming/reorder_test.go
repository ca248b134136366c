package streaming_test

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
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

var schema = column.NewSchema(column.Col("id", column.Of(column.KindLong)), column.Col("x", column.Of(column.KindLong)),
	column.Col("y", column.Of(column.KindInteger)), column.Col("v", column.Of(column.KindLong)))

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// planOf plans a query over the tables a to e. The last only appends.
func planOf(t *testing.T, query string) *plan.Plan {
	tables := map[string]*plan.Node{}
	for _, name := range strings.Fields("a b c d e") {
		op := plan.Input{Schema: schema}
		if name != "e" {
			op.Mode = plan.Retract
		}
		n, err := new(plan.Plan).Add(name, op)
		check(t, err)
		tables[name] = n
	}
	p, err := streaming.Query(query, tables, dialect.Spark, optimize.Options{})
	check(t, err)
	return p
}

// reordered returns a plan with the orders for tables of some sizes, as they are stored, or nil if there are none. The
// column v of each table is between 1 and 1000.
func reordered(t *testing.T, p *plan.Plan, rows [5]int64) *plan.Plan {
	bounds := map[string]expr.Bounds{"v": {Lo: plan.Long(1).Val, Hi: plan.Long(1000).Val}}
	orders, err := optimize.OrderJoins(p, func(*plan.Node) bool { return true }, func(n *plan.Node) optimize.Statistics {
		return optimize.Statistics{Rows: rows[n.Name[0]-'a'], Bounds: bounds}
	})
	if check(t, err); orders == nil {
		return nil
	}
	for i := range orders {
		stored, err := orders[i].Plan.Encode()
		check(t, err)
		orders[i].Plan, err = plan.Decode(stored, dialect.Kernels())
		check(t, err)
	}
	p, err = optimize.Reorder(p, orders)
	check(t, err)
	return p
}

// shape writes the joins below a node, with a ' for a filter and a ? for a residual condition.
func shape(n *plan.Node) string {
	switch op := n.Op.(type) {
	case plan.Input:
		return n.Name
	case plan.Filter:
		return shape(n.Inputs[0]) + "'"
	case plan.Join:
		sides := []string{shape(n.Inputs[0]), op.Kind.String(), shape(n.Inputs[1])}
		if op.Kind == plan.InnerJoin {
			sides = slices.Sorted(slices.Values(slices.Delete(sides, 1, 2)))
		}
		if op.Residual != nil {
			sides = append(sides, "?")
		}
		return "(" + strings.Join(sides, " ") + ")"
	}
	return shape(n.Inputs[0])
}

func TestJoinOrders(t *testing.T) {
	const star = "a JOIN b ON a.x = b.id JOIN c ON a.y = c.id"
	sizes := [5]int64{10_000_000, 100_000, 100_000, 1000, 0}
	for _, c := range []struct{ name, from, want string }{
		{"without a gain the order stays", star, ""},
		{"the narrower range is first", star + " WHERE b.v < 900 AND c.v BETWEEN 500 AND 510", "((a c') b')"},
		{"also as it is written", star + " WHERE c.v < 900 AND b.v BETWEEN 500 AND 510", ""},
		{"any filter counts", star + " WHERE CAST(c.x AS STRING) LIKE '%7'", "((a c') b)"},
		{"dimensions are joined first", "a JOIN b ON a.x = b.id JOIN d ON b.x = d.id", "((b d) a)"},
		{"equality is transitive", "a JOIN b ON a.x = b.id JOIN c ON a.x = c.id", "((b c) a)"},
		{"a composite key is no filter", "a JOIN b ON a.x = b.x AND a.v = b.v JOIN c ON a.y = c.id WHERE c.v < 500", "((a c') b)"},
		{"a filter on a key is copied", "a JOIN b ON a.x = b.id WHERE b.id IN (1, 2)", "(a' b')"},
		{"also into NOT EXISTS", "b WHERE id < 5 AND NOT EXISTS (SELECT 1 FROM a WHERE a.x = b.id)", "(b' anti a')"},
		{"but not out of it", "a WHERE NOT EXISTS (SELECT 1 FROM b WHERE a.x = b.id AND b.id < 5)", ""},
		{"nor if it can fail", "a JOIN b ON a.x = b.id WHERE 10 / b.id > 1", ""},
		{"a semi join moves down", "a JOIN b ON a.x = b.id WHERE a.x IN (SELECT x FROM d)", "((b semi d) a)"},
		{"a comparison moves down", star + " WHERE c.v < 9 AND a.v > c.x", "((a c' ?) b)"},
		{"a division does not", star + " WHERE c.v < 9 AND a.v / c.x > 1", "((a c') b ?)"},
		{"an outer join stays", "a LEFT JOIN b ON a.x = b.id JOIN c ON a.y = c.id WHERE c.v < 9", ""},
		{"an empty table says nothing", "a JOIN b ON a.x = b.id JOIN e ON a.y = e.id", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, got := planOf(t, "SELECT 1 AS one FROM "+c.from), ""
			if now := reordered(t, p, sizes); now != nil {
				got = shape(now.Nodes[len(now.Nodes)-1])
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if p.TTL = time.Hour; reordered(t, p, sizes) != nil {
				t.Error("joins with a TTL are reordered")
			}
		})
	}
}

func TestLongChainsAreOrderedInParts(t *testing.T) {
	query := "SELECT t0.v FROM a t0"
	for i := range 20 {
		query += fmt.Sprintf(" JOIN b t%d ON t%[1]d.id = t%d.x", i+1, i)
	}
	p := reordered(t, planOf(t, query), [5]int64{10_000_000, 1000})
	if got := shape(p.Nodes[len(p.Nodes)-1]); strings.Count(got, "b") != 20 || strings.Contains(got, "(a b)") {
		t.Errorf("got %s", got)
	}
}

func randomJoins(r *rand.Rand) string {
	one := func(of ...string) string { return of[r.IntN(len(of))] }
	col := func(tables int) string { return fmt.Sprint("t", r.IntN(tables), ".", one("id", "x", "y", "v")) }
	table := func() string {
		return one("a", "b", "c", "d", "e", "(SELECT id, max(x) AS x, min(y) AS y, count(*) AS v FROM a GROUP BY id)",
			"(SELECT b.id, b.id AS x, c.y, c.v FROM b JOIN c ON b.x = c.id WHERE b.v IN (SELECT v FROM d))")
	}
	n, from, where := 2+r.IntN(3), table()+" t0", "TRUE"
	for i := 1; i < n; i++ {
		from += fmt.Sprintf(" %s JOIN %s t%d ON t%[3]d.%s = %s", one("", "", "", "", "LEFT"), table(), i, one("id", "y"), col(i))
	}
	for range r.IntN(4) {
		exists := fmt.Sprintf("%s EXISTS (SELECT 1 FROM %s s WHERE s.x = %s%s)", one("", "NOT"), table(), col(n),
			one("", " AND s.x > 0", " AND s.v < "+col(n), " AND s.v + "+col(n)+" > 2"))
		where += " AND " + one(exists, exists, col(n)+one(" < 2", " IN (0, 2)"), col(n)+one(" = ", " <= ", " + 1 > ")+col(n))
	}
	return fmt.Sprintf("SELECT %s AS p, %s AS q FROM %s WHERE %s", col(n), col(n), from, where)
}

// rowOf takes a decimal digit for each column, of which 9 is null. A negative number deletes the row.
func rowOf(digits int64) exec.Row {
	r := exec.Row{Batch: column.NewBatch(schema)}
	r.Batch.Len = 1
	if digits < 0 {
		r.Change, digits = stream.Delete, -digits
	}
	for _, v := range r.Batch.Columns {
		if digits%10 == 9 {
			v.AppendNull()
		} else {
			v.AppendScalar(plan.Long(digits % 10 % 3).Val)
		}
		digits /= 10
	}
	return r
}

// resultOf runs a plan over random inserts and deletes.
func resultOf(t *testing.T, p *plan.Plan, seed uint64) map[string]int {
	inputs := map[string]exec.Rows{}
	h := streamtest.New(t, func(g *stream.Graph) error {
		for _, n := range p.Nodes {
			if _, ok := n.Op.(plan.Input); ok {
				numbers := stream.Read(g, n.Name, gen.Sequence(0, func(i int64) int64 { return i }))
				inputs[n.Name] = stream.Map(numbers, n.Name+" columns", rowOf)
			}
		}
		rows, err := exec.Build(g, p, exec.Options{Inputs: inputs})
		if err == nil {
			stream.Discard(stream.Map(rows[p.Nodes[len(p.Nodes)-1]], "result", func(r exec.Row) stream.Change[string] {
				return stream.Change[string]{Kind: r.Change, Row: fmt.Sprint(r.Value(0), r.Value(1))}
			}), "end")
		}
		return err
	}, nil)
	r, inserted := rand.New(rand.NewPCG(seed, 1)), map[string][]int64{}
	for round := range 2 {
		for _, name := range slices.Sorted(maps.Keys(inputs)) {
			changes := []int64{1 + r.Int64N(9999), 1 + r.Int64N(9999), 1 + r.Int64N(9999), 1 + r.Int64N(9999)}
			if round > 0 && name != "e" {
				changes = append(changes, -inserted[name][0], -inserted[name][1])
			}
			inserted[name] = changes
			streamtest.PushAll(h, name, changes)
		}
	}
	h.Drain()
	counts := map[string]int{}
	for _, c := range streamtest.Rows[stream.Change[string]](h, "result") {
		counts[c.Row] += int(c.Sign())
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
	return counts
}

// Whatever the statistics say, a query has the same rows.
func TestReorderedJoinsKeepTheirRows(t *testing.T) {
	const seeds = 60
	compared := 0
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			var sizes [5]int64
			for i := range sizes {
				sizes[i] = 1000 << r.IntN(16)
			}
			query := randomJoins(r)
			written := planOf(t, query)
			p := reordered(t, written, sizes)
			if p == nil {
				return
			}
			got, want := resultOf(t, p, seed), resultOf(t, written, seed)
			if !maps.Equal(got, want) {
				t.Errorf("%s\n got %v\nwant %v\n%s", query, got, want, p.Explain())
			}
			compared += min(len(want), 1)
		})
	}
	if compared < seeds/6 {
		t.Errorf("only %d queries were reordered and had rows", compared)
	}
}
