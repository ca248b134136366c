package exec

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/sql/plan"
	weirpack "github.com/weirstream/weir/taskmanager/pack"
)

// The state of a flow's window is written from a table and shown by its field names, as weir state does it.
func TestWindowStateIsATable(t *testing.T) {
	type by struct {
		Kind, Int, Hi, Lo, Scale int64
		Real                     float64
		Text                     string
	}
	type result struct {
		Name, Function, Type, Text string
		Count, Int, Carry          int64
		Real, Error                float64
		Values                     map[string]int64
	}
	type window struct {
		By      []by
		Results []result
		Splits  []splitRange
		Samples []sampledRow
		All     map[string]struct {
			N         int64
			Real      struct{ High, Low float64 }
			Sum, Best by
		}
	}
	type row struct {
		Key    struct{ AK int64 }
		Start  time.Time `delta:"window_start"`
		Window window
	}
	state := row{Start: time.Unix(60, 0), Window: window{
		By: []by{{Kind: int64(column.IntScalar), Int: 7}}, Results: []result{{Name: "sum", Function: "sum", Type: "long", Count: 2, Int: -5}},
	}}
	state.Key.AK = 7
	p := &testPlan{t: t}
	p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Window: &plan.Window{Size: time.Minute}, Calls: testCalls(p, 2), TextKeys: true}, p.input("a", false))
	graph, err := weirpack.Describe(p.start().Job())
	must(err)
	schema, err := column.SchemaOf[row]()
	must(err)
	batch, err := column.BatchOf(schema, []row{state})
	must(err)
	table, err := deltalake.CreateFrom(t.Context(), deltalake.NewMemoryStore(nil), deltalake.CreateOptions{Schema: schema}, deltalake.Batches(batch), deltalake.WriteOptions{})
	must(err)
	b, err := statetable.NewBootstrap(statetable.BootstrapOptions{
		Pipeline: "p", Graph: graph, KeyGroups: 4, Tables: map[dataflow.OperatorID]*deltalake.Snapshot{"totals": table.Latest()}, Dir: t.TempDir(),
	})
	must(err)
	from := &checkpoint.Source{Objects: checkpoint.Objects{Store: objstore.NewMem(nil)}}
	from.Manifest, err = b.Copy(t.Context(), from.Objects, "imports/1")
	must(err)
	got, err := statetable.Get(t.Context(), from, "totals", new("7"))
	must(err)
	const want = `"results":[{"name":"sum","function":"sum","type":"long","count":2,"int":-5,"carry":0,`
	if len(got.Windows) != 1 || !strings.Contains(string(got.Windows[0]), want) {
		t.Errorf("got %s", got.Windows)
	}
	_, err = statetable.Export(t.Context(), from, "totals", deltalake.NewMemoryStore(nil))
	must(err)
}
