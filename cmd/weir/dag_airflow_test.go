package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// Tasks of Airflow files see what they saw in Airflow 3.3. Each file has one task that fails.
func TestRecordedAirflowBehaviour(t *testing.T) {
	needsPython(t)
	dir, err := filepath.Abs("../../schedule/airflow/testdata/behaviour")
	rig.Check(t, err)
	out := filepath.Join(t.TempDir(), "out")
	t.Setenv("OUT", out)
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	c := startGuarded(t, node.Options{})
	for name, conf := range map[string][]string{"core": {"--", "file=a.csv", "region=eu"}, "providers": nil} {
		rig.Check(t, os.WriteFile(out, nil, 0o600))
		c.ok("dag", "submit", filepath.Join(dir, name+".py"))
		c.refuses("a key of dag_run.conf", "dag", "run", name, "--", "${secret:x}=1")
		c.ok(append([]string{"dag", "run", name}, conf...)...)
		c.awaitEnd(name)
		if runs := c.ok("dag", "runs", name); !strings.Contains(runs, "failed") || strings.Contains(runs, "running") {
			t.Errorf("%s has these runs, want a failed one:\n%s", name, runs)
		}
		seen, err := os.ReadFile(out)
		rig.Check(t, err)
		want, err := os.ReadFile(filepath.Join(dir, name+".txt"))
		rig.Check(t, err)
		if got := strings.Join(slices.Sorted(strings.Lines(string(seen))), ""); got != string(want) {
			t.Errorf("%s: got\n%swant\n%s%s", name, got, want, c.ok("dag", "runs", name, "last"))
		}
	}
}
