package deltalake

import (
	"slices"
	"testing"
	"time"
)

// An idIs is the RowMatcher of one id.
type idIs int64

func (idIs) Columns() []string { return []string{"id"} }

func (id idIs) Rows(b *Batch) (rows []int32, _ error) {
	if i := slices.Index(b.Column("id").Longs, int64(id)); i >= 0 {
		rows = append(rows, int32(i))
	}
	return rows, nil
}

// interopErasure has another writer go on after each of two cuts. Its checkpoints must keep the seal.
func interopErasure(t *testing.T, x *tools, features []string, writer string, readers ...string) {
	ctx, dir, props := t.Context(), t.TempDir(), map[string]string{}
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range features {
		props["delta.enable"+name] = "true"
	}
	schema := NewSchema(Col("id", Of(KindLong)), Col("p", Of(KindString)))
	do := func(cmd string, rows ...[]any) {
		t.Helper()
		ok(x.ask(t, writer, map[string]any{"cmd": cmd, "path": dir, "schema": schema, "rows": rows, "where": "id = 3"}))
	}
	ok(nil, x.create(t, "weir", dir, schema, []string{"p"}, nil, props))
	do("append", []any{1, "a"}, []any{2, "a"}, []any{3, "a"}, []any{4, "a"})
	for _, id := range []int64{1, 2} {
		tbl := openFolder(t, dir)
		ok(tbl.Erase(ctx, id, idIs(id)))
		seal, err := tbl.SealHistory(ctx)
		ok(nil, err)
		ok(nil, tbl.CutHistory(ctx, seal, time.Time{}))
		x.agree(t, dir, "after the cut", readers...)
		do("append", []any{10 + id, "b"})
		if slices.Contains(features, "ChangeDataFeed") {
			if feed, err := x.feed(t, writer, dir, seal, seal+1); err != nil || len(feed.Rows) != 1 {
				t.Errorf("the feed from the seal on is %v (%v)", feed, err)
			}
		}
		do("delete")
		do("checkpoint")
		if got := x.agree(t, dir, "after its commits", readers...).Latest().Sealed(); got != seal {
			t.Errorf("the seal is version %d, want %d", got, seal)
		}
	}
	if got := longs(t, openFolder(t, dir), "id"); !slices.Equal(got, []int64{4, 11, 12}) {
		t.Errorf("the table has %v", got)
	}
}

func sparkErasure(t *testing.T, o *others) {
	interopErasure(t, o.x, []string{"ChangeDataFeed", "DeletionVectors", "RowTracking", "InCommitTimestamps"},
		"spark", "spark")
}
