package faults

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// busyCrew returns one whose job runs.
func busyCrew(w *world, lease time.Duration) *crew {
	w.t.Helper()
	c := &crew{w: w, lease: lease}
	c.open(1)
	w.startFeed(500, 0)
	c.submit()
	c.progress("the start")
	return c
}

// At SIGTERM a task manager hands its keys over, and the job does not restart. Of one for which the others have
// no room it says so, and hands over the rest.
func TestTaskManagerLeaves(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	c := busyCrew(newWorld(t, 997), 8*time.Second)
	leave := func(name string) string {
		r := c.workers[name]
		r.Signal(syscall.SIGTERM)
		if c.until(name+" has left", r.Exited); r.Wait() != nil {
			t.Errorf("%s ended with %v: %s", name, r.Wait(), r.Output())
		}
		return r.Output()
	}
	said := leave("a")
	c.progress("a has left")
	if out, err := c.weir("info", pipeline); err != nil || !strings.Contains(out, " 0 restarts") {
		t.Errorf("the job restarted: %v\n%s\n%s", err, out, said)
	}
	if _, err := c.weir("run", "--name", "copy", "-p", "2", filepath.Join(c.w.bin, pipeline+".wj"), "--", "copy=true"); err != nil {
		t.Fatal(err)
	}
	if said = leave("b"); !strings.Contains(said, pipeline+": the job needs 4 slots") {
		t.Errorf("b does not say why a job stays: %s", said)
	}
	if out, err := c.weir("history", "copy"); err != nil || !strings.Contains(out, "moved") || strings.Contains(out, "restarted") {
		t.Errorf("the small job was not handed over: %v\n%s\n%s", err, out, said)
	}
	c.startWorker("a")
	c.finish()
}

// A job manager that is removed ends without an error, so that no service manager starts it again.
func TestRemovedJobManagerEnds(t *testing.T) {
	testenv.Part(t, "faults")
	c := newCrew(newWorld(t, 991), 3)
	o := c.managers[2]
	c.until("it is removed", func() bool {
		out, err := c.weir("nodes")
		if err == nil && strings.Count(out, "job manager") == 3 && !strings.Contains(out, "standby") {
			_, err = c.weir("nodes", "remove", o.joins)
			return err == nil
		}
		return o.Exited()
	})
	if c.until("it has ended", o.Exited); o.Wait() != nil || !strings.Contains(o.Output(), "was removed from its cluster") {
		t.Errorf("it ended with %v: %s", o.Wait(), o.Output())
	}
}

// When the job has gone on without a task manager that stands still, the worker of that has ended by itself. Without
// its lease it is still there.
func TestWorkerOfZombieEnds(t *testing.T) {
	testenv.Part(t, "faults")
	for name, off := range map[string]failpoint.Guard{"with a lease": "", "without": failpoint.Lease} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 997)
			w.env = []string{failpoint.EnvGuards + "=" + string(off)}
			c := busyCrew(w, 4*time.Second)
			a := c.workers["a"]
			if len(a.children()) == 0 {
				t.Fatal("a has no worker")
			}
			a.Signal(syscall.SIGSTOP)
			c.until("it is given up", func() bool { return strings.Contains(c.managers[0].logged(), `a task manager is gone" name=a`) })
			c.progress("it is given up")
			if left := a.children(); (len(left) > 0) != (off != "") {
				t.Errorf("its workers are %v", left)
			}
		})
	}
}
