package deltalake

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"testing"
)

type movedRow struct{ A, B, P int64 }

func movedTable(t *testing.T, properties map[string]string, partitions ...string) *Table {
	schema := NewSchema(Col("a", Of(KindLong)), Col("b", Of(KindLong)), Col("p", Of(KindLong)))
	table, err := Create(t.Context(), NewMemoryStore(nil), CreateOptions{Schema: schema, PartitionColumns: partitions, Properties: properties})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func movedRows(t *testing.T, table *Table, n int, row func(i int64) movedRow) iter.Seq2[*Batch, error] {
	rows := make([]movedRow, n)
	for i := range rows {
		rows[i] = row(int64(i))
	}
	b, err := BatchOf(table.Latest().Schema(), rows)
	if err != nil {
		t.Fatal(err)
	}
	return Batches(b)
}

// countPairs adds sign to the count of each row of two long columns, and returns the number of rows.
func countPairs(t *testing.T, counts map[[2]int64]int, rows iter.Seq2[*Batch, error], sign int) (n int) {
	for b, err := range rows {
		if err != nil {
			t.Fatal(err)
		}
		for i := range b.Len {
			row := [2]int64{b.Columns[0].Longs[i], b.Columns[1].Longs[i]}
			if counts[row] += sign; counts[row] == 0 {
				delete(counts, row)
			}
		}
		n += b.Len
	}
	return n
}

// Adding up the transitions gives each version, however the table stores its changes.
func TestTransitionsAddUpToEachVersion(t *testing.T) {
	ctx, columns := t.Context(), []string{"p", "a"}
	parse := func(format string, args ...any) *Expr {
		e, err := ParseExpr(fmt.Sprintf(format, args...))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 49))
		properties := map[string]string{"delta.enableDeletionVectors": fmt.Sprint(seed&1 > 0), "delta.enableChangeDataFeed": fmt.Sprint(seed&2 > 0)}
		table := movedTable(t, properties, []string{"p"}[:seed>>2]...)
		at, sum := table.Latest(), map[[2]int64]int{}
		for range 25 {
			rows := movedRows(t, table, 1<<rng.IntN(9), func(int64) movedRow { return movedRow{rng.Int64N(200), 0, rng.Int64N(3)} })
			var err error
			switch some := parse("a %% %d = 1", 2+rng.IntN(40)); rng.IntN(9) {
			case 0:
				_, err = table.Overwrite(ctx, rows, OverwriteOptions{})
			case 1:
				_, err = table.Restore(ctx, rng.Int64N(at.Version()+1))
			case 2:
				_, err = table.Optimize(ctx, OptimizeOptions{})
			case 3, 4:
				_, err = table.Delete(ctx, some)
			case 5:
				_, err = table.Update(ctx, map[string]*Expr{"p": parse("(p + 1) %% 3")}, some)
			default:
				_, err = table.Append(ctx, rows, WriteOptions{})
			}
			x, nextErr := at.Next(ctx)
			if err != nil || nextErr != nil {
				t.Fatal(err, nextErr)
			}
			if x != nil {
				removed, added := x.Rows(ctx, columns)
				countPairs(t, sum, removed, -1)
				countPairs(t, sum, added, 1)
				at = x.To
			}
			want := map[[2]int64]int{}
			if countPairs(t, want, table.Latest().Scan(ctx, ScanOptions{Columns: columns}), 1); !maps.Equal(sum, want) {
				t.Fatalf("seed %d: the changes up to version %d give %d distinct rows, and it has %d", seed, at.Version(), len(sum), len(want))
			}
		}
	}
}

func TestTransitionsOfVectorsAndColumns(t *testing.T) {
	ctx := t.Context()
	table := movedTable(t, map[string]string{"delta.enableDeletionVectors": "true", "delta.columnMapping.mode": "name"})
	rows := movedRows(t, table, 70_000, func(i int64) movedRow { return movedRow{i, -i, 0} })
	_, err := table.Append(ctx, rows, WriteOptions{File: FileOptions{PageBytes: 1, RowGroupBytes: 1}})
	at := table.Latest()
	next := func(_ any, err error) *Transition {
		t.Helper()
		x, nextErr := at.Next(ctx)
		if err != nil || x == nil {
			t.Fatal(err, nextErr)
		}
		at = x.To
		return x
	}
	some, parseErr := ParseExpr("a IN (0, 3, 40000, 69999)")
	if err != nil || parseErr != nil {
		t.Fatal(err, parseErr)
	}
	got := map[[2]int64]int{}
	removed, added := next(table.Delete(ctx, some)).Rows(ctx, []string{"a", "b"})
	if n := countPairs(t, got, removed, -1) + countPairs(t, got, added, 1); n != 4 || fmt.Sprint(got) != "map[[0 0]:-1 [3 -3]:-1 [40000 -40000]:-1 [69999 -69999]:-1]" {
		t.Errorf("a delete of four rows reads as %d rows: %.200s", n, fmt.Sprint(got))
	}
	removed, added = next(table.RenameColumn(ctx, "b", "c")).Rows(ctx, []string{"a", "p"})
	if n := countPairs(t, got, removed, -1) + countPairs(t, got, added, 1); n != 0 {
		t.Errorf("renaming another column changes %d rows", n)
	}
	_, added = next(table.DropColumn(ctx, "c")).Rows(ctx, []string{"c"})
	for _, err = range added {
		break
	}
	if !errors.As(err, new(*MissingColumnError)) {
		t.Errorf("a dropped column gives %v", err)
	}
}
