package streaming

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// benchmarkJoin runs a query over the rows of the tables a and b, in that order.
func benchmarkJoin(b *testing.B, text string, tables map[string]testTable, results int) {
	for b.Loop() {
		q := startQuery(b, text, tables)
		for _, name := range []string{"a", "b"} {
			for rows := range slices.Chunk(tables[name].rows, 1000) {
				q.push(name, rows...)
			}
		}
		q.Drain()
		if n := len(q.rows()); n != results {
			b.Fatalf("got %d rows, want %d", n, results)
		}
	}
}

func generated(columns string, n int, row func(i int) string) testTable {
	t := testTable{columns: columns}
	for i := range n {
		t.rows = append(t.rows, row(i))
	}
	return t
}

func BenchmarkRangeJoin(b *testing.B) {
	tables := map[string]testTable{
		"a": generated("lo BIGINT, hi BIGINT", 2000, func(i int) string { return fmt.Sprint(i*10, ",", i*10+9) }),
		"b": generated("x BIGINT", 20_000, func(i int) string { return fmt.Sprint(i * 7919 % 20_000) }),
	}
	const query = "SELECT x, lo FROM a JOIN b ON x BETWEEN lo AND hi"
	b.Run("between", func(b *testing.B) { benchmarkJoin(b, query, tables, 20_000) })
	b.Run("buckets", func(b *testing.B) { benchmarkJoin(b, query+" AND x - x % 10 = lo", tables, 20_000) })
}

// A computed column between the join and its reader makes the join emit all pairs.
func BenchmarkBestOfJoin(b *testing.B) {
	note := strings.Repeat("n", 200)
	tables := map[string]testTable{
		"a": generated("id BIGINT, note STRING", 2000, func(i int) string { return fmt.Sprint(i, ",", note) }),
		"b": generated("k BIGINT, x BIGINT", 40_000, func(i int) string { return fmt.Sprint(i/20, ",", i*7919%1000) }),
	}
	for name, value := range map[string]string{"fused": "x", "apart": "x + 1"} {
		top := "SELECT note, x FROM a JOIN b ON id = k QUALIFY row_number() OVER (PARTITION BY id ORDER BY " + value + ") = 1"
		most := "SELECT id, max(" + value + ") AS m FROM a JOIN b ON id = k GROUP BY id"
		b.Run("top/"+name, func(b *testing.B) { benchmarkJoin(b, top, tables, 2000) })
		b.Run("max/"+name, func(b *testing.B) { benchmarkJoin(b, most, tables, 2000) })
	}
}
