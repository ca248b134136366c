package web

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// A rebuild in the background shows its failure, excludes a second one, and is finished by the next leader.
func TestRebuildDatasets(t *testing.T) {
	t.Parallel()
	ctx, dir, exit := t.Context(), t.TempDir(), filepath.Join(t.TempDir(), "exit")
	var c *node.Cluster
	var client *api.Client
	lead := func() {
		var err error
		c, err = node.Start(ctx, node.Options{Dir: dir})
		noError(t, err)
		client = Client(New(c, Options{}))
	}

	taskIs := func(phase book.Phase) func() bool {
		return func() bool {
			run, err := client.Run(ctx, "d", "last")
			return err == nil && run.Tasks[0].Phase == phase
		}
	}
	unfinished := func() (cause string, is bool) {
		status, err := client.ProjectStatus(ctx, "shop")
		noError(t, err)
		if i := slices.IndexFunc(status.Problems, func(p api.Problem) bool { return p.Kind == api.RebuildUnfinished }); i >= 0 {
			return status.Problems[i].Cause, true
		}
		return "", false
	}
	rebuild := func(dataset string, dry bool) (api.RebuildPlan, error) {
		return client.RebuildDatasets(ctx, api.RebuildDatasetsRequest{Datasets: []string{dataset}, DryRun: dry})
	}
	lead()
	defer func() { noError(t, c.Close()) }()
	script := `until [ -s "$0" ]; do sleep 0.02; done; code=$(cat "$0"); rm "$0"; exit "$code"` // each try waits for its exit code
	noError(t, client.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "sum", Process: &schedule.Process{Command: []string{"sh", "-c", script, exit}}}}}))
	output := api.Output{Dataset: lineage.Table("gold.sums"), Mode: api.WriteReplace, Task: "sum"}
	_, err := client.PutProject(ctx, api.Project{Name: "shop", Environment: "test", State: api.Applied, Resources: []api.Resource{{Kind: api.DAGResource, Name: "d", Outputs: []api.Output{output}}}})
	noError(t, err)
	_, err = client.StartRun(ctx, "d", api.RunRequest{})
	noError(t, errors.Join(err, os.WriteFile(exit, []byte("0"), 0o600)))
	testenv.Eventually(t, "the first run", taskIs(book.Succeeded))

	if _, err := rebuild("gold.none", false); !errors.Is(err, api.Refused) {
		t.Errorf("an unknown dataset: %v, want a refusal", err)
	}
	plan, err := rebuild("gold.sums", true)
	noError(t, err)
	_, begun := unfinished()
	if want := "1. The dag d rebuilds gold.sums by running sum again in the run manual-1."; begun || plan.Project != "shop" || !slices.Equal(plan.Description, []string{want}) || !slices.Equal(plan.Tables, []string{"gold.sums"}) {
		t.Errorf("the dry run has the plan %+v, and has begun: %v", plan, begun)
	}

	_, err = rebuild("gold.sums", false)
	noError(t, err)
	if _, err := rebuild("gold.sums", false); !errors.Is(err, api.Conflict) {
		t.Errorf("a second rebuild: %v, want a conflict", err)
	}
	noError(t, os.WriteFile(exit, []byte("3"), 0o600))
	testenv.Eventually(t, "the cause", func() bool { cause, _ := unfinished(); return strings.Contains(cause, "exit code 3") })

	testenv.Eventually(t, "the next rebuild", func() bool { _, err := rebuild("gold.sums", false); return err == nil })
	testenv.Eventually(t, "its task", taskIs(book.Running))
	noError(t, c.Close())
	lead()
	if cause, is := unfinished(); !is || cause != "" {
		t.Errorf("after a leader change the rebuild is unfinished: %v, because of %q", is, cause)
	}
	testenv.Eventually(t, "the loss of its task", taskIs(book.Failed))
	plan, err = rebuild("gold.sums", false)
	noError(t, errors.Join(err, os.WriteFile(exit, []byte("0"), 0o600)))
	testenv.Eventually(t, "the end of the rebuild", func() bool { _, is := unfinished(); return !is })
	if !taskIs(book.Succeeded)() || !strings.Contains(plan.Description[0], "interrupted") {
		t.Errorf("the task has not succeeded, or the plan %+v was a new one", plan)
	}
}

// A rebuild ends with the rights of who asked for it, and a viewer does not learn why.
func TestRebuildHasTheCallersRights(t *testing.T) {
	t.Parallel()
	c, keeper, h := guarded(t, node.Options{})
	ctx, admin := t.Context(), Client(h).WithToken(keeper.Secret)
	noError(t, admin.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "sum", Wait: &schedule.Wait{DAG: "never"}}}}))
	output := api.Output{Dataset: lineage.Table("sums"), Mode: api.WriteReplace, Task: "sum"}
	_, err := admin.PutProject(ctx, api.Project{Name: "shop", Environment: "test", State: api.Applied, Resources: []api.Resource{{Kind: api.DAGResource, Name: "d", Outputs: []api.Output{output}}}})
	noError(t, err)
	_, err = admin.StartRun(ctx, "d", api.RunRequest{})
	noError(t, err)
	testenv.Eventually(t, "the first try", func() bool {
		run, err := admin.Run(ctx, "d", "last")
		noError(t, err)
		return len(run.Tasks) > 0 && run.Tasks[0].Try > 0
	})
	anna, err := keeper.Create("anna", token.Submitter, 0)
	noError(t, err)
	_, err = admin.WithToken(anna).RebuildDatasets(ctx, api.RebuildDatasetsRequest{Datasets: []string{"sums"}})
	noError(t, errors.Join(err, keeper.Revoke("anna")))
	cause := ""
	testenv.Eventually(t, "the rebuild to fail", func() bool {
		p, err := c.Projects().Get(ctx, "shop")
		noError(t, err)
		cause = p.Rebuilds[0].Error
		return cause != ""
	})
	viewer, err := keeper.Create("vera", token.Viewer, 0)
	noError(t, err)
	seen, err := admin.WithToken(viewer).Project(ctx, "shop")
	noError(t, err)
	if !strings.Contains(cause, "this needs the role") || strings.Contains(seen.Rebuilds[0].Error, "sums") {
		t.Errorf("the cause is %q, and a viewer sees %q", cause, seen.Rebuilds[0].Error)
	}
}
