package main

import (
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node"
)

// What was changed, or refused to somebody known, is in the file and in weir audit, also after
// a restart; what was only looked at is not, and no token either.
func TestAudit(t *testing.T) {
	c := startGuarded(t, node.Options{})
	keeper, path := c.keeper, c.path("data/audit.log")
	anna, err := keeper.Create("anna", token.Viewer, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("WEIR_JOB_MANAGER", c.url)
	t.Setenv("WEIR_SECRET_FILE", c.path("secret"))
	ben, _, err := weir(t, "token", "create", "--name", "ben", "--role", "operator")
	if err != nil {
		t.Fatal(err)
	}
	for _, who := range []string{anna, strings.TrimSpace(ben), "weir_STRANGER"} {
		if _, _, err := weir(t, "cancel", "shop", "--token", who); err == nil {
			t.Error("a job that is not there is cancelled")
		}
	}
	want := []string{
		"cluster secret  admin     127.0.0.1:", "POST /tokens name=ben role=operator  200",
		"anna            viewer    127.0.0.1:", "PATCH /jobs/shop                     403 anna has the role viewer",
		"ben             operator  127.0.0.1:", `PATCH /jobs/shop                     404 there is no job or pipeline "shop"`,
	}
	out, _, err := weir(t, "audit")
	if err != nil || strings.Count(out, "\n") != 1+len(want)/2 {
		t.Fatalf("%v, want %d changes:\n%s", err, len(want)/2, out)
	}
	for i, line := range strings.Split(strings.TrimSpace(out), "\n")[1:] {
		if !strings.Contains(line, want[2*i]) || !strings.Contains(line, want[2*i+1]) {
			t.Errorf("line %q, want %q", line, want[2*i:2*i+2])
		}
	}
	c.stop()
	b, err := os.ReadFile(path)
	if err != nil || strings.Count(string(b), "\n") != len(want)/2 || strings.Contains(string(b), "weir_") || strings.Contains(string(b), keeper.Secret) {
		t.Errorf("the file has, %v:\n%s", err, b)
	}
	c.start()
	if got := ask(c.api, "GET", "/audit", keeper.Secret); strings.Count(got.Body.String(), `"at"`) != len(want)/2 {
		t.Errorf("after a restart: %s", got.Body)
	}
}
