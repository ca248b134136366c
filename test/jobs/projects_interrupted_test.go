package jobs

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/test/rig"
)

// applyThrough applies the project through a proxy. intercept gets the first request whose path has a suffix, and
// reports whether it has responded.
func (p *sinkProject) applyThrough(
	ctx context.Context, suffix string, intercept func(http.ResponseWriter, *http.Request) bool,
) ([]byte, error) {
	var seen atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: p.cluster.address})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, suffix) || seen.Swap(true) || !intercept(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	through := *p.cluster
	through.address = server.Listener.Addr().String()
	out, err := through.weir(ctx, "apply", p.Dir, "--env", "prod", "-o", "json")
	if !seen.Load() {
		p.Fatalf("the apply has not asked for %s: %v\n%s", suffix, err, out)
	}
	return out, err
}

// A repeated apply waits for the rebuild of an interrupted one, however far that is when it plans.
func TestApplyAwaitsAnInterruptedUpgrade(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	p, ctx := newSinkProject(t), t.Context()
	client := must(api.NewClient(api.Options{Addresses: []string{p.cluster.address}}))(t)
	p.Write("serve.sql", pairsTable+"CREATE MATERIALIZED VIEW s.total AS SELECT sum(v) AS total FROM n")
	p.send("1=10")
	p.apply("create")
	check := func(err error) { // on the proxy's goroutine
		if err != nil {
			t.Error(err)
		}
	}
	interrupt := func() { // leaves the record as an interrupted apply does
		record := must(client.Projects(ctx))(t).Projects[0]
		record.State = api.Applying
		must(client.PutProject(ctx, record))(t)
	}
	for _, before := range []string{"/flow", "/plan"} {
		p.Edit("serve.sql", "sum(v", "sum(v * id")
		var upgrade api.JobRequest
		killed, kill := context.WithCancel(ctx)
		_, _ = p.applyThrough(killed, "/plan", func(_ http.ResponseWriter, r *http.Request) bool {
			check(json.NewDecoder(r.Body).Decode(&upgrade))
			kill()
			return true
		})
		interrupt()
		out := must(p.applyThrough(ctx, before, func(http.ResponseWriter, *http.Request) bool {
			_, err := client.UpgradeJob(ctx, "serve", upgrade)
			check(err)
			return false
		}))(t)
		j := must(client.Job(ctx, "serve"))(t)
		if sqljob.Rebuilding(&j.Plan.Graph) != nil || sqljob.Unpublished(&j.JobInfo) != nil {
			t.Errorf("after an upgrade just before %s, the apply has ended during the rebuild: %s", before, out)
			p.apply("")
		}
	}

	// Only the last commit is missing.
	interrupt()
	listed := must(client.Jobs(ctx))(t)
	for sink := range listed.Jobs[0].Sinks {
		listed.Jobs[0].Sinks[sink] = progress.Staged
	}
	out, err := p.applyThrough(ctx, "/jobs", func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "application/json")
		check(json.NewEncoder(w).Encode(listed))
		return true
	})
	rig.Check(t, err)
	if !strings.Contains(string(out), "it is still rebuilding s.total") {
		t.Errorf("the apply has not waited for the commit: %s", out)
	}
}
