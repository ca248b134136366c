package operator

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

var pairSchema = column.NewSchema(column.Col("k", column.Of(column.KindLong)),
	column.Col("v", column.Of(column.KindLong)))

func pairRow(k, v int64) Row {
	b := column.NewBatch(pairSchema)
	b.Len = 1
	b.Columns[0].AppendLong(k)
	b.Columns[1].AppendLong(v)
	return Row{Batch: b}
}

// The rows of two inputs fill several portions, and none is lost or overtakes one of its key and input.
func TestBulkSorterKeepsTheOrderOfAKey(t *testing.T) {
	const rows, keys = 3 * OutputRows, 7
	s := &bulkSorter[Row]{codecs: [2]BulkCodec[Row]{NewRowCodec(), NewRowCodec()}}
	s.Dir, s.RunBytes = t.TempDir(), 8<<10
	defer s.Close()
	rng := rand.New(rand.NewPCG(1, 1))
	var added, returned [2][keys]int64
	for range rows {
		input, key := rng.IntN(2), rng.Int64N(keys)
		if _, err := s.Add(input, []uint32{uint32(key)}, []Row{pairRow(key, added[input][key])}); err != nil {
			t.Fatal(err)
		}
		added[input][key]++
	}
	for returned != added {
		input, next, err := s.Next()
		if err != nil || len(next) == 0 {
			t.Fatalf("got %v of %v rows: %v", returned, added, err)
		}
		for _, r := range next {
			key := r.Value(0).Int
			if r.Value(1).Int != returned[input][key] || input == 0 && returned[1][key] < added[1][key] {
				t.Fatalf("row %v of input %d comes after %v", r, input, returned)
			}
			returned[input][key]++
		}
	}
}

func TestBulkOnlyWhereOrderIsInvisible(t *testing.T) {
	view := plan.Materialize{Table: "v"}
	calling := func(function string) plan.Op { return plan.Aggregate{Calls: []plan.Call{{Function: function}}} }
	for _, tt := range []struct {
		name    string
		paths   [][]plan.Op // from the join to each output
		appends bool
		ttl     time.Duration
		want    bool
	}{
		{name: "two views", paths: [][]plan.Op{{view}, {plan.Filter{}, calling("sum"), view}}, want: true},
		{name: "no output"},
		{name: "a sink before the view", paths: [][]plan.Op{{plan.Write{}}, {view}}},
		{name: "a sink after the view", paths: [][]plan.Op{{view}, {plan.Filter{}, plan.Write{}}}},
		{name: "the last value", paths: [][]plan.Op{{calling("last"), view}}},
		{name: "ties by arrival", paths: [][]plan.Op{{plan.TopN{Ties: plan.LastArrival}, view}}},
		{name: "a window", paths: [][]plan.Op{{plan.Aggregate{Window: &plan.Window{}}, view}}},
		{name: "a view that appends", paths: [][]plan.Op{{view}}, appends: true},
		{name: "state that expires", paths: [][]plan.Op{{view}}, ttl: time.Hour},
	} {
		join := &plan.Node{Op: plan.Join{}, Schema: pairSchema, Mode: plan.Retract}
		if tt.appends {
			join.Mode = plan.Append
		}
		p := &plan.Plan{TTL: tt.ttl, Nodes: []*plan.Node{join}}
		for _, path := range tt.paths {
			n := join
			for _, op := range path {
				n = &plan.Node{Op: op, Schema: n.Schema, Mode: n.Mode, Inputs: []*plan.Node{n}}
				p.Nodes = append(p.Nodes, n)
			}
		}
		if got := UnorderedNodes(p)[join]; got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
