package node

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A job reads and writes tables by the rights of who submits it, however it names them.
func TestRightsOfJobs(t *testing.T) {
	lake := t.TempDir()
	names, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	guard := access.NewGuard(access.Options{
		Lake: lake, Connectors: builtin.Connectors, Plans: packPlans{connectors: builtin.Connectors},
	})
	graph := func(kind dataflow.OpKind, path string) *jobmanager.Submission {
		return &jobmanager.Submission{Graph: dataflow.Graph{Operators: []dataflow.Operator{{Name: "orders", Kind: kind, Connector: &dataflow.Connector{Kind: delta.Kind, Options: map[string]string{"path": path}}}}}}
	}
	anna := token.WithCaller(t.Context(), token.Caller{Name: "anna", Role: token.Submitter})
	if err := guard.MayTouch(anna, graph(dataflow.KindSink, "silver/orders")); err != nil {
		t.Errorf("a lake without rights: %v", err)
	}
	root := catalog.Person{Name: "root", Admin: true}
	for _, database := range []string{"silver", "gold"} {
		if err := names.Create(t.Context(), catalog.Entry{Database: database}); err != nil {
			t.Fatal(err)
		}
		if err := names.ChangeRights(t.Context(), root, database, func(g *catalog.Grants) { g.Owner = "bob"; g.Grant([]string{"carl"}, catalog.AllRights) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := names.ChangeRights(t.Context(), root, "gold", func(g *catalog.Grants) { g.Grant([]string{"anna"}, []catalog.Right{catalog.Select, catalog.Modify}) }); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		kind       dataflow.OpKind
		path, want string
	}{
		{dataflow.KindSink, "silver/orders", `operator "orders" writes silver.orders: anna has no right to modify in database silver: bob or an admin can say GRANT MODIFY ON TABLE silver.orders TO anna`},
		{dataflow.KindSink, "silver.orders", "GRANT MODIFY ON TABLE silver.orders"},
		{dataflow.KindSink, lake + "/silver/orders", "GRANT MODIFY ON TABLE silver.orders"},
		{dataflow.KindSink, "file://" + lake + "/gold/../silver/orders", "GRANT MODIFY ON TABLE silver.orders"},
		{dataflow.KindSink, "silver/{table}", "GRANT MODIFY ON DATABASE silver"},
		{dataflow.KindSink, "{table}", ""},
		{dataflow.KindSink, "{table}.new", "say which one it is"},
		{dataflow.KindSource, "Silver/deep/orders", `reads Silver.deep.orders: anna has no right to select in database silver`},
		{dataflow.KindSource, "gold/orders", ""},
		{dataflow.KindSink, "gold/orders", "GRANT CREATE ON DATABASE gold"}, // there is no such table
		{dataflow.KindSink, "bronze/orders", ""},
		{dataflow.KindSink, "orders", ""},
		{dataflow.KindSink, "/elsewhere/silver/orders", "files.allow"},
	} {
		g := graph(tt.kind, tt.path)
		if strings.Contains(tt.path, "{") {
			g.Graph.Operators[0].Connector.Kind = delta.MirrorKind
		}
		if err := guard.MayTouch(anna, g); tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s %s: %v, want %s", tt.kind, tt.path, err, tt.want)
		}
		ownerMayNot := tt.path == "{table}.new" || tt.want == "files.allow" || strings.Contains(tt.path, "..")
		for _, who := range []token.Caller{{Name: "bob", Role: token.Submitter}, {Name: "anyone", Role: token.Admin}} {
			if err := guard.MayTouch(token.WithCaller(t.Context(), who), g); err != nil && (who.Role == token.Admin || !ownerMayNot) {
				t.Errorf("%s: %v", who.Name, err)
			}
		}
		if err := guard.MayTouch(t.Context(), g); err != nil {
			t.Errorf("who starts the cluster: %v", err)
		}
	}
	packed := filepath.Join(lake, "f.weir")
	text := []byte("flow: f\nsource: {files: {path: in, format: json}}\nsteps: [{name: people, enrich: {by: id, table: silver.people, add: {name: string}}}, {select: [name]}]\nsink: {kafka: out, failover: {delta: silver.spare}}\n")
	if err := pack.WriteText(packed, pack.Text{Kind: pack.KindFlow, Name: "f", Content: text}, ""); err != nil {
		t.Fatal(err)
	}
	if err := guard.MayTouch(anna, &jobmanager.Submission{Request: jobmanager.Request{Pack: packed}, PackHash: "f"}); err == nil || !strings.Contains(err.Error(), "the flow looks into silver.people: anna has no right to select") {
		t.Errorf("a flow that looks into a table: %v", err)
	} else if !strings.Contains(err.Error(), "the flow writes silver.spare: anna has no right to modify") {
		t.Errorf("a flow whose failover is a table: %v", err)
	}
	if err := guard.MayTouch(anna, &jobmanager.Submission{Request: jobmanager.Request{Pack: sqlPack(t, generatedView)}, PackHash: "v"}); err == nil || !strings.Contains(err.Error(), "writes silver.v: anna has no right to modify") {
		t.Errorf("an SQL job with a view: %v", err)
	}
}

// Overriding a Kafka connection needs a grant on its secrets with exactly these connectors.
func TestConnectorsThatUseKafka(t *testing.T) {
	got := access.NewGuard(access.Options{Connectors: builtin.Connectors}).LakeAccess(t.Context()).KafkaKinds
	if want := []string{"flume_kafka", "kafka", "kafka_archive"}; !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The table of an archive is closed with its topic, and nobody fills it who could not write those records to the topic.
func TestRightsOfArchives(t *testing.T) {
	lake := t.TempDir()
	names, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	err = names.Grant(t.Context(), catalog.Person{Name: "root", Admin: true},
		catalog.Change{On: catalog.OnTopic("orders"), Rights: []catalog.Right{catalog.Select}, Grantees: []string{"anna"}})
	if err != nil {
		t.Fatal(err)
	}
	guard := access.NewGuard(access.Options{
		Lake: lake, Connectors: builtin.Connectors, Plans: packPlans{connectors: builtin.Connectors},
		Settings: map[string]string{"connections.kafka.default.bootstrap.servers": "kafka:9092"},
	})
	for _, tt := range []struct {
		user, kind string
		options    map[string]string
		want       string
	}{
		{"anna", "kafka_archive", map[string]string{"topics": "orders"}, ""},
		{"anna", "kafka_archive", map[string]string{"topics": "orders", "connection": "own"}, "lacks MODIFY"},
		{"bob", "kafka_archive", map[string]string{"topics": "orders"}, "lacks SELECT"},
		{"bob", delta.Kind, map[string]string{"path": "_archive/orders"}, "only an admin"},
		{"bob", delta.Kind, map[string]string{"path": lake + "/_archive/orders"}, "only an admin"},
	} {
		connector := &dataflow.Connector{Kind: tt.kind, Options: tt.options}
		source := dataflow.Operator{Kind: dataflow.KindSource, Connector: connector}
		ctx := token.WithCaller(t.Context(), token.Caller{Name: tt.user, Role: token.Submitter})
		err := guard.MayTouch(ctx, &jobmanager.Submission{Graph: dataflow.Graph{Operators: []dataflow.Operator{source}}})
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %s %v: %v, want %q", tt.user, tt.kind, tt.options, err, tt.want)
		}
	}
}
