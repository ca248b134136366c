package lint

import (
	"path"
	"slices"
	"testing"
)

// The planner of projects is a pure function of its facts.
func TestProjectPlannerHasNoContextAndNoClock(t *testing.T) {
	impure := append([]string{"context", "crypto/rand", "math/rand/v2", module + "/internal/clock"}, io...)
	var bad []string
	seen := 0
	for _, f := range mustFiles(t) {
		if plans, _ := path.Match("project/plan*.go", f.path); !plans || f.test {
			continue
		}
		seen++
		for _, imported := range importNames(f.ast) {
			if slices.Contains(impure, imported) {
				bad = append(bad, f.path+" imports "+imported)
			}
		}
	}
	if seen == 0 {
		t.Fatal("no file of the planner was found")
	}
	report(t, "the planner does no I/O. Cure: add a question to project/facts.go", bad)
}
