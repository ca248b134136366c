package jobs

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/project/sqljob"
)

// Every example SQL job passes its own tests.
func TestSQLExamples(t *testing.T) {
	files, err := filepath.Glob("../../examples/sql/*.sql")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files: %v", len(files), err)
	}
	for _, file := range append(files, "../../examples/retail/project/sql/sales.sql") {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			job, err := sqljob.Compile(t.Context(), file, text, sqljob.Options{Connectors: builtin.Connectors(), Lake: func(context.Context) (string, error) { return t.TempDir(), nil }})
			if err != nil {
				t.Fatal(err)
			}
			results, err := flowtest.RunJob(job)
			if err != nil || len(results) == 0 {
				t.Errorf("%d tests: %v", len(results), err)
			}
			for _, r := range results {
				if r.Says != "" {
					t.Errorf("line %d: %s: %s", r.Line, r.Name, r.Says)
				}
			}
		})
	}
}

// A test of an SQL job sees what an output table with a primary key would have.
func TestCasesSeeTheLastRowOfAKey(t *testing.T) {
	const text = `CREATE TABLE s (a INT, b INT) WITH ('connector' = 'kafka', 'topic' = 's');
CREATE TABLE v (k INT, b INT, PRIMARY KEY (k) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'v', 'key.format' = 'json', 'value.format' = 'json');
INSERT INTO v SELECT * FROM s`
	const tests = `tests:
  - name: last
    given: {s: &rows [{a: 1, b: 1}, {a: 2, b: 1}, {a: 1, b: 2}]}
    expect: {v: [{k: 1, b: 2}, {k: 2, b: 1}]}
  - name: all
    given: {s: *rows}
    expect: {v: [{k: 1, b: 1}, {k: 1, b: 2}, {k: 2, b: 1}]}
`
	file := filepath.Join(t.TempDir(), "j.sql")
	if err := os.WriteFile(sqljob.TestFile(file), []byte(tests), 0o600); err != nil {
		t.Fatal(err)
	}
	job, err := sqljob.Compile(t.Context(), file, []byte(text), sqljob.Options{Connectors: builtin.Connectors()})
	if err != nil {
		t.Fatal(err)
	}
	results, err := flowtest.RunJob(job)
	if err != nil || len(results) != 2 || results[0].Says != "" || results[1].Says == "" {
		t.Errorf("got %+v, %v; want only the second test to fail", results, err)
	}
}
