package jobs

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
)

// cpuTime returns that of this process and of its children that have ended.
func cpuTime(p *pythonProject) (total time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		rig.Check(p.t, syscall.Getrusage(who, &u))
		total += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return total
}

// BenchmarkStreamingJob runs a job from a Delta table to a view, whose score is computed by SQL, by NumPy, or row by row.
// Its CPU time includes the start of the cluster and of Python.
func BenchmarkStreamingJob(b *testing.B) {
	usePython(b)
	b.Setenv("TMPDIR", b.TempDir())
	folders := filepath.Join(os.TempDir(), "weir-python-*")
	const (
		inSQL     = "1 / (1 + exp(-0.01 * x - 0.5 * y))"
		filter    = "SELECT 1 AS n FROM STREAM input WHERE %s <= 0.5"
		aggregate = "SELECT count_if(s <= 0.5) AS n FROM (SELECT %s AS s FROM STREAM input)"
	)
	for _, c := range []struct {
		name, score string
		rows        int
		query       string
	}{
		{"filter/sql", inSQL, 10e6, filter}, {"filter/numpy", "by_column(x, y)", 10e6, filter}, {"filter/row", "by_row(x, y)", 2e6, filter},
		{"aggregate/sql", inSQL, 10e6, aggregate}, {"aggregate/numpy", "by_column(x, y)", 10e6, aggregate}, {"aggregate/row", "by_row(x, y)", 2e6, aggregate},
	} {
		b.Run(c.name, func(b *testing.B) {
			var used time.Duration
			for range b.N {
				p := newPythonProject(b, "functions/f.sql", `
CREATE FUNCTION by_column(x DOUBLE, y DOUBLE) RETURNS DOUBLE LANGUAGE PYTHON AS $$
import numpy as np
def by_column(x: np.ndarray, y: np.ndarray): return 1 / (1 + np.exp(-0.01 * x - 0.5 * y))
$$;
CREATE FUNCTION by_row(x DOUBLE, y DOUBLE) RETURNS DOUBLE LANGUAGE PYTHON AS $$
import math
def by_row(x, y): return 1 / (1 + math.exp(-0.01 * x - 0.5 * y))
$$`, "j.sql", "CREATE MATERIALIZED VIEW scores AS "+fmt.Sprintf(c.query, c.score))
				s := p.session(sql.Options{})
				p.expect(s, fmt.Sprintf("CREATE TABLE input AS SELECT range %% 1000 / 1 AS x, range %% 7 / 1 AS y FROM range(%d)", c.rows), "")
				before := cpuTime(p)
				if failure := p.run("j.sql", 1); failure != "" {
					b.Fatal(failure)
				}
				// Python's time counts once it has ended, and then its folder is removed.
				for left, _ := filepath.Glob(folders); left != nil; left, _ = filepath.Glob(folders) {
					runtime.Gosched()
				}
				used += cpuTime(p) - before
				p.expect(s, "SELECT sum(n) FROM scores", fmt.Sprintf("[%d]", c.rows/7000+1)) // x and y are both 0 in these
			}
			b.ReportMetric(float64(b.N*c.rows)/used.Seconds(), "rows/cpu-s")
		})
	}
}
