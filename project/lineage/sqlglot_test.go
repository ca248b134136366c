package lineage

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

func TestColumnsAgreeWithSQLGlot(t *testing.T) {
	testenv.Part(t, "projects")
	python, err := exec.Command(filepath.Join(testenv.Root(t), "deploy/real/py.sh"), "lineage").Output()
	if err != nil {
		testenv.Missing(t, "deploy/real/py.sh lineage fails: %v", err)
	}
	cmd := exec.Command(strings.TrimSpace(string(python)), "testdata/sqlglot_lineage.py")
	cmd.Stderr = os.Stderr
	text, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name, Query string
		Schema      map[string]string
		Inputs      []string
		Columns     [][]string
	}
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) < 100 {
		t.Fatalf("%d cases: %v", len(cases), err)
	}
	compared := 0
	for _, c := range cases {
		var targets []string
		for i := range c.Columns {
			targets = append(targets, fmt.Sprint("c", i))
		}
		outputs, _, reads, unknown := catalogOf(c.Schema).OfDAG(dagOf("INSERT INTO result (" + strings.Join(targets, ", ") + ") " + c.Query))
		if unknown != nil || !slices.Equal(texts(reads), c.Inputs) {
			t.Errorf("%s reads %s, and for sqlglot %s; %q", c.Name, reads, c.Inputs, unknown)
			continue
		}
		for i, want := range c.Columns {
			var got []string
			for _, from := range outputs[0].Columns[i].From {
				got = append(got, Label(from))
			}
			slices.Sort(got)
			if compared++; !slices.Equal(got, want) {
				t.Errorf("column %d of %s comes from %s, and for sqlglot from %s", i+1, c.Name, got, want)
			}
		}
	}
	t.Logf("compared %d columns of %d queries", compared, len(cases))
}
