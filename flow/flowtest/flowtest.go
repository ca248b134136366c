// Package flowtest runs the tests of flows and SQL jobs, without any server: weir test does.
//
// Concurrency: calls share nothing. Durability: none.
package flowtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/panictest"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

// A Result is what came of one test.
type Result struct {
	Name string `json:"name"`
	Line int    `json:"line"`
	Says string `json:"says"` // what is wrong, a line each; "" if the test passed
}

// A Job is a flow or an SQL job.
type Job interface {
	Cases() ([]flow.Case, error)
	TestJob(params map[string]string) (spi.Job, error)
	Marks() []string
	Python() *udf.Runtime
}

// Run runs all tests of a flow.
func Run(f *flow.Flow) ([]Result, error) { return RunJob(f) }

// RunJob runs all tests of a job.
func RunJob(f Job) ([]Result, error) {
	cases, err := f.Cases()
	if err != nil {
		return nil, err
	}
	defer f.Python().Close()
	var out []Result
	for _, c := range cases {
		says, err := run(f, c)
		if err != nil {
			says = append(says, err.Error())
		}
		out = append(out, Result{c.Name, c.Line, strings.Join(says, "\n")})
	}
	return out, nil
}

// Files fails t where a flow in one of the files that match a pattern does not pass its tests.
// Those whose name begins with "fails" must not pass.
func Files(t testing.TB, pattern string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %d files: %v", pattern, len(files), err)
	}
	for _, file := range files {
		text, err := charset.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var results []Result
		f, err := flow.Parse(file, text)
		if err == nil {
			results, err = Run(f)
		}
		if err != nil || len(results) == 0 {
			t.Errorf("%s: %d tests: %v", file, len(results), err)
		}
		for _, r := range results {
			if fails := strings.HasPrefix(r.Name, "fails"); (r.Says == "") == fails {
				t.Errorf("%s:%d: %s: %s", file, r.Line, r.Name, r.Says)
			}
		}
	}
}

// run returns what is not as the test wants it.
func run(f Job, c flow.Case) (says []string, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	job, err := testJob(f, c)
	if err != nil {
		return nil, err
	}
	h := Start(joblog.NewContext(context.Background(), slog.Default()), job) // what scripts and Python functions print
	for _, source := range slices.Sorted(maps.Keys(c.Given)) {
		streamtest.PushAll(h, source, c.Given[source])
	}
	h.Drain()
	for _, sink := range slices.Sorted(maps.Keys(c.Expect)) {
		rows := streamtest.Rows[flow.Row](h, sink)
		if c.Final {
			if rows, err = remaining(rows); err != nil {
				return says, err
			}
			if key := c.Keys[sink]; key != nil {
				rows = lastByKey(rows, key)
			}
		}
		for _, s := range compare(c.Expect[sink], f.Marks(), rows) {
			if len(c.Expect) > 1 {
				s = sink + ": " + s
			}
			says = append(says, s)
		}
	}
	rejected := streamtest.Rows[flow.Row](h, flow.Refused)
	differences := refused(c.Refused, rejected)
	if differences != nil && refused(c.Refused, oncePerRecord(c, rejected)) == nil {
		slog.Warn("the job reads a table several times, and rejects a bad record each time: "+
			"repeat its reason under refused to end this warning", "test", c.Name)
		differences = nil
	}
	return append(says, differences...), nil
}

// testJob returns the job with the clock of a test.
func testJob(f Job, c flow.Case) (spi.Job, error) {
	type clocked interface {
		TestJobAt(params map[string]string, now int64) (spi.Job, error)
	}
	if c.Now.IsZero() {
		return f.TestJob(c.Params)
	}
	if f, ok := f.(clocked); ok {
		return f.TestJobAt(c.Params, c.Now.UnixMicro())
	}
	return nil, errors.New("the clock of this job cannot be fixed: remove now")
}

// oncePerRecord leaves out the rejections of a given record by further scans of its table. Release c49e4537 had none,
// so its tests do not list them.
func oncePerRecord(c flow.Case, rejected []flow.Row) (rows []flow.Row) {
	given, seen := map[string]int{}, map[string]int{}
	for _, records := range c.Given { // each scan of a table is a source that is given all its records
		counts := map[string]int{}
		for _, r := range records {
			text := string(r)
			counts[text]++
			given[text] = max(given[text], counts[text])
		}
	}
	for _, row := range rejected {
		text := row.Value(2).Text()
		seen[text]++
		if given[text] == 0 || seen[text] <= given[text] {
			rows = append(rows, row)
		}
	}
	return rows
}

// remaining returns the rows that are left when each retraction has taken back an equal row.
func remaining(changes []flow.Row) (rows []flow.Row, err error) {
	gone := map[string]int{}
	for _, r := range changes {
		if r.Gone() {
			gone[r.String()]++
		}
	}
	for _, r := range changes {
		if r.Gone() {
			continue
		}
		if r.Change = dataflow.Insert; gone[r.String()] == 0 {
			rows = append(rows, r)
		} else {
			gone[r.String()]--
		}
	}
	for _, row := range slices.Sorted(maps.Keys(gone)) {
		if gone[row] > 0 {
			return nil, fmt.Errorf("a row is deleted that was not there: %s", row)
		}
	}
	return rows, nil
}

// lastByKey returns the last row of each key, which is what a table with that primary key has.
func lastByKey(rows []flow.Row, columns []string) (last []flow.Row) {
	at := map[string]int{}
	for _, r := range rows {
		var key []byte
		for _, name := range columns {
			key = r.AppendKeyPart(key, r.Batch.Schema.Index(name))
		}
		if i, ok := at[string(key)]; ok {
			last[i] = r
		} else {
			at[string(key)], last = len(last), append(last, r)
		}
	}
	return last
}

// compare finds each row that is wanted, in any order: keys have none. What is left on both
// sides is told pair by pair.
func compare(want *yaml.Node, marks []string, rows []flow.Row) (says []string) {
	json, err := formats.Codec("json", rowType)
	if err != nil {
		return []string{err.Error()}
	}
	var got []string
	spare := map[string][]string{} // the fields of a row that need not be expected
	for i := range rows {
		text, err := json.Append(nil, spi.Pointer(&rows[i]))
		if err != nil {
			return []string{err.Error()}
		}
		got, spare[string(text)] = append(got, string(text)), marks
		if rows[i].Gone() {
			spare[string(text)] = valueFields(text)
		}
	}
	differs := func(want *yaml.Node, got string) string { return flow.Differs(want, []byte(got), spare[got]...) }
	var missing []int
	for i, w := range want.Content {
		k := slices.IndexFunc(got, func(text string) bool { return differs(w, text) == "" })
		if k < 0 {
			missing = append(missing, i)
		} else {
			got = slices.Delete(got, k, k+1)
		}
	}
	for k, i := range missing {
		if k < len(got) {
			says = append(says, fmt.Sprintf("row %d: %s. The row is %s", i+1, differs(want.Content[i], got[k]), got[k]))
		} else {
			says = append(says, fmt.Sprintf("row %d is missing", i+1))
		}
	}
	for _, text := range got[min(len(got), len(missing)):] {
		says = append(says, "a row is not expected: "+text)
	}
	return says
}

// valueFields returns the fields of a delete, except for the one that says that it is one.
func valueFields(text []byte) []string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return nil
	}
	delete(fields, record.KindField)
	return slices.Collect(maps.Keys(fields))
}

func refused(want []string, rows []flow.Row) (says []string) {
	for i := range max(len(rows), len(want)) {
		switch {
		case i >= len(rows):
			says = append(says, fmt.Sprintf("no record was refused because of %q", want[i]))
		case i >= len(want):
			says = append(says, fmt.Sprintf("a record was refused: %s. The record is %s. Correct it, or list the reason "+
				"under refused in the test", rows[i].Value(1).Text(), rows[i].Value(2).Text()))
		case !strings.Contains(rows[i].Value(1).Text(), want[i]):
			says = append(says, fmt.Sprintf("refused because %q, not because of %q", rows[i].Value(1).Text(), want[i]))
		}
	}
	return says
}

var rowType = reflect.TypeFor[flow.Row]()

// Start returns a harness outside of a Go test. Where that would fail the test, it panics with the message,
// or with a *streamtest.OperatorError.
func Start(ctx context.Context, job spi.Job, options ...streamtest.Option) *streamtest.Harness {
	return streamtest.Run(panictest.New(ctx), job, options...)
}
