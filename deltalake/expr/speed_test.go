package expr

import (
	"bufio"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
)

// speedRows makes rows that a formula of their number gives, so that DuckDB can make the
// same.
func speedRows(n int) *column.Batch {
	b := column.NewBatch(column.NewSchema(column.Col("a", column.Of(column.KindLong)), column.Col("x", column.Of(column.KindDouble))))
	for i := range int64(n) {
		b.Columns[0].AppendLong(i * 7919 % 1000)
		b.Columns[1].AppendDouble(float64(i*104729%1_000_003) / 1000)
	}
	b.Len = n
	return b
}

const speedFilter = "a >= 300 AND CAST(x AS BIGINT) < 500"

func speedProgram(t testing.TB, b *column.Batch) *Program {
	t.Helper()
	e, err := Parse(strings.Replace(speedFilter, "BIGINT", "LONG", 1))
	if err != nil {
		t.Fatal(err)
	}
	p, err := e.Compile(b.Schema, TableRules)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A filter of two comparisons and a cast, by row.
func BenchmarkFilter(b *testing.B) {
	rows := speedRows(1 << 20)
	p := speedProgram(b, rows)
	b.SetBytes(int64(rows.Len) * 16)
	for b.Loop() {
		if _, err := p.Rows(rows); err != nil {
			b.Fatal(err)
		}
	}
}

const duckScript = `
import sys, time, duckdb
n = int(sys.argv[1])
con = duckdb.connect()
con.execute("SET threads = 1")
con.execute("SET enable_progress_bar = false")
con.execute(f"CREATE TABLE t AS SELECT i * 7919 % 1000 AS a, (i * 104729 % 1000003) / 1000.0::DOUBLE AS x FROM range({n}) r(i)")
sql = "SELECT count(*) FROM t WHERE " + sys.argv[2].replace("CAST(x AS", "CAST(trunc(x) AS")
for line in sys.stdin:
    at = time.process_time()
    count = con.execute(sql).fetchone()[0]
    print(count, time.process_time() - at, flush=True)
`

// The same filter beside DuckDB, both on one thread and in turns: WEIR_EXPR_SPEED is the
// number of rows (10000000). It prints processor time, as other work on the machine
// stretches the other.
func TestFilterBesideDuckDB(t *testing.T) {
	testenv.Part(t, "speed")
	n, err := strconv.Atoi(os.Getenv("WEIR_EXPR_SPEED"))
	if err != nil {
		testenv.Missing(t, "WEIR_EXPR_SPEED does not say how many rows to filter (10000000)")
	}
	python := testenv.Python(t)
	duck := exec.Command(python, "-c", duckScript, strconv.Itoa(n), speedFilter)
	duck.Stderr = os.Stderr
	in, err := duck.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := duck.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := duck.Start(); err != nil {
		t.Fatal(err)
	}
	defer duck.Wait()
	defer in.Close()
	rows := speedRows(n)
	p := speedProgram(t, rows)
	ours, theirs, answers := time.Hour, time.Hour, bufio.NewScanner(out)
	for range 7 {
		at := processTime(t)
		found, err := p.Rows(rows)
		if err != nil {
			t.Fatal(err)
		}
		ours = min(ours, processTime(t)-at)
		if _, err := in.Write([]byte("\n")); err != nil {
			t.Fatal(err)
		}
		if !answers.Scan() {
			t.Fatal("DuckDB's process ended")
		}
		words := strings.Fields(answers.Text())
		seconds, err := strconv.ParseFloat(words[1], 64)
		if err != nil || words[0] != strconv.Itoa(len(found)) {
			t.Fatalf("%d rows, DuckDB finds %s (%v)", len(found), words[0], err)
		}
		theirs = min(theirs, time.Duration(seconds*float64(time.Second)))
	}
	t.Logf("%s over %d rows: ours %v, DuckDB %v, ratio %.2f", speedFilter, n, ours, theirs, ours.Seconds()/theirs.Seconds())
}

// processTime is the processor time that this process took so far.
func processTime(t testing.TB) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
