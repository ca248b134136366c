package udf

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
)

// held returns a runtime, and a function that ends it and returns its log.
func held(t *testing.T) (*Runtime, func() string) {
	var log bytes.Buffer
	r := new(Runtime)
	release := r.Hold(slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(release)
	return r, func() string {
		release()
		return log.String()
	}
}

// compute calls a function of one BIGINT, in which -1 stands for null. It returns the results or the error.
func compute(r *Runtime, f *Function, values ...int64) (string, error) {
	b := column.NewBatch(f.parameters)
	for _, x := range values {
		if b.Len++; x == -1 {
			b.Columns[0].AppendNull()
		} else {
			b.Columns[0].AppendLong(x)
		}
	}
	out, err := r.Computing(f)(b)
	if err != nil {
		return err.Error(), err
	}
	got := make([]any, out.Len)
	for i := range got {
		got[i] = out.Value(i)
	}
	return fmt.Sprint(got), nil
}

func TestWhatFunctionsTakeAndReturn(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Setenv(InterpreterVariable, testenv.Python(t))
	r, _ := held(t)
	const (
		ok = iota
		rows
		job
	)
	for _, c := range []struct {
		returns, parameter, body string
		outcome                  int
		want                     string
	}{
		{"BIGINT", "x", "x and x * 2", ok, "[2 <nil> 6]"},
		{"BIGINT RETURNS NULL ON NULL INPUT", "x: int", "x * 2", ok, "[2 <nil> 6]"},
		{"INT", "x: np.ndarray", "x * 0 + len(x)", ok, "[2 <nil> 2]"},
		{"DOUBLE", "x: 'npt.NDArray[np.int64]'", "np.where(x > 1, x, np.nan)", ok, "[NaN <nil> 3]"},
		{"BIGINT", "x: np.ma.MaskedArray", "x + x.filled(5).sum()", ok, "[10 <nil> 12]"},
		{"BIGINT", "x: pa.Array", "x.fill_null(0)", ok, "[1 0 3]"},
		{"STRING", "x: pa.Array", "x.cast(pa.large_string()).dictionary_encode()", ok, "[1 <nil> 3]"},
		{"BIGINT", "x: pd.Series", "x + 2**60", ok, "[1152921504606846977 <nil> 1152921504606846979]"},
		{"STRING", "x: pd.Series", "pd.Series(['a', np.nan, None], dtype=object)", ok, "[a <nil> <nil>]"},
		{"STRING", "x: np.ndarray", "np.where(x > 1, 'big', 'small')", ok, "[small <nil> big]"},
		{"DECIMAL(4,2)", "x: pa.Array", "[Decimal(2) / 3, 1, None]", ok, "[0.67 1.00 <nil>]"},
		{"BOOLEAN", "x", "np.float64(x or 0) > 1", ok, "[false false true]"},

		{"BIGINT", "x", "1.5", rows, "RETURNS bigint, but it returned the float 1.5"},
		{"BIGINT", "x", "True", rows, "the bool True"},
		{"DATE", "x", "7", rows, "the int 7"},
		{"STRING", "x", "b'a'", rows, "the bytes"},
		{"ARRAY<STRING>", "x", "'abc'", rows, "the str"},
		{"STRUCT<a: INT>", "x", "{'b': 1}", rows, "unknown field 'b'"},
		{"TINYINT", "x: np.ndarray", "x * 100", rows, "does not fit"},
		{"DECIMAL(4,2)", "x", "100", rows, "does not fit"},
		{"BIGINT", "x", "exit(3)", rows, "raised SystemExit"},
		{"BIGINT", "x", "1 // (x - 1)", rows, "raised ZeroDivisionError"},
		{"BIGINT", "x", "1 // (x - 1)", rows, "by zero\nTraceback (most recent call last):\n  File \"functions/f.sql\", line 4, in f\n    def f(x): return 1 // (x - 1)"},

		{"BIGINT", "x: pa.Array", "x[:1]", job, "it returned 1 values for 3 rows"},
		{"BIGINT", "x: np.ndarray", "x.sum()", job, "one int64 for 2 rows"},
		{"BIGINT", "x: np.ndarray", "x / 2", job, "an array of double"},
		{"DOUBLE", "x: np.ndarray", "np.ones((len(x), 2))", job, "shape (2, 2)"},
		{"BIGINT", "x, y", "x", job, "functions/f.sql:1: the function f has 1 parameters in SQL, and (x, y) in Python"},
		{"BIGINT", "x", "x +", job, "line 4"},
		{"BIGINT", "x", "x\nimport absent", job, "cannot be loaded: ModuleNotFoundError"},
	} {
		f := declare(t, nil, fmt.Sprintf("f(x BIGINT) RETURNS %s AS $$\nimport numpy as np, numpy.typing as npt, pandas as pd, pyarrow as pa\n"+
			"from decimal import Decimal\ndef f(%s): return %s\n$$", c.returns, c.parameter, c.body))
		r.Hold(slog.New(slog.DiscardHandler))()
		got, err := compute(r, f, 1, -1, 3)
		if !strings.Contains(got, c.want) || (err == nil) != (c.outcome == ok) || IsFailure(err) != (c.outcome == job) {
			t.Errorf("f(%s): %s as %s\n got %s (a failure: %t)\nwant %s", c.parameter, c.body, c.returns, got, IsFailure(err), c.want)
		}
	}
}

func TestBodyWithReturnRunsForEachRow(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Setenv(InterpreterVariable, testenv.Python(t))
	r, _ := held(t)
	f := declare(t, nil, `f(n BIGINT) RETURNS STRING AS $$
		def f(n): return 'inner'
		if n is None:
		    return 'none'
		return str(n)
	$$`)
	if got, _ := compute(r, f, 1, -1); got != "[1 none]" {
		t.Error(got)
	}
}

func TestProcessesAreSupervised(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Setenv(InterpreterVariable, testenv.Python(t))
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	t.Setenv(timeoutVariable, "5m")
	r, end := held(t)
	l := libraryOf(map[string]string{"n.txt": "40", "m.py": `
import os, sys, time
print("loaded")
N = int(open("n.txt").read())
seen = []
def f(x):
    os.write(1, b"noise \0\n")
    assert sys.stdin.read() == ""
    seen.append(x)
    if x < 3 and len(seen) > 1:  # the next process succeeds
        os.kill(os.getpid(), 9) if x == 1 else time.sleep(1000)
    if x == 9:
        os.abort()
    return N + x
`})
	f := declare(t, l, "f(x BIGINT) RETURNS BIGINT AS 'm.f'")
	for x := range int64(4) {
		if 4-x == 2 { // only the call that hangs has a short timeout
			pool, p := r.current().take(f, "")
			p.timeout /= 300
			pool.free <- p
		}
		if got, _ := compute(r, f, 4-x); got != fmt.Sprint([]int64{44 - x}) {
			t.Errorf("f(%d): %s", 4-x, got)
		}
	}
	for _, x := range []int64{9, 5} {
		if got, err := compute(r, f, x); !IsFailure(err) || !strings.Contains(got, "failed 3 times in a row: signal: aborted") {
			t.Errorf("f(%d): %s", x, got)
		}
	}
	log := end()
	if strings.Count(log, "line=loaded") != 5 || !strings.Contains(log, "noise") || !strings.Contains(log, "did not answer within 1s") {
		t.Errorf("the log is\n%s", log)
	}
	if left, _ := filepath.Glob(filepath.Join(temp, "weir-*")); left != nil {
		t.Errorf("%v are left", left)
	}
	if _, err := compute(r, f, 5); !IsFailure(err) {
		t.Errorf("after the release: %v", err)
	}
}

func TestEnvironmentIsBuiltOnce(t *testing.T) {
	testenv.QuickPart(t, "projects")
	testenv.Program(t, "python3")
	cache := t.TempDir()
	t.Setenv("WEIR_PYTHON_CACHE", cache)
	t.Setenv(InterpreterVariable, "")
	f := declare(t, &Library{Requirements: "six==1.16.0\n"}, "f(x BIGINT) RETURNS STRING AS $$ import six; return six.__version__ $$")
	var both sync.WaitGroup
	var logs [2]string
	for i := range logs {
		r, end := held(t)
		both.Go(func() {
			if got, _ := compute(r, f, 1); got != "[1.16.0]" {
				t.Error(got)
			}
			logs[i] = end()
		})
	}
	both.Wait()
	if log := logs[0] + logs[1]; strings.Count(log, "building the Python environment") != 1 {
		t.Errorf("the logs are\n%s", log)
	}

	r, _ := held(t)
	f = declare(t, &Library{Requirements: "six==0.0.0\n"}, "f(x BIGINT) RETURNS INT AS 'm.f'")
	if got, err := compute(r, f, 1); !IsFailure(err) || !strings.Contains(got, "pip cannot install") || !strings.Contains(got, "six==0.0.0") {
		t.Error(got)
	}
	entries, err := os.ReadDir(cache)
	if folders := slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() }); err != nil || len(folders) != 1 {
		t.Errorf("the cache has %v, %v", folders, err)
	}
}

func TestMissingPython(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv(InterpreterVariable, "")
	r, _ := held(t)
	if got, err := compute(r, declare(t, nil, "f(x BIGINT) RETURNS INT AS 'm.f'"), 1); !IsFailure(err) || !strings.Contains(got, "install python3") {
		t.Error(got)
	}
}
