package aggregate

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/agg"
	"github.com/weirstream/weir/stream/spi"
	weirpack "github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/test/rig/plantest"
)

// The state of a window as released versions declare it.
type (
	oldTotals struct {
		By  []oldValue
		All map[string]oldTotal
	}
	oldTotal struct {
		N         int64
		Real      agg.Sum[float64]
		Sum, Best oldValue
	}
	oldValue struct {
		Kind  uint8
		Int   int64
		Real  float64
		Text  string
		Hi    int64
		Lo    uint64
		Scale int32
	}
)

// storedAs encodes a state as the engine does, and reads it as another type.
func storedAs[To, From any](state From) (to To, err error) {
	writer, schemas, err := codec.NewStateCodec(reflect.TypeFor[From](), nil)
	if err != nil {
		return to, err
	}
	stored, err := writer.Append(nil, spi.Pointer(&state))
	if err != nil {
		return to, err
	}
	reader, _, err := codec.NewStateCodec(reflect.TypeFor[To](), schemas)
	if err == nil {
		err = reader.Decode(stored, spi.Pointer(&to), nil)
	}
	return to, err
}

// salesWindow compiles a window by shop. Each call is a name, a function and a column.
func salesWindow(t *testing.T, price *column.Type, calls ...string) *aggregation {
	p := newPlan(t)
	text := column.Of(column.KindString)
	in := p.Node("in", plan.Input{Schema: column.NewSchema(column.Col("shop", text), column.Col("price", price),
		column.Col("kg", column.Of(column.KindDouble)), column.Col("n", plantest.Long))})
	op := plan.Aggregate{Keys: []string{"shop"}, Window: &plan.Window{Size: time.Minute}, TextKeys: true}
	for _, c := range calls {
		words := strings.Fields(c)
		op.Calls = append(op.Calls, plan.Call{Name: words[0], Function: words[1], Argument: plan.Col(words[2]), Wide: true})
	}
	a, err := newAggregation(p.Node("sales", op, in), op)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func addTexts(t *testing.T, to *totals, a *aggregation, texts ...string) {
	b := column.NewBatch(a.values)
	b.Len = 1
	for i, text := range texts {
		if !b.Columns[i].AppendScalar(column.TextOf(text)) {
			t.Fatal(text)
		}
	}
	to.add(a, Row{Batch: b})
}

func resultTexts(state totals, a *aggregation) (string, *record.Origin) {
	r := state.row(a, stream.Pane[rowkey.Text]{})
	texts := []string{r.Value(0).Text()}
	for i := range a.calls {
		texts = append(texts, r.Value(3+i).Text())
	}
	return strings.Join(texts, " "), r.From
}

func TestReleasedWindowStateResumes(t *testing.T) {
	var prices agg.Sum[float64]
	prices.Add(0.10)
	prices.Add(10.20)
	decimal := func(unscaled uint64) oldValue {
		return oldValue{Kind: uint8(column.DecimalScalar), Lo: unscaled, Scale: 2}
	}
	state, err := storedAs[totals](oldTotals{By: []oldValue{{Kind: uint8(column.TextScalar), Text: "north"}}, All: map[string]oldTotal{
		"mean":    {N: 2, Real: prices},
		"revenue": {N: 2, Sum: decimal(1030)},
		"top":     {N: 2, Best: decimal(1020)},
		"first":   {N: 2, Best: oldValue{Kind: uint8(column.TextScalar), Text: "north"}},
		"items":   {N: 2, Sum: oldValue{Kind: uint8(column.IntScalar), Int: -5}},
		"weight":  {N: 2, Real: agg.Sum[float64]{High: 1e17, Low: 1}},
		"sales":   {N: 2},
		"removed": {N: 9},
		"*in a b": {N: 2, Best: oldValue{Int: 4, Hi: 7}},
		"*":       {N: 3},

		"**7 in a b": {Best: oldValue{Int: 7, Text: "in a b"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	a := salesWindow(t, column.DecimalOf(10, 2), "sales count n", "mean avg price", "revenue sum price", "top max price", "first min shop", "items sum n", "weight sum kg", "new sum n")
	state.loaded(a)
	got, from := resultTexts(state, a)
	if want := "north 2 5.150000 10.30 10.20 north -5 1e+17 NULL"; got != want {
		t.Errorf("a window that closes at once has %s, want %s", got, want)
	}
	if from.Split != "5 rows: 3 of others, in a b:4-7" || *from.Of != (record.Origin{Source: "in", Split: "a b", Offset: 7}) {
		t.Errorf("its origin is %+v", from)
	}
	var merged totals
	merged.merge(a, state)
	for _, s := range []*totals{&merged, &state} {
		addTexts(t, s, a, "north", "1", "0.20", "0.20", "0.20", "east", "1", "-1e17", "4")
		again, err := storedAs[totals](*s)
		if got, _ := resultTexts(again, a); err != nil || again.Released != nil || got != "north 3 3.500000 10.50 10.20 east -4 1.0 4" {
			t.Errorf("after one more row: %s, %v", got, err)
		}
	}
	if _, err := storedAs[oldTotals](state); err == nil {
		t.Error("a released version reads the new state, and would find no results in it")
	}
}

func TestResultsAreKeptByName(t *testing.T) {
	var state totals
	addTexts(t, &state, salesWindow(t, column.DecimalOf(10, 1), "a sum price", "b count n", "c max price", "d min n", "e sum n"), "north", "1.5", "3", "1.5", "3", "3")
	state, err := storedAs[totals](state)
	if err != nil {
		t.Fatal(err)
	}
	later := salesWindow(t, column.DecimalOf(12, 2), "new count n", "d max n", "c max price", "b count n", "a sum price")
	addTexts(t, &state, later, "north", "1", "1", "0.25", "1", "0.25")
	if got, _ := resultTexts(state, later); got != "north 1 1 1.50 2 1.75" {
		t.Errorf("got %s", got)
	}
}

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
	p := newPlan(t)
	p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Window: &plan.Window{Size: time.Minute},
		Calls: plantest.Calls(p, 2), TextKeys: true}, p.Input("a", false))
	graph, err := weirpack.Describe(p.Start().Job())
	operator.Must(err)
	schema, err := column.SchemaOf[row]()
	operator.Must(err)
	batch, err := column.BatchOf(schema, []row{state})
	operator.Must(err)
	table, err := deltalake.CreateFrom(t.Context(), deltalake.NewMemoryStore(nil), deltalake.CreateOptions{Schema: schema}, deltalake.Batches(batch), deltalake.WriteOptions{})
	operator.Must(err)
	b, err := statetable.NewBootstrap(statetable.BootstrapOptions{
		Pipeline: "p", Graph: graph, KeyGroups: 4, Tables: map[dataflow.OperatorID]*deltalake.Snapshot{"totals": table.Latest()}, Dir: t.TempDir(),
	})
	operator.Must(err)
	from := &checkpoint.Source{Objects: checkpoint.Objects{Store: objstore.NewMem(nil)}}
	from.Manifest, err = b.Copy(t.Context(), from.Objects, "imports/1")
	operator.Must(err)
	got, err := statetable.Get(t.Context(), from, "totals", new("7"))
	operator.Must(err)
	const want = `"results":[{"name":"sum","function":"sum","type":"long","count":2,"int":-5,"carry":0,`
	if len(got.Windows) != 1 || !strings.Contains(string(got.Windows[0]), want) {
		t.Errorf("got %s", got.Windows)
	}
	_, err = statetable.Export(t.Context(), from, "totals", deltalake.NewMemoryStore(nil))
	operator.Must(err)
}
