package driver

import (
	"log/slog"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// rowEnv returns the environment of a sink of rows with a schema, whose table is the folder t of the lake.
func rowEnv(t *testing.T, lake string, schema *column.Schema, more map[string]string) spi.Env {
	t.Helper()
	text, err := schema.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	options := map[string]string{"path": "t", "columns": string(text)}
	maps.Copy(options, more)
	return spi.Env{
		Pipeline: "p", Operator: "out", Parallelism: 1, Elem: reflect.TypeFor[record.Row](), Settings: map[string]string{"lake.root": lake},
		Connector: dataflow.Connector{Kind: "delta", Options: options},
		Log:       slog.New(slog.DiscardHandler), Now: func() int64 { return 0 }, Wake: func() {}, Count: func(string, int64) {},
	}
}

func TestDecimalsOfFlowsGoIntoDoubleColumns(t *testing.T) {
	long := column.Of(column.KindLong)
	schemaWith := func(mean *column.Type) *column.Schema {
		return column.NewSchema(column.Col("id", long), column.Col("n", long), column.Col("mean", mean))
	}
	doubles, decimals := schemaWith(column.Of(column.KindDouble)), schemaWith(column.DecimalOf(14, 6))
	exact, staged := column.NewBatch(decimals), column.NewBatch(doubles) // the second as an older version left it in the outbox
	for i, b := range []*column.Batch{exact, exact, staged} {
		b.Columns[0].AppendLong(int64(i))
		b.Columns[1].AppendLong(1)
		b.Len++
	}
	exact.Columns[2].AppendDecimal(column.DecimalFromInt64(5_150_000))
	exact.Columns[2].AppendNull()
	staged.Columns[2].AppendDouble(0.25)
	for _, declared := range []*column.Schema{doubles, decimals} {
		for _, more := range []map[string]string{nil, {"upsert_key": "id", "upsert_version": "n"}, {"merge_schema": "true"}} {
			lake := t.TempDir()
			table, err := deltalake.Create(t.Context(), deltalake.NewFolderStore(lake+"/t"), deltalake.CreateOptions{Schema: doubles})
			if err != nil {
				t.Fatal(err)
			}
			writeRows(t.Context(), t, rowEnv(t, lake, declared, more), append(record.All(exact), record.All(staged)...))
			snap, err := table.Refresh(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			got := map[int64]float64{}
			for r, err := range deltalake.Read[struct {
				ID   int64
				Mean *float64
			}](t.Context(), snap, deltalake.ScanOptions{}) {
				if err != nil {
					t.Fatal(err)
				}
				if got[r.ID] = -1; r.Mean != nil {
					got[r.ID] = *r.Mean
				}
			}
			if want := map[int64]float64{0: 5.15, 1: -1, 2: 0.25}; !maps.Equal(got, want) {
				t.Errorf("declared as %s with %v: the table has %v, want %v", declared.Fields[2].Type, more, got, want)
			}
		}
	}
}

func TestDecimalsOfGoJobsDoNotGoIntoDoubleColumns(t *testing.T) {
	lake, doubles := t.TempDir(), column.NewSchema(column.Col("mean", column.Of(column.KindDouble)))
	if _, err := deltalake.Create(t.Context(), deltalake.NewFolderStore(lake+"/t"), deltalake.CreateOptions{Schema: doubles}); err != nil {
		t.Fatal(err)
	}
	env := rowEnv(t, lake, doubles, nil)
	env.Elem = reflect.TypeFor[struct {
		Mean dataflow.Decimal `json:"mean" weir:"mean,decimal(14,6)"`
	}]()
	if err := (Sink{}).Probe(t.Context(), env); err == nil || !strings.Contains(err.Error(), "is double in the table") {
		t.Errorf("got %v", err)
	}
}
