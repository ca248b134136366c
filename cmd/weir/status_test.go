package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/test/rig"
)

func TestStatusCommand(t *testing.T) {
	t.Parallel()
	c := startRig(t, node.Options{})
	status := func(args string) (string, error) {
		out, _, err := weir(t, append([]string{"status", "--job-manager", c.url}, strings.Fields(args)...)...)
		return regexp.MustCompile(` +`).ReplaceAllString(out, " "), err
	}
	if _, err := status(""); err == nil || !strings.Contains(err.Error(), "the cluster has no project") {
		t.Errorf("without projects: %v", err)
	}
	for _, p := range []api.Project{
		{Name: "shop", Commit: "0123456789abcdef", Dirty: true, User: "ada", Resources: []api.Resource{{Kind: api.TableResource, Name: "silver.stores"},
			{Kind: api.JobResource, Name: "clean", Outputs: []api.Output{
				{Dataset: lineage.Table("silver.orders")}, {Dataset: lineage.Table("gold.revenue"), Inputs: []api.Input{{Dataset: lineage.Table("silver.orders")}}}}}}},
		{Name: "blog", Resources: []api.Resource{{Kind: api.TableResource, Name: "posts"}}},
	} {
		p.Environment, p.State = "prod", api.Applied
		_, err := c.ProjectService.PutProject(t.Context(), p)
		rig.Check(t, err)
	}
	const broken = "BROKEN: job clean is not on the cluster\n cause: if this cluster replaces one that was lost, " +
		"run weir recover --env prod instead of an apply\n affects: gold.revenue, silver.orders\n try: weir apply --env prod\n"
	for _, tt := range []struct {
		args, has, lacks string
		broken           bool
	}{
		{"", broken, "ada", true},
		{"", "project blog, environment prod", "ada", true},
		{"--project blog", "Nothing is broken.", "shop", false},
		{"stores", "silver.stores ok never - - - -\n", "blog", false},
		{"revenue", "gold.revenue broken never - - - clean\n", "silver.orders broken", true},
		{"clean", broken, "stores", true},
		{"--project shop --history", "prod applied 0123456789ab with changes ada - 2 -\n", "BROKEN", false},
	} {
		out, err := status(tt.args)
		if !strings.Contains(out, tt.has) || strings.Contains(out, tt.lacks) || errors.Is(err, cli.ExitError{Code: 1}) != tt.broken || !tt.broken && err != nil {
			t.Errorf("weir status %s: %v\n%s", tt.args, err, out)
		}
	}
	for args, want := range map[string]string{"gold.revenu": "did you mean gold.revenue?", "--project shap": `no project "shap"`, "--history": "--project"} {
		if _, err := status(args); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("weir status %s: got %v, want %s", args, err, want)
		}
	}
	var report struct{ Projects []api.ProjectStatus }
	if out, err := status("--project shop -o json"); err == nil || json.Unmarshal([]byte(out), &report) != nil || report.Projects[0].Problems[0].Kind != api.ResourceMissing {
		t.Errorf("got %s, %v", out, err)
	}
}

func TestStatusWhenStoreRefuses(t *testing.T) {
	t.Parallel()
	statusWithoutStore(t, "checkpoints", false, "BROKEN: the checkpoint store is unavailable")
	statusWithoutStore(t, "lake", false, "BROKEN: the store of the lake is unavailable")
}

func TestStatusWhenStoreHangs(t *testing.T) {
	testenv.QuickPart(t, "faults")
	t.Parallel()
	statusWithoutStore(t, "lake", true, "no answer within 5s")
}

// statusWithoutStore demands that a store which is away is a problem with the exit status of any other, also in the
// status of a single dataset, and only while it is away.
func statusWithoutStore(t *testing.T, store string, hangs bool, want string) {
	var away atomic.Bool
	locations := map[string]string{}
	for _, name := range []string{"checkpoints", "lake"} {
		objects := meter.Server(objstore.NewMem(time.Now))
		serve := func(w http.ResponseWriter, r *http.Request) {
			for hangs && name == store && away.Load() && r.Context().Err() == nil {
				<-time.After(10 * time.Millisecond)
			}
			if name == store && away.Load() {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			objects.ServeHTTP(w, r)
		}
		locations[name] = "s3://b?endpoint=" + rig.ServeS3(t, http.HandlerFunc(serve))
	}
	c := startRig(t, node.Options{Checkpoints: locations["checkpoints"], Lake: locations["lake"]})
	_, err := c.ProjectService.PutProject(t.Context(), api.Project{Name: "blog", Environment: "prod",
		State: api.Applied, Resources: []api.Resource{{Kind: api.TableResource, Name: "posts"}}})
	rig.Check(t, err)
	for _, isAway := range []bool{false, true, false} {
		away.Store(isAway)
		out, _, err := weir(t, "status", "posts", "--job-manager", c.url)
		if strings.Contains(out, want) != isAway || strings.Contains(out, "Nothing is broken") == isAway ||
			errors.Is(err, cli.ExitError{Code: 1}) != isAway {
			t.Errorf("away: %v, and weir status: %v\n%s", isAway, err, out)
		}
	}
}
