package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// The state of a flow is read, exported, repaired in the table, and given back to the flow.
func TestStateCommands(t *testing.T) {
	t.Parallel()
	f, dir := newIDFlow(t), t.TempDir()
	c := startGuarded(t, node.Options{Dir: dir})
	c.ok("run", f.file, "-d", "-p", "2")
	c.refuses("has no checkpoint", "state", "list", "ids")
	f.feed(c, 1, 5)
	early := c.ok("savepoint", "ids")
	f.feed(c, 6, 10)
	has := func(out string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("got %s\nwant %s", out, want)
			}
		}
	}
	const found, absent = `"key": { "id": 7 }, "found": true`, `"found": false`
	has(c.ok("state", "list", "ids"), "once - key struct<id: long>", "once actor value struct<until: long>", "once timers timers")
	has(c.ok("state", "get", "ids", "once", "7", c.as(token.Operator)), found, `"timers": { "forget": "2026-01-01T01:00:00Z" }`)
	has(c.ok("state", "get", "ids", "once", `{"id": 77}`), absent)
	var older struct{ Checkpoint struct{ Epoch int } }
	rig.Check(t, json.Unmarshal([]byte(c.ok("state", "get", early, "once", "1")), &older))
	has(c.ok("state", "get", "ids", "once", "7", "--checkpoint", fmt.Sprint(older.Checkpoint.Epoch)), absent, `"kind": "savepoint"`)
	c.refuses(`the operators with keyed state are "once"`, "state", "get", "ids", "twice", "7")
	c.refuses("id: seven is not an integer", "state", "get", "ids", "once", "seven")
	c.refuses("needs the role operator", "state", "get", "ids", "once", "7", c.as(token.Viewer))
	has(ask(c.api, "GET", "/audit", c.keeper.Secret).Body.String(), `"who":"operator"`, `"what":"POST /jobs/ids/state/get","with":{"key":"7","operator":"once"}`)

	c.refuses("already runs", "run", f.file, "--state", "once="+exported(c, "debug.running"))
	c.ok("stop", "ids", "--to", dir+"/folder")
	has(c.ok("state", "get", "ids", "once", "7"), found)
	c.refuses("exists already", "state", "export", "ids", "once", "--to", "debug.running")
	has(c.ok("state", "get", dir+"/folder", "once", "7", "--job-manager", "no cluster"), found)
	has(c.ok("state", "export", dir+"/folder", "once", "--to", dir+"/table", "--job-manager", "no cluster"), "10 rows of savepoint")

	repaired, err := table.Open(t.Context(), dir+"/table")
	rig.Check(t, err)
	where, err := deltalake.ParseExpr("key.id > 8")
	rig.Check(t, err)
	_, err = repaired.Delete(t.Context(), where)
	rig.Check(t, err)
	c.refuses("no Delta table here", "run", f.file, "--state", "once=debug.absent")
	c.ok("run", f.file, "-d", "-p", "3", "--state", "once="+dir+"/table")
	f.feed(c, 2, 12)
	c.ok("stop", "ids") // a subtask that has only repeated ids may still have been publishing
	if rows := bytes.Count(f.output(t), []byte("\n")); rows != 14 {
		t.Errorf("the output has %d rows, want 12 ids, and again the 2 that were deleted from the state", rows)
	}
}

// State that was exported before the job read on goes back to its checkpoint, so that it lacks no rows.
func TestStateRestoresTheExportedCheckpoint(t *testing.T) {
	t.Parallel()
	c, f := startGuarded(t, node.Options{}), newIDFlow(t)
	c.ok("run", f.file, "-d")
	f.feed(c, 1, 5)
	saved := c.ok("savepoint", "ids")
	recent, older := exported(c, t.TempDir()), exported(c, t.TempDir())
	released := must(table.Open(t.Context(), older)) // as 0.5.0 has written it
	must(released.SetProperties(t.Context(), map[string]*string{"weir.state.origin": nil}))
	f.feed(c, 6, 8)
	c.ok("stop", "ids")
	for _, state := range []string{recent, older} {
		c.refuses("accept that with --restore "+saved, "run", f.file, "--state", "once="+state)
	}

	toTable := regexp.MustCompile(`(?m)^sink:.*$`).ReplaceAllString(string(must(os.ReadFile(f.file))), "sinks: {table: {delta: ids}}")
	c.ok("run", c.write("ids.yaml", toTable), "-d", "-n", "--state", "once="+recent)
	c.eventually("the job runs", func() bool { return c.Jobs.Live("ids").Phase == fsm.Running })
	c.eventually("the state of the rows since the export", func() bool {
		c.ok("checkpoint", "ids")
		return strings.Contains(c.ok("state", "get", "ids", "once", "8"), `"found": true`)
	})
}

// Tables do not make a job start from scratch when only the store knows its checkpoints.
func TestStateKeepsPositionsOfAnotherCluster(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	f, store, totals := newIDFlow(t), t.TempDir(), t.TempDir()
	c := startGuarded(t, node.Options{Checkpoints: store})
	c.ok("run", f.file, "-d")
	f.feed(c, 1, 5)
	saved := c.ok("stop", "ids")
	exported(c, totals)
	c.stop()
	c = startGuarded(t, node.Options{Checkpoints: store})
	c.refuses("--restore "+saved, "run", f.file, "--state", "once="+totals)
	c.ok("run", f.file, "-d", "--state", "once="+totals, "--restore", saved)
	if rows := f.feed(c, 3, 8); rows != 8 {
		t.Errorf("the output has %d rows, want 8", rows)
	}
}

// exported exports the flow's state to a table, and returns its name.
func exported(c *cliRig, name string) string {
	c.Helper()
	c.ok("state", "export", "ids", "once", "--to", name)
	return name
}
