package faults

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// A running job gets another parallelism, another version and other task managers while numbers
// come, and each is counted once. What the next version would lose is refused with the words
// of weir plan.
func TestHandover(t *testing.T) {
	testenv.QuickPart(t, "faults")
	testenv.Python(t)
	c := openCrew(newWorld(t, 997), 1, nil, time.Minute) // no lease may expire
	c.w.startFeed(2000, 0)
	c.submit()
	c.progress("the start")
	weir := func(verb string, args ...string) (string, error) {
		return command("", filepath.Join(c.w.bin, "weir"), append([]string{verb, "--job-manager", c.managers[0].rest()}, args...)...)
	}
	done := func(verb string, args ...string) {
		t.Helper()
		out, err := weir(verb, args...)
		if err != nil {
			c.w.fatalf(c.managers[0].run, "%v", err)
		}
		t.Log(strings.TrimSpace(out))
		c.progress(verb)
	}
	done("rescale", pipeline, "-p", "2")
	done("rescale", pipeline, "-p", "5")
	done("rescale", pipeline, "-p", "3")
	pack := filepath.Join(c.w.bin, pipeline+".wj")
	for verb, args := range map[string][]string{"plan": {"--against", pipeline, pack}, "upgrade": {pipeline, pack}} {
		if _, err := weir(verb, append(args, "--", "version=2")...); err == nil || !strings.Contains(err.Error(), "no field note any more") {
			t.Errorf("weir %s: %v, want a refusal that names the field", verb, err)
		}
	}
	done("upgrade", "--allow-non-restored-state", pipeline, pack, "--", "version=2")
	done("nodes", "drain", "b")
	out, err := c.weir("info", pipeline)
	if err != nil || !strings.Contains(out, ", 0 restarts") {
		t.Errorf("the job restarted: %v\n%s", err, out)
	}
	if strings.Contains(out, "no head start") || strings.Count(c.managers[0].logged(), "gets a head start") != 5 {
		t.Errorf("want a head start for each of five handovers:\n%s", out)
	}
	if !strings.Contains(c.workers["a"].Output(), "worker started") {
		t.Error("a task manager with limits ran the job in its own process")
	}
	if n := strings.Count(c.workers["a"].Output(), "goes on with the memory"); n < 3 {
		t.Errorf("%d subtasks in its worker processes kept their memory, want one for each rescale", n)
	}
	c.finish()
}
