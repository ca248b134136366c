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
