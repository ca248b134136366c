package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
)

// A token is made, used and revoked by command. The browser is asked for one where a person
// went to an address, and not where the page asks by itself.
func TestTokenCommand(t *testing.T) {
	c := startGuarded(t, node.Options{})
	api, secret := c.api, c.path("secret")
	t.Setenv("WEIR_JOB_MANAGER", c.url)
	run := func(want string, args ...string) string {
		t.Helper()
		out, _, err := weir(t, args...)
		if err != nil {
			out = err.Error()
		}
		if !strings.Contains(out, want) {
			t.Errorf("weir %v: %s, want %q", args, out, want)
		}
		return strings.TrimSpace(out)
	}
	anna := run("weir_", "token", "create", "--role", "viewer", "--name", "anna", "--for", "90d", "--secret-file", secret)
	run("anna  viewer", "token", "list", "--secret-file", secret)
	run("JOB", "list", "--token", anna)
	t.Setenv("WEIR_TOKEN", anna)
	run("JOB", "list")
	run("anna has the role viewer, and this needs the role operator", "cancel", "x")
	run("not logged in", "list", "--token", "")
	run("want viewer|analyst|operator|submitter|admin", "token", "create", "--role", "boss", "--name", "ben")
	next := run("weir_", "token", "rotate", "anna", "--secret-file", secret)
	run("JOB", "list")
	run("JOB", "list", "--token", next)
	run("has no single sign-on", "login", "--no-browser")
	run("revoked", "token", "revoke", "anna", "--secret-file", secret)
	run("was revoked", "list")
	run("this needs the role operator", "cancel", "x")
	run("this needs the role admin", "token", "list")

	for mode, want := range map[string]string{"": "Basic", "navigate": "Basic", "cors": "Bearer"} {
		r := httptest.NewRequest("GET", "/jobs", nil)
		r.Header.Set("Sec-Fetch-Mode", mode)
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)
		if got := w.Header().Get("WWW-Authenticate"); w.Code != http.StatusUnauthorized || !strings.HasPrefix(got, want) {
			t.Errorf("mode %q: %d, %q, want %s", mode, w.Code, got, want)
		}
	}
}

// The expiry of a token ends its logins, and only a revocation stops its DAGs.
func TestADAGOutlivesItsToken(t *testing.T) {
	c := startGuarded(t, node.Options{})
	expired := must(c.keeper.Create("ci", token.Submitter, time.Nanosecond))
	c.refuses("expired", "list", "--token", expired)
	process := &schedule.Process{Command: []string{"true"}}
	dag := schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Process: process}}}
	c.must(c.Scheduler.SubmitDAG(t.Context(), dag, token.Caller{Name: "ci", ID: c.keeper.IDs()["ci"]}.Reference()))
	c.options.Secret = clusterSecret // only now does the leader check the submitters
	c.start()
	c.ok("dag", "run", "d", "--wait")
	c.ok("token", "revoke", "ci")
	if out, _, err := c.weir("dag", "run", "d", "--wait"); err == nil {
		t.Errorf("after the revocation: %s", out)
	}
}

// A rotation keeps grants. A new token of the name lacks them, and its creation says so.
func TestTokenWithAnOldName(t *testing.T) {
	lake := t.TempDir()
	c := startGuarded(t, node.Options{Lake: lake})
	names, table := must(catalog.Open(t.Context(), lake, clock.Wall())), catalog.OnTable("s", "t")
	holder := func(args ...string) (catalog.Person, string) {
		out, said, err := c.weir(args...)
		c.must(err)
		who := must(c.keeper.Who(strings.TrimSpace(out)))
		return catalog.Person{Name: who.Name, ID: who.ID}, said
	}
	create := []string{"token", "create", "--name", "ci", "--role", "operator"}
	first, said := holder(create...)
	if strings.Contains(said, "warning") {
		t.Errorf("a new name: %s", said)
	}
	grant := catalog.Change{On: table, Rights: []catalog.Right{catalog.Select}, Grantees: []string{first.Grantee()}}
	c.must(names.Grant(t.Context(), catalog.Person{Name: "root", Admin: true}, grant))
	rights := must(names.Rights(t.Context()))
	rotated, _ := holder("token", "rotate", "ci")
	c.must(rights.Decide(rotated, table, catalog.Select))
	c.ok("token", "revoke", "ci")
	next, said := holder(create...)
	if rights.Decide(next, table, catalog.Select) == nil || !strings.Contains(said, "weir token rotate ci") ||
		!strings.Contains(said, "warning: this token does not inherit the grants of the earlier ci on TABLE s.t") {
		t.Errorf("an old name has kept its grant, or lost it silently: %s", said)
	}

	dag := schedule.DAG{Name: "left", Tasks: []schedule.Task{{Name: "t"}}}
	c.must(c.Scheduler.SubmitDAG(t.Context(), dag, token.Caller{Name: next.Name, ID: next.ID}.Reference()))
	c.ok("token", "revoke", "ci")
	c.refuses("has submitted DAGs (left)", create...)
	c.ok("dag", "remove", "left")
	c.ok(create...)
}
