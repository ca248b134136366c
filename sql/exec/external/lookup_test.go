package external

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

func newPlan(t *testing.T, lake string) *plantest.Plan {
	return &plantest.Plan{T: t, Lower: func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		table, _ := plan.AskedTable(n.Inputs[1])
		return (&Builder{Builder: b, Lake: lake}).AddLookupJoin(n, n.Op.(plan.LookupJoin).Join, table, in[0])
	}}
}

// factTable creates the table dim in a new lake, with the columns bk, bv and bat.
func factTable(t *testing.T, facts ...fact) (lake string, table *deltalake.Table) {
	lake, rows := t.TempDir(), column.NewBatch(plantest.Schema("b"))
	for _, f := range facts {
		rows.Gather(f.Row(rows.Schema).Batch, []int32{0})
	}
	o := deltalake.CreateOptions{Schema: rows.Schema, Properties: map[string]string{"delta.enableDeletionVectors": "true"}}
	store := deltalake.NewFolderStore(filepath.Join(lake, "dim"))
	table, err := deltalake.CreateFrom(t.Context(), store, o, deltalake.Batches(rows), deltalake.WriteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return lake, table
}

// The table has duplicate and null keys, a deletion vector, and a filter above it.
func TestLookupJoinsAgainstNestedLoops(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		rng := rand.New(rand.NewPCG(seed, 7))
		left, _ := plantest.History(rng, 20, false)
		right, _ := plantest.History(rng, 20, false)
		lake, table := factTable(t, right...)
		p := newPlan(t, lake)
		op := plan.Join{Kind: plan.InnerJoin, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
		if _, err := table.Delete(t.Context(), p.Expr("bv = 2")); err != nil {
			t.Fatal(err)
		}
		if rng.IntN(2) == 0 {
			op.Kind = plan.LeftJoin
		}
		if rng.IntN(2) == 0 {
			op.Residual = p.Expr("av < bv")
		}
		dim := p.Node("dim", plan.LookupTable{Table: "dim", Columns: plantest.Schema("b")})
		dim = p.Node("some", plan.Filter{Condition: p.Expr("bv > 0")}, dim)
		p.Node("joined", plan.LookupJoin{Join: op}, p.Input("a", false), dim)
		p.Check(seed, map[string][]fact{"a": left}, plantest.NestedLoops(op.Kind, left, right, func(l, r fact) bool {
			return r.V > 0 && r.V != 2 && (op.Residual == nil || l.V >= 0 && l.V < r.V)
		}))
	}
}

// An enrich step follows its table, and keeps the old rows while the table has a key twice.
func TestEnrichFollowsTable(t *testing.T) {
	lake, table := factTable(t, fact{K: 1, V: 10})
	b := &Builder{Lake: lake}
	op := plan.Lookup{Table: "dim", Key: "BK", Add: []column.Field{column.Col("bv", plantest.Long)}, Keep: -1}
	find := b.newFinder("step", op)
	if row, err := find(t.Context(), "11"); row != nil || err != nil {
		t.Fatalf("got %v, %v", row, err)
	}
	for _, f := range []fact{{K: 11, V: 20}, {K: 11, V: 30}} {
		rows := deltalake.Batches(f.Row(plantest.Schema("b")).Batch)
		if _, err := table.Append(t.Context(), rows, deltalake.WriteOptions{}); err != nil {
			t.Fatal(err)
		}
		if row, err := find(t.Context(), "11"); err != nil || row == nil || plantest.LineOf(*row) != "20" {
			t.Fatalf("after %v: got %v, %v", f, row, err)
		}
	}
	_, err := b.newFinder("step", op)(t.Context(), "1")
	if err == nil || !strings.Contains(err.Error(), `two rows have the BK "11"`) {
		t.Errorf("the first load: %v", err)
	}
}

// A lookup file counts against the limit, and once only however often it is loaded.
func TestLookupFileIsCounted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dim.csv")
	if err := os.WriteFile(file, []byte("k,v\na,"+strings.Repeat("x", 100<<10)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	op := plan.Lookup{File: file, Key: "k", Add: []column.Field{column.Col("v", column.Of(column.KindString))}, Keep: -1}
	for limit, fits := range map[int64]bool{64 << 10: false, 256 << 10: true} {
		var failure error
		account := jobmem.NewPool(jobmem.Limits{Process: limit}, "").Open(func(err error) { failure = err })
		find := new(Builder).newFinder("step", op)
		for range 3 {
			row, err := find(jobmem.NewContext(t.Context(), account.Operator("step", 0)), "a")
			if (row != nil) != fits || !errors.Is(err, failure) {
				t.Fatalf("limit %d: error %v, failure %v", limit, err, failure)
			}
		}
	}
}
