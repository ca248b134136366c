package web

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	testcluster "github.com/weirstream/weir/test/rig/cluster"
)

// gatedApply returns an apply whose first step waits for the table gate.open, and whose second submits the DAG "last".
func gatedApply() api.ApplyRequest {
	gate := api.Upstream{Job: "writer", Tables: slices.Repeat([]string{"gate.open"}, 100)}
	task := schedule.Task{Name: "t", Process: &schedule.Process{Command: []string{"true"}}}
	return api.ApplyRequest{
		ID: rand.Text(),
		Record: api.Project{
			Name: "shop", Environment: "prod", State: api.Applying, Waiting: []api.Wait{{Job: "reader", Table: "t"}},
			Resources: []api.Resource{{Kind: api.DAGResource, Name: "last"}},
		},
		Plan: api.DeploymentReport{Steps: []api.DeploymentStep{
			{Action: "adopt", Kind: api.JobResource, Name: "first", State: api.StepPending},
			{Action: "create", Kind: api.DAGResource, Name: "last", State: api.StepPending},
		}},
		Work: []api.StepWork{
			{Job: &api.JobWork{Writers: []api.Upstream{gate}}},
			{DAG: &api.DAGDefinition{Name: "last", Tasks: []schedule.Task{task}}},
		},
	}
}

func awaitApply(t *testing.T, as *api.Client, id string) (p api.ApplyProgress) {
	t.Helper()
	testenv.Within(t, testenv.Patience, "the end of the apply", func() (err error) {
		if p, err = as.ApplyProgress(t.Context(), "shop", id); err == nil && p.State == api.Applying {
			err = fmt.Errorf("it has got to %+v", p)
		}
		return err
	})
	return p
}

// Whatever ends an apply, no later step runs, and the record says that no leader is to continue it.
func TestAppliesEnd(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, want string
		end        func(*console) error
	}{
		{"by itself", "", func(*console) error { return nil }},
		{"with its token", "revoked", func(c *console) error {
			err := c.keeper.Revoke("submitter")
			c.submitter = c.admin.WithToken(c.token("submitter", token.Admin)) // it inherits nothing
			return err
		}},
		{"by a cancel", "admin has cancelled", func(c *console) error {
			wantCode(c.t, "an operator's cancel", errorOf(c.operator.CancelApply(c.t.Context(), "shop")), api.Forbidden)
			end, err := c.admin.CancelApply(c.t.Context(), "shop")
			wantJSON(c.t, end, err, `{"state":"interrupted","paused":["reader"]}`)
			return err
		}},
		{"by an older command", "superseded", func(c *console) error {
			record, err := c.admin.Project(c.t.Context(), "shop")
			noError(c.t, err)
			return errorOf(c.admin.PutProject(c.t.Context(), record))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c, ctx, r := newConsole(t, node.Options{}), t.Context(), gatedApply()
			noError(t, c.submitter.StartApply(ctx, r))
			noError(t, c.submitter.StartApply(ctx, r)) // as after a lost response
			wantCode(t, "another user's look", errorOf(c.admin.ApplyProgress(ctx, "shop", r.ID)), api.Forbidden)
			wantCode(t, "a stale plan", c.admin.StartApply(ctx, gatedApply()), api.Conflict)
			noError(t, tt.end(c))
			writeTable(t, filepath.Join(c.lake, "gate", "open"), "a")
			p := awaitApply(t, c.submitter, r.ID)
			_, missing := c.admin.DAG(ctx, "last", api.DAGParams{})
			record, err := c.admin.Project(ctx, "shop")
			noError(t, err)
			finished := tt.want == ""
			if !strings.Contains(p.Error, tt.want) || record.IsBeingApplied() || (missing == nil) != finished ||
				(p.State == api.Applied) != finished {
				t.Errorf("the apply ends with %+v, the record %+v and the DAG %v", p, record, missing)
			}
			wantCode(t, "a late cancel", errorOf(c.admin.CancelApply(ctx, "shop")), api.NotFound)
		})
	}
}

// The steps have the grants of whoever applied, and the audit log has them under that name.
func TestApplyActsAsItsUser(t *testing.T) {
	t.Parallel()
	var audit *Audit
	c, ctx, r := newConsole(t, node.Options{}, func(o *Options) { audit = o.Audit }), t.Context(), gatedApply()
	closing := &api.ProjectGrants{Project: "shop", Grants: []api.Grant{{On: "gold"}}}
	r.Plan.Steps[0].Kind, r.Work[0] = "grants", api.StepWork{Define: &api.DatasetsRequest{Grants: closing}}
	noError(t, c.submitter.StartApply(ctx, r))
	if p := awaitApply(t, c.submitter, r.ID); !strings.Contains(p.Error, "neither an admin nor the owner") {
		t.Errorf("a submitter closes a database: %+v", p)
	}
	audit.mu.Lock()
	defer audit.mu.Unlock()
	if !slices.ContainsFunc(audit.all, func(e api.AuditEntry) bool {
		return e.What == "POST /datasets" && e.Who == "submitter" && e.With["apply"] == r.ID && e.Error != ""
	}) {
		t.Errorf("the audit log has %+v", audit.all)
	}
}

func TestMalformedApplies(t *testing.T) {
	t.Parallel()
	c := newConsole(t, node.Options{})
	for name, spoil := range map[string]func(*api.ApplyRequest){
		"no steps":       func(r *api.ApplyRequest) { r.Work = nil },
		"a cycle":        func(r *api.ApplyRequest) { r.Work[0].Needs = []api.Need{{Step: 1}} },
		"no work":        func(r *api.ApplyRequest) { r.Work[1].DAG = nil },
		"a path as id":   func(r *api.ApplyRequest) { r.ID = "../" + r.ID },
		"a path as name": func(r *api.ApplyRequest) { r.Record.Name = "../shop" },
		"no upload":      func(r *api.ApplyRequest) { r.Packs = []string{filepath.Join(c.lake, "file")} },
	} {
		r := gatedApply()
		spoil(&r)
		wantCode(t, name, c.submitter.StartApply(t.Context(), r), api.InvalidRequest)
	}
}

// The next leader continues an apply unless its stored plan was changed. The store never has the user's token.
func TestNextLeaderContinuesAnApply(t *testing.T) {
	t.Parallel()
	for _, edited := range []bool{false, true} {
		o, r := node.Options{Dir: t.TempDir()}, gatedApply()
		first, keys := testcluster.Start(t, o), filepath.Join(o.Dir, "secret")
		noError(t, os.WriteFile(keys, []byte("the secret of this cluster"), 0o600))
		loaded, err := cluster.LoadKeys(cluster.KeyFiles{Secret: keys})
		noError(t, err)
		h := New(first.Cluster, Options{Keys: loaded})
		said, err := first.Tokens(loaded.Secret()).Create("anna", token.Submitter, 0)
		noError(t, err)
		noError(t, Client(h).WithToken(said).StartApply(t.Context(), r))
		first.Stop()
		noError(t, filepath.WalkDir(filepath.Join(o.Dir, "checkpoints"), func(path string, _ fs.DirEntry, err error) error {
			text, _ := os.ReadFile(path) // a folder has none
			if bytes.Contains(text, []byte(said)) {
				t.Errorf("%s has the token", path)
			}
			if edited && filepath.Base(path) == "plan.json" {
				return os.WriteFile(path, bytes.ReplaceAll(text, []byte(`"true"`), []byte(`"false"`)), 0o600)
			}
			return err
		}))
		writeTable(t, filepath.Join(o.Dir, "lake", "gate", "open"), "a")
		_, _, h = guarded(t, o)
		p := awaitApply(t, Client(h).WithToken(said), r.ID)
		if (p.State == api.Applied) == edited || strings.Contains(p.Error, "has been changed") != edited {
			t.Errorf("edited: %v: the apply ends with %+v", edited, p)
		}
	}
}
