package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
)

// An agent runs what is named, as it is written now: neither a flow that fails and is not named any
// more nor one that has finished keeps the others back.
func TestAgentStartsAnew(t *testing.T) {
	runsServers(t)
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) string {
		t.Helper()
		if err := os.WriteFile(at(name), []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600); err != nil {
			t.Fatal(err)
		}
		return at(name)
	}
	written := func(folder string) (all string) {
		t.Helper()
		files, err := filepath.Glob(at(folder + "/*.jsonl"))
		for _, name := range files {
			text, rerr := os.ReadFile(name)
			if err = rerr; err != nil {
				break
			}
			all += string(text)
		}
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	write("1.jsonl", `{"id":1}`+"\n")
	write("bad.txt", "no record\n")
	changed := write("changed.yaml", "flow: changed\nsource: {files: {path: DIR/*.jsonl, fields: {id: long}, watch: 20ms}}\nsteps: [{select: {id: id}}]\nsink: {files: DIR/changed}\n")
	bad := write("bad.yaml", "flow: bad\nsource: {files: {path: DIR/bad.txt, format: json, fields: {id: long}}}\nsink: {files: DIR/bad}\n")

	c := startRig(t, node.Options{Dir: at("state"), CheckpointInterval: 20 * time.Millisecond})
	for name, path := range map[string]string{"changed": changed, "bad": bad} {
		if err := (source.Compiler{}).Pack(t.Context(), path, at(name+".wj"), ""); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Cluster.Run(t.Context(), node.RunRequest{Pack: at(name + ".wj")}); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Eventually(t, "one flow that runs and one that fails", func() bool {
		i, err := c.Jobs.Job("bad")
		return err == nil && i.Phase == fsm.Restarting && written("changed") != ""
	})
	c.stop() // as after a kill

	write("2.jsonl", `{"id":2}`+"\n")
	write("changed.yaml", "flow: changed\nsource: {files: {path: DIR/*.jsonl, fields: {id: long}}}\nsteps: [{select: {id: id * 100}}]\nsink: {files: DIR/changed}\n")
	other := write("other.yaml", "flow: other\nsource: {files: {path: DIR/1.jsonl, fields: {id: long}}}\nsink: {files: DIR/other}\n")
	agent := func(flows ...string) string {
		t.Helper()
		_, said, err := weir(t, append([]string{"agent", "--state", at("state"), "--log", at("log")}, flows...)...)
		if err != nil {
			t.Fatalf("%v: %v\n%s", flows, err, said)
		}
		return said
	}
	if said := agent(changed); !strings.Contains(said, "bad is no longer listed: it is suspended") {
		t.Errorf("of the flow that is not named it said\n%s", said)
	}
	if got, want := written("changed"), `{"id":1}`+"\n"+`{"id":200}`+"\n"; got != want {
		t.Errorf("the flow that changed wrote\n%s, want\n%s", got, want)
	}
	if said := agent(changed, other); !strings.Contains(said, "changed has finished") {
		t.Errorf("of the flow that has finished it said\n%s", said)
	}
	if got, want := written("other"), `{"id":1}`+"\n"; got != want {
		t.Errorf("beside it the other wrote\n%s, want\n%s", got, want)
	}
}
