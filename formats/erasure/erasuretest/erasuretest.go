// Package erasuretest stores erasures for the tests of sources.
//
// Concurrency: its functions are safe for concurrent use. Durability: that of the lake.
package erasuretest

import (
	"context"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
)

// Erase stores the erasure of a value in one column, and returns a context with which sources apply it.
func Erase(
	t testing.TB, lake deltalake.Store, dataset, column, value string, cut erasure.Cut, steps ...model.ErasureStep,
) context.Context {
	t.Helper()
	columns := []model.IdentityColumn{{Identity: "person", Dataset: dataset, Column: column}}
	plan := model.Erasure{Project: "shop", Columns: columns}
	r, err := erasure.Begin(t.Context(), lake, plan, map[string][]string{"person": {value}})
	if err == nil {
		r.Cuts, r.Steps = map[string]erasure.Cut{dataset: cut}, steps
		err = r.Save(t.Context(), lake)
	}
	if err != nil {
		t.Fatal(err)
	}
	load := func(ctx context.Context) (*erasure.Ledger, error) { return erasure.Load(ctx, lake) }
	return erasure.NewContext(t.Context(), erasure.Reading{Load: load})
}

// Equals is a deltalake.RowMatcher for one value of a string column.
type Equals struct{ Column, Value string }

// Columns implements deltalake.RowMatcher.
func (e Equals) Columns() []string { return []string{e.Column} }

// Rows implements deltalake.RowMatcher.
func (e Equals) Rows(b *deltalake.Batch) (rows []int32, _ error) {
	v := b.Column(e.Column)
	for i := range b.Len {
		if !v.Null(i) && v.StringAt(i) == e.Value {
			rows = append(rows, int32(i))
		}
	}
	return rows, nil
}
