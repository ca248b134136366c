package faults

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// shows waits until weir list, the log and what the page is made of all have some words.
func (c *crew) shows(words ...string) {
	c.w.t.Helper()
	page := func() (string, error) {
		answer, err := http.Get("http://" + c.managers[0].rest() + "/jobs")
		if err != nil {
			return "", err
		}
		defer answer.Body.Close()
		var shown struct {
			Jobs, Refused []struct{ Name, Reason string }
		}
		err = json.NewDecoder(answer.Body).Decode(&shown)
		text := ""
		for _, r := range append(shown.Jobs, shown.Refused...) {
			text += r.Name + ": " + r.Reason + "\n"
		}
		return text, err
	}
	for where, read := range map[string]func() (string, error){
		"weir list": func() (string, error) { return c.weir("list") },
		"the page":  page,
		"the log": func() (string, error) {
			b, err := os.ReadFile(filepath.Join(c.w.dir, "weir.log"))
			return strings.ReplaceAll(string(b), `\"`, `"`), err
		},
	} {
		c.until(where+" says "+strings.Join(words, " ... "), func() bool {
			text, err := read()
			for line := range strings.Lines(text) {
				rest, found := line, true
				for i := 0; found && i < len(words); i++ {
					_, rest, found = strings.Cut(rest, words[i])
				}
				if found {
					c.w.t.Logf("%s: %s", where, line)
					return err == nil
				}
			}
			return false
		})
	}
}

// What is wrong with a node is said with its name and the cure, wherever users look. The job is none the worse.
func TestBadNodes(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	w := newWorld(t, 991)
	c := openCrew(w, 1, nil, 4*time.Second)
	w.startFeed(500, 0)
	c.submit()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("another", 6)), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, env string
		flags     []string
		words     []string
	}{
		{"keyed", "", []string{"--secret-file", secret}, []string{"keyed", "secret", "--secret-file"}},
		{"a", "", nil, []string{`there is a task manager "a" already`, "give this one another name"}},
		{"late", failpoint.EnvSkew + "=-1h", nil, []string{`the clock of task manager "late" is 1h0m0s behind`, "(NTP)"}},
		{"far", failpoint.EnvSpeaks + "=98-99", nil, []string{`task manager "far" speaks versions 98 to 99`, "upgrade the job manager first"}},
	} {
		r := w.launch(append([]string{"taskmanager", "--job-manager", c.managers[0].joins, "--name", tt.name, "--dir", t.TempDir()}, tt.flags...), strings.Fields(tt.env)...)
		c.shows(tt.words...)
		if c.until(tt.name+" has ended", r.Exited); r.Wait() == nil {
			t.Errorf("%s ended well: %s", tt.name, r.Output())
		}
	}

	c.workers["b"].Kill()
	c.workers["c"].Kill()
	c.shows("is lost", "the job needs 4 slots, the cluster has 2", "add task managers")

	join := func(name, dir string) *run {
		r := w.launch([]string{"taskmanager", "--job-manager", c.managers[0].joins, "--name", name, "--dir", dir, "--slots", "2"})
		c.until(name+" has joined", func() bool { out, _ := c.weir("nodes"); return strings.Contains(out, name+".") })
		return r
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "packs"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	broken := join("broken", dir)
	c.shows("broken", "cannot start the job", "packs", "start another task manager")
	broken.Kill()
	c.until("it is gone", func() bool { out, err := c.weir("nodes"); return err == nil && !strings.Contains(out, "broken.") })

	disk := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", disk).CombinedOutput(); err != nil {
		t.Logf("SKIPPED: a small disk cannot be mounted here: %v: %s", err, out)
	} else {
		t.Cleanup(func() { exec.Command("umount", "-l", disk).Run() })
		join("full", disk)
		c.shows("full", "cannot start the job", "no space left on device", "start another task manager")
		if out, _ := c.weir("list"); strings.Contains(out, "broken") {
			t.Errorf("one that is gone is named still: %s", out)
		}
	}

	c.startWorker("b")
	c.progress("there are slots again")
	c.finish()
}
