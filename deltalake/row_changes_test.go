package deltalake

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

var (
	changedSchema = NewSchema(Col("id", Of(KindLong)), Col("n", Of(KindLong)), Col("part", Of(KindLong)))
	changesSchema = NewSchema(Col("file", Of(KindInteger)), Col("row", Of(KindLong)), Col("action", Of(KindInteger)), Col("id", Of(KindLong)), Col("n", Of(KindLong)))
	testActions   = []RowAction{{Action: MatchedDelete}, {MatchedUpdate, []string{"N"}}, {NotMatchedInsert, []string{"id", "n"}}}
)

// changeRow is a row of RowChanges: file, row, action, id and n. A file of -1 is null.
type changeRow [5]int64

func changeBatches(rows []changeRow, size int) (out []*Batch) {
	for i, r := range rows {
		if i%size == 0 {
			out = append(out, NewBatch(changesSchema))
		}
		b := out[len(out)-1]
		if r[0] == -1 {
			b.Columns[0].AppendNull()
		} else {
			b.Columns[0].AppendInt(int32(r[0]))
		}
		b.Columns[1].AppendLong(r[1])
		b.Columns[2].AppendInt(int32(r[2]))
		b.Columns[3].AppendLong(r[3])
		b.Columns[4].AppendLong(r[4])
		b.Len++
	}
	return out
}

// appendPart appends the ids from part * 100,000 on, each with n = 0.
func appendPart(t *testing.T, tbl *Table, part, rows int64) {
	t.Helper()
	b := NewBatch(changedSchema)
	for i := range rows {
		for c, v := range []int64{part*100_000 + i, 0, part} {
			b.Columns[c].AppendLong(v)
		}
		b.Len++
	}
	if _, err := tbl.Append(t.Context(), Batches(b), WriteOptions{}); err != nil {
		t.Fatal(err)
	}
}

func changedTable(t *testing.T, properties map[string]string) *Table {
	t.Helper()
	tbl, err := Create(t.Context(), NewMemoryStore(nil), CreateOptions{Schema: changedSchema, PartitionColumns: []string{"part"}, Properties: properties})
	if err != nil {
		t.Fatal(err)
	}
	return tbl
}

// Changes by position do what they would to a map, however their batches and those of the files are cut.
func TestChangeRowsAgainstMap(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		r := rand.New(rand.NewPCG(seed, 3))
		properties := map[string]string{}
		for i, name := range []string{"delta.enableDeletionVectors", "delta.enableChangeDataFeed", "delta.enableRowTracking"} {
			if seed>>i&1 == 1 {
				properties[name] = "true"
			}
		}
		tbl := changedTable(t, properties)
		appendPart(t, tbl, 0, defaultBatchRows+100)
		appendPart(t, tbl, 1, 3)
		var want map[int64]int64
		for round := range int64(4) {
			actions, rare := testActions, 1+r.IntN(3)*r.IntN(300)
			if round == 1 {
				actions = actions[:1]
			}
			var rows []changeRow
			var counts [3]int64
			got, next := map[int64]int64{}, map[int64]int64{}
			for b, err := range tbl.Latest().Scan(t.Context(), ScanOptions{Columns: []string{"id", "n"}, Positions: true}) {
				if err != nil {
					t.Fatal(err)
				}
				for i, id := range b.Columns[0].Longs {
					got[id], next[id] = b.Columns[1].Longs[i], b.Columns[1].Longs[i]
					if id/100_000 != 1 && r.IntN(rare) > 0 {
						continue
					}
					action := r.Int64N(int64(min(2, len(actions))))
					rows = append(rows, changeRow{int64(b.Column(FileNumber).Ints[i]), b.Column(RowNumber).Longs[i], action, -1, id + round})
					counts[action]++
					next[id] = id + round
					if action == 0 {
						delete(next, id)
					}
				}
			}
			if want != nil && !maps.Equal(got, want) {
				t.Fatalf("seed %d: after round %d the table has %d rows, and they are not the %d of the map", seed, round-1, len(got), len(want))
			}
			if len(actions) == 3 {
				rows, next[-1-round], counts[2] = append(rows, changeRow{-1, 0, 2, -1 - round, 7}), 7, 1
			}
			want = next
			m, err := tbl.ChangeRows(t.Context(), RowChanges{Operation: "MERGE", Actions: actions, Rows: Batches(changeBatches(rows, 1+r.IntN(50))...),
				Options: WriteOptions{Read: &ReadSet{Snapshot: tbl.Latest()}}})
			if err != nil || [3]int64{m.RowsDeleted, m.RowsUpdated, m.RowsInserted} != counts {
				t.Fatalf("seed %d, round %d: %+v, want %v: %v", seed, round, m, counts, err)
			}
		}
	}
}

func TestChangeRowsRefuses(t *testing.T) {
	tbl := changedTable(t, map[string]string{"delta.enableDeletionVectors": "true"})
	appendPart(t, tbl, 0, 5)
	appendPart(t, tbl, 1, 5)
	if _, err := tbl.Delete(t.Context(), mustExpr(t, "id = 2")); err != nil {
		t.Fatal(err)
	}
	snap := tbl.Latest()
	change := func(actions []RowAction, filter *Expr, rows ...changeRow) error {
		_, err := tbl.ChangeRows(t.Context(), RowChanges{Actions: actions, Rows: Batches(changeBatches(rows, 1)...), Options: WriteOptions{Read: &ReadSet{snap, filter}}})
		return err
	}
	for _, tt := range []struct {
		rows []changeRow
		want string
	}{
		{[]changeRow{{0, 1}, {0, 1}}, "changed twice"},
		{[]changeRow{{1, 1}, {0, 1}}, "ordered"},
		{[]changeRow{{0, 3}, {0, 1}}, "ordered"},
		{[]changeRow{{2, 0}}, "has 2 files"},
		{[]changeRow{{0, 2}}, "names row 2"},
		{[]changeRow{{0, 5}}, "names row 5"},
		{[]changeRow{{0, -1}}, "names row -1"},
		{[]changeRow{{0, 0, 3}}, "none of its"},
		{[]changeRow{{-1, 0}}, "an insert has no file"},
	} {
		for _, actions := range [][]RowAction{testActions, testActions[:1]} {
			if err := change(actions, nil, tt.rows...); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v: %v, want %q", tt.rows, err, tt.want)
			}
		}
	}
	if v := tbl.Latest().Version(); v != snap.Version() {
		t.Errorf("refused changes made version %d", v)
	}
	appendPart(t, tbl, 2, 1)
	if err := change(testActions, nil, changeRow{0, 0}); !errors.As(err, new(*ConflictError)) {
		t.Errorf("an append to what was read: %v", err)
	}
	if err := change(testActions, mustExpr(t, "part = 0"), changeRow{0, 0}); err != nil {
		t.Errorf("an append to another partition: %v", err)
	}
}
