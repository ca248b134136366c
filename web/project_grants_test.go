package web

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/starter"
)

func TestClosedProject(t *testing.T) {
	t.Parallel()
	c, ctx, dir := newConsole(t, node.Options{}), t.Context(), t.TempDir()
	apply := func(as *api.Client, grants string) (details string, err error) {
		file, err := config.Parse(dir, []byte("project: shop\ntables: {gold.t: {columns: {id: long}}}\n"+
			"environments: {prod: {cluster: '127.0.0.1:1', "+grants+"}}\n"))
		noError(t, err)
		loaded, err := project.Load(ctx, builtin.Connectors(), file, project.Options{Environment: "prod"})
		noError(t, err)
		plan, err := project.NewPlan(ctx, loaded, as, nil)
		noError(t, err)
		for _, s := range plan.Steps {
			if s.Kind == "grants" {
				details = strings.Join(s.Details, "; ") + s.Refused
			}
		}
		return details, plan.Apply(ctx, project.Version{}, func(*project.Step) {})
	}
	read := func(as *api.Client, table string) error {
		return errorOf(as.TableRows(ctx, "gold", table, api.TableRowsRequest{}))
	}
	const granted = "closed: true, grants: {gold.t: {select: operator}}"
	if got, err := apply(c.submitter, granted); err == nil || !strings.Contains(got, "neither an admin nor the owner") {
		t.Fatalf("a submitter closes a database: %s, %v", got, err)
	}
	if got, err := apply(c.admin, "grants: {gold: {select: nobody}}"); err == nil || !strings.Contains(got, "unknown") {
		t.Fatalf("a grant to an unknown name: %s, %v", got, err)
	}
	got, err := apply(c.admin, granted)
	wantJSON(t, got, err, `"close DATABASE gold; GRANT SELECT ON TABLE gold.t TO operator"`)
	got, err = apply(c.admin, granted)
	wantJSON(t, got, err, `""`)
	writeTable(t, filepath.Join(c.lake, "gold", "later"), "a")
	noError(t, read(c.operator, "t"))
	wantCode(t, "another table", read(c.operator, "later"), api.Forbidden)
	wantCode(t, "another user", read(c.submitter, "t"), api.Forbidden)

	got, err = apply(c.admin, "closed: false")
	wantJSON(t, got, err, `"REVOKE SELECT ON TABLE gold.t FROM operator"`)
	wantCode(t, "a removed grant", read(c.operator, "t"), api.Forbidden)
}

// The environment that weir init offers closes all that the project writes, and so does one that inherits from it.
func TestStarterIsClosedInProduction(t *testing.T) {
	testenv.Part(t, "faults")
	b, err := broker.Start(broker.Options{})
	noError(t, err)
	defer b.Close()
	settings := map[string]string{"connections.kafka.default.bootstrap.servers": b.Addr()}
	c, _ := newAuthor(t, node.Options{Settings: settings}, nil)
	ctx, dir := t.Context(), t.TempDir()
	noError(t, errorOf(starter.Create(dir)))
	text, err := os.ReadFile(filepath.Join(dir, config.FileName))
	noError(t, err)
	edited := strings.ReplaceAll(string(text), "\n  # ", "\n  ") + "  staging: {cluster: '127.0.0.1:1', inherit: prod}\n"
	file, err := config.Parse(dir, []byte(edited))
	noError(t, err)
	loaded, err := project.Load(ctx, builtin.Connectors(), file, project.Options{Environment: "staging"})
	noError(t, err)
	plan, err := project.NewPlan(ctx, loaded, c.admin, noUploads{})
	noError(t, err)
	var details []string
	for _, s := range plan.Steps {
		if s.Kind == "grants" {
			details = s.Details
		}
	}
	wantJSON(t, details, nil, `["close DATABASE bronze","close DATABASE gold","close DATABASE quarantine",`+
		`"close DATABASE silver","close TOPIC orders","GRANT SELECT ON DATABASE gold TO GROUP analysts"]`)
}

// noUploads lets a test plan a project with jobs. The plan then cannot check their outside systems, which it tolerates.
type noUploads struct{ project.Operations }

func (noUploads) Upload(context.Context, *project.Job) (string, error) { return "absent", nil }
