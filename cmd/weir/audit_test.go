package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig/cluster"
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

// Commands that go to the store or to Kafka directly record what they remove, without their conditions.
func TestAuditOfCommands(t *testing.T) {
	broker, lake := cluster.StartBroker(t, 1, "in"), t.TempDir()
	c := startGuarded(t, node.Options{Lake: lake, Settings: broker.Settings()}).export()
	operator := c.as(token.Operator)
	c.ok("table", "create", "s.t", "--columns", "a string, b int", "--property", "delta.columnMapping.mode=name")
	c.ok("table", "vacuum", "s.t", "--dry-run")
	c.refuses("--where", "table", "delete", "s.t")
	c.ok("table", "delete", "s.t", "--where", "a = 'walnut'", operator)
	c.ok("table", "alter", lake+"/s/t", "--lake", lake, "--drop", "b")
	c.ok("topic", "delete", "in", operator)
	const rows, column = "operator delete TABLE s.t map[]\n", "cluster secret drop column of TABLE s.t map[column:b]\n"
	const topic = "operator drop TOPIC in map[]\n"
	for flags, want := range map[string]string{
		"--since 1d": rows + column + topic, "--user operator": rows + topic, "--object s.t": rows + column,
		"--until 2020-01-01": "",
	} {
		var entries []api.AuditEntry
		c.must(json.Unmarshal([]byte(c.ok(strings.Fields("audit -o json "+flags)...)), &entries))
		got := ""
		for _, e := range entries {
			delete(e.With, "brokers")
			got += fmt.Sprintln(e.Who, e.What, e.With)
		}
		if got != want {
			t.Errorf("%s: got\n%swant\n%s", flags, got, want)
		}
	}
	c.refuses("such as 30d", "audit", "--since", "yesterday")
	c.refuses("earlier than", "audit", "--since", "2026-01-31", "--until", "2026-01-31")
}
