package deltalake

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// DuckDB and Spark find by filters on our files of many pages what a look at every
// row finds, and Spark reads fewer rows by them: our page index is right to others.
func TestPageIndexInSparkAndDuckDB(t *testing.T) {
	testenv.QuickPart(t, "tables", "spark")
	const rows = 3000
	x := startTools(t)
	ctx, dir, rng := context.Background(), t.TempDir(), rand.New(rand.NewPCG(21, 22))
	store := NewFolderStore(dir)
	files := []string{"f0.parquet", "f1.parquet"}
	for _, f := range files {
		writePages(t, store, f, rng, rows)
	}
	var all []*Batch
	for b, err := range pagesTable(t, store, pagesSchema(), files, rows).Latest().Scan(ctx, ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	var want, queries []string
	for i := range 40 {
		text := pageFilter(rng, rows)
		e, n, sum := mustExpr(t, text), 0, int64(0)
		for _, b := range all {
			for _, row := range matching(t, e, b) {
				n, sum = n+1, sum+b.Columns[0].Longs[row]
			}
		}
		want = append(want, fmt.Sprintf("[%d,%d,%d] %s", i, n, sum, text))
		queries = append(queries, fmt.Sprintf("SELECT %d AS q, count(*) AS n, coalesce(sum(id), 0) AS s FROM FILES WHERE id %% 19 <> 4 AND (%s)", i, text))
	}
	sql := strings.Join(queries, " UNION ALL ")
	ask := func(who, sql string, pushdown bool) int64 {
		t.Helper()
		a, err := x.ask(t, who, map[string]any{"cmd": "scan", "path": dir, "sql": sql, "pushdown": pushdown})
		if err != nil {
			t.Fatal(who, err)
		}
		if len(a.H) != len(want) {
			t.Fatalf("%s gives %d answers", who, len(a.H))
		}
		for _, h := range a.H {
			var q [3]int64
			if err := json.Unmarshal([]byte(h), &q); err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprintf("[%d,%d,%d] ", q[0], q[1], q[2]); !strings.HasPrefix(want[q[0]], got) {
				t.Errorf("%s (pushdown %v) finds %s, want %s", who, pushdown, got, want[q[0]])
			}
		}
		return a.Count
	}
	found := filepath.Join(dir, "f*.parquet")
	duck := regexp.MustCompile(`\bat\b`).ReplaceAllString(strings.ReplaceAll(sql, "timestamp '", "timestamptz '"), `"at"`)
	ask("deltars", strings.ReplaceAll(duck, "FILES", "'"+found+"'"), true)
	if slices.Contains(x.names, "spark") {
		sql = strings.ReplaceAll(sql, "FILES", "parquet.`"+found+"`")
		with, without := ask("spark", sql, true), ask("spark", sql, false)
		t.Logf("Spark reads %d rows with its filters in the Parquet reader, %d without", with, without)
		if with > without*2/3 {
			t.Errorf("Spark reads %d of %d rows", with, without)
		}
	}
}
