package logic

import (
	"database/sql"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/internal/testenv"
)

// Spark's texts of the TPC-DS queries give on Delta tables what plain DuckDB gives on its own tables.
func TestTPCDSFromSparksTexts(t *testing.T) {
	testenv.Part(t, "spark")
	files, _ := filepath.Glob(filepath.Join(os.Getenv("WEIR_SPARK_TPCDS"), "q*.sql"))
	if len(files) == 0 {
		testenv.Missing(t, "set WEIR_SPARK_TPCDS to the folder that deploy/real/spark.sh tpcds prints")
	}
	db, err := sql.Open("duckdb", "?threads=1&autoinstall_known_extensions=false&default_null_order=nulls_first_on_asc_last_on_desc")
	must(t, err)
	defer db.Close()
	plainRows(t, db, "CALL dsdgen(sf = 1)")
	plainRows(t, db, "ALTER TABLE customer RENAME c_last_review_date_sk TO c_last_review_date") // as in version 1.4 of TPC-DS
	lake, parquet := t.TempDir(), t.TempDir()
	loader := newSession(t, lake, "duckdb", nil)
	defer loader.Close()
	for _, table := range plainRows(t, db, "SHOW TABLES") {
		plainRows(t, db, fmt.Sprintf("COPY %s TO '%s/%[1]s.parquet'", table[0], parquet))
		must(t, loader.Run(t.Context(), fmt.Sprintf("CREATE TABLE %s AS FROM '%s/%[1]s.parquet'", table[0], parquet), new(result)))
	}
	s, empty := newSession(t, lake, "spark", nil), 0
	defer s.Close()
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			must(t, err)
			var got result
			must(t, s.Run(t.Context(), string(text), &got))
			want := plainRows(t, db, forDuckDB.Replace(string(text)))
			if !sameRows(got.rows, want) {
				t.Errorf("got %.500s\nwant %.500s", fmt.Sprint(got.rows), fmt.Sprint(want))
			}
			if len(want) == 0 {
				empty++
				return
			}
			want[0][0] = "another value"
			if sameRows(got.rows, want) {
				t.Error("the comparison misses a changed value")
			}
		})
	}
	t.Logf("%d queries, of which %d have no rows", len(files), empty)
}

// forDuckDB quotes names as DuckDB needs them, and avoids its concat, which skips nulls.
var forDuckDB = strings.NewReplacer("`", `"`, ") at,", `) "at",`, "concat(c_last_name, ', ', c_first_name)", "c_last_name || ', ' || c_first_name")

func plainRows(t *testing.T, db *sql.DB, query string) [][]any {
	rows, err := db.QueryContext(t.Context(), query)
	must(t, err)
	defer rows.Close()
	return readRows(t, rows).rows
}

// sameRows ignores the order of rows, which ties leave open. DuckDB divides decimals as doubles, where Spark rounds to
// six digits or more.
func sameRows(got, want [][]any) bool {
	same := func(a, b any) bool {
		x, err := strconv.ParseFloat(fmt.Sprint(a), 64)
		if y, ok := b.(float64); ok && err == nil {
			_, rounded := a.(duckdb.Decimal)
			return math.Abs(x-y) <= 1e-9*math.Abs(y) || rounded && math.Abs(x-y) <= 1e-6
		}
		return fmt.Sprint(a) == fmt.Sprint(b)
	}
	rest := slices.Clone(want)
	for _, row := range got {
		i := slices.IndexFunc(rest, func(other []any) bool { return slices.EqualFunc(row, other, same) })
		if i < 0 {
			return false
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return len(rest) == 0
}
