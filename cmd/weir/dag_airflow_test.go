package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
)

// Tasks of Airflow files see what they saw in Airflow 3.3. Each file has one task that fails.
func TestRecordedAirflowBehaviour(t *testing.T) {
	testenv.Program(t, "python3")
	dir, err := filepath.Abs("../../schedule/airflow/testdata/behaviour")
	noError(t, err)
	out := filepath.Join(t.TempDir(), "out")
	t.Setenv("OUT", out)
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	c := startSaving(t, node.Options{Dir: t.TempDir()})
	for name, conf := range map[string][]string{"core": {"--", "file=a.csv", "region=eu"}, "providers": nil} {
		noError(t, os.WriteFile(out, nil, 0o600))
		c.ok("dag", "submit", filepath.Join(dir, name+".py"))
		c.refused("a key of dag_run.conf", "dag", "run", name, "--", "${secret:x}=1")
		c.ok(append([]string{"dag", "run", name}, conf...)...)
		c.await("the end of the run", func() bool {
			runs := c.ok("dag", "runs", name)
			return strings.Contains(runs, "failed") && !strings.Contains(runs, "running")
		})
		seen, err := os.ReadFile(out)
		noError(t, err)
		want, err := os.ReadFile(filepath.Join(dir, name+".txt"))
		noError(t, err)
		if got := strings.Join(slices.Sorted(strings.Lines(string(seen))), ""); got != string(want) {
			t.Errorf("%s: got\n%swant\n%s%s", name, got, want, c.ok("dag", "runs", name, "last"))
		}
	}
}
