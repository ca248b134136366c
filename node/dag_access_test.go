package node

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/pack"
)

func shellProcess(script string, env map[string]string) *schedule.Process {
	return &schedule.Process{Command: []string{"/bin/sh", "-c", script}, Env: env}
}

// runDAGOnce starts a run by hand and returns how it ended.
func runDAGOnce(t *testing.T, c *Cluster, dag, run string, parameters map[string]string) string {
	t.Helper()
	if _, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: dag, ID: run, Kind: book.Manual, Parameters: parameters}}); err != nil {
		t.Fatal(err)
	}
	return awaitRun(t, c, book.Key(dag, run))
}

// Tasks get the secrets that their DAG names, also by way of a result. Data that looks like a name stays text,
// and no result is stored with a secret in it.
func TestOnlyTheDAGNamesSecrets(t *testing.T) {
	t.Parallel()
	dir, secrets := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(secrets, "db"), []byte("swordfish"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Dir: filepath.Join(dir, "data"), Log: testLog(t), Secrets: secret.New(secrets)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	out := filepath.Join(dir, "out")
	d := schedule.DAG{Name: "d", Parameters: map[string]string{"a": "", "b": "", "c": "", "own": "secret:db"}, Tasks: []schedule.Task{
		{Name: "list", Process: shellProcess(`printf '{"result": ["env:stage", "is ${secret:db}", "key=%s"]}' "$KEY" >"$WEIR_ANSWER"`, map[string]string{"KEY": "${secret:db}"})},
		{Name: "each", After: []string{"list"}, Map: json.RawMessage(`"list"`), Process: shellProcess(`echo "item $WEIR_ITEM $WEIR_ITEM_JSON" >>`+out, nil)},
		{Name: "last", After: []string{"each"}, Process: shellProcess(`{ env; cat "$WEIR_RESULTS"; } >>`+out, map[string]string{
			"JOINED": "${a}${b}", "NAMED": "secret:${b}", "MIXED": "${secret:db} ${c}", "OWN": "${own}",
			"WITHIN": "Bearer ${own}"})},
	}}
	if err := c.Scheduler.SubmitDAG(t.Context(), d, "me"); err != nil {
		t.Fatal(err)
	}
	ended := runDAGOnce(t, c, "d", "r", map[string]string{"a": "secret:", "b": "db", "c": "${secret:db}"})
	got, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(ended, err)
	}
	for _, want := range []string{`item env:stage "env:stage"`, `item is ${secret:db} "is ${secret:db}"`, `item key=swordfish "key=swordfish"`,
		"JOINED=secret:db\n", "NAMED=secret:db\n", "MIXED=swordfish ${secret:db}\n", "OWN=swordfish\n",
		"WITHIN=Bearer swordfish\n", `"c":"${secret:db}"`,
		`["env:stage","is ${secret:db}","key=swordfish"]`} {
		if !strings.Contains(string(got), want) {
			t.Errorf("no task saw %q; the run: %s", want, ended)
		}
	}
	c.Book().Look(func(s *book.State) {
		stored, err := json.Marshal(s)
		if err != nil || strings.Contains(string(stored), "swordfish") {
			t.Errorf("the cluster stores %s, %v", stored, err)
		}
	})
}

// A cluster with signers runs the processes only of DAGs that a signer signed, whenever those were submitted.
func TestSignedDAGs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	trusted, err := pack.NewKey(at("trusted"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pack.NewKey(at("other")); err != nil {
		t.Fatal(err)
	}
	dag := func(name, key string) schedule.DAG {
		d := schedule.DAG{Name: name, Tasks: []schedule.Task{{Name: "a", Process: shellProcess("sh a.sh", nil)}}, Files: map[string]string{"a.sh": "touch " + at(name)}}
		definition, err := d.Signed()
		if err == nil && key != "" {
			d.SignedBy, d.Signature, err = pack.SignDAG(at(key), definition)
		}
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	opts := Options{Dir: at("data"), Log: testLog(t)}
	c, err := Start(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	claimed := dag("claimed", "")
	claimed.SignedBy = trusted
	if err := c.Scheduler.SubmitDAG(t.Context(), claimed, "me"); err == nil {
		t.Error("a DAG names a key without a signature")
	}
	if err := c.Scheduler.SubmitDAG(t.Context(), dag("earlier", ""), "me"); err != nil {
		t.Error(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	opts.Signers = []string{trusted}
	if c, err = Start(t.Context(), opts); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	changed := dag("changed", "trusted")
	changed.Files["a.sh"] += "; echo more"
	for want, d := range map[string]schedule.DAG{"is not signed": dag("unsigned", ""), "does not trust": dag("foreign", "other"), "changed after it was signed": changed} {
		if err := c.Scheduler.SubmitDAG(t.Context(), d, "me"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", d.Name, err, want)
		}
	}
	if err := c.Scheduler.SubmitDAG(t.Context(), dag("signed", "trusted"), "me"); err != nil {
		t.Fatal(err)
	}
	for name, runs := range map[string]bool{"signed": true, "earlier": false} {
		ended := runDAGOnce(t, c, name, "r", nil)
		if _, err := os.Stat(at(name)); (err == nil) != runs || strings.Contains(ended, "is not signed") == runs {
			t.Errorf("%s: %s; its file: %v", name, ended, err)
		}
	}
}
