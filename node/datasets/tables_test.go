package datasets

import (
	"maps"
	"testing"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
)

func TestSameTable(t *testing.T) {
	r := &Resolver{Root: "/lake"}
	for other, want := range map[string]bool{
		"gold/orders": true, "Gold.Orders": true, "/lake/gold/orders": true, "file:///lake/gold/orders": true,
		"orders": false, "gold.order": false, "/elsewhere/gold/orders": false, "s3://b/gold/orders": false,
	} {
		if got := r.SameTable("gold.orders", other); got != want {
			t.Errorf("gold.orders and %s are the same table: %v, want %v", other, got, want)
		}
	}
	if !r.SameTable("default.orders", "orders") {
		t.Error("a table without a database is not in the default one")
	}
}

// A driver gets the values of secrets and the place of a table that has yet to move. The graph stays as it is.
func TestEnv(t *testing.T) {
	t.Setenv("SHOP_KEY", "hunter2hunter2")
	r := &Resolver{Root: "/lake", Secrets: secret.New("")}
	r.Revealed = func(own map[string]string) (map[string]string, error) { return own, nil }
	options := map[string]string{view.TableOption: "gold/new", "key": "env:SHOP_KEY"}
	s := jobmanager.Submission{Places: map[string]string{"gold.new": "gold.old"}}
	sink := &dataflow.Connector{Kind: delta.Kind, Options: maps.Clone(options)}
	s.Graph.Operators = []dataflow.Operator{{Name: "out", Kind: dataflow.KindSink, Connector: sink}}
	env, err := r.Env(&s, "out")
	want := map[string]string{view.TableOption: "gold.old", "key": "hunter2hunter2"}
	if err != nil || !maps.Equal(env.Connector.Options, want) {
		t.Errorf("got %v, %v; want %v", env.Connector.Options, err, want)
	}
	if got := s.Graph.Operators[0].Connector.Options; !maps.Equal(got, options) {
		t.Errorf("the graph has the options %v now", got)
	}
}
