package jobs

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/test/rig"
)

func TestIndexFollowsItsProject(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p := newSinkProject(t)
	client := must(api.NewClient(api.Options{Addresses: []string{p.cluster.address}}))(t)
	p.send("1=10 2=5")
	for _, tt := range []struct{ view, columns, lag, send, steps, want string }{
		{"a", "sum(v) AS s", "1m", "", "[create gold.a.i]", "i [[1 10]]"},
		{"a", "sum(v) AS s", "1m", "1=1", "[]", "i [[1 11]]"},
		{"a", "sum(2 * v) AS s", "2m", "", "[change gold.a.i]", "i [[1 22]]"},
		{"a", "sum(v) AS s, max(v) AS m", "2m", "", "[]", "i [[1 11 10]]"},
		{"b", "sum(v) AS s, max(v) AS m", "2m", "", "[create gold.b.i remove gold.a.i]", "i [[1 11 10]]"},
		{"b", "sum(v) AS s, max(v) AS m", "", "", "[remove gold.b.i]", " [[1 11 10]]"},
	} {
		text := fmt.Sprintf("CREATE MATERIALIZED VIEW gold.%s AS SELECT id, %s FROM n GROUP BY id;\n", tt.view, tt.columns)
		if tt.lag != "" {
			text += fmt.Sprintf("CREATE INDEX i ON gold.%s (id) WITH (max_lag = '%s')", tt.view, tt.lag)
		}
		p.Write("serve.sql", pairsTable+text)
		var plan project.Plan
		rig.Check(t, json.Unmarshal(must(p.tryApply("--yes"))(t), &plan))
		var steps []any
		for _, s := range plan.Steps {
			if s.Kind == "index" {
				steps = append(steps, s.Action, s.Name)
			}
		}
		if got := fmt.Sprint(steps); got != tt.steps {
			t.Errorf("%s\nhas the steps %s, want %s", text, got, tt.steps)
		}
		p.send(tt.send)
		testenv.Within(t, testenv.Patience, text, func() error {
			request := api.LookupRequest{Columns: []string{"id"}, Keys: [][]json.RawMessage{{[]byte("1")}}}
			found, err := client.Lookup(t.Context(), "gold", tt.view, request)
			if got := fmt.Sprintf("%s %s", found.Index, found.Rows.Rows); got != tt.want {
				return fmt.Errorf("got %q (%v), want %q", got, err, tt.want)
			}
			return nil
		})
	}
}
