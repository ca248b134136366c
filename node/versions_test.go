package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
)

// again starts a job manager of the council anew, as one that speaks other versions.
func (c *council) again(i int, v control.Versions) *JobManager {
	c.t.Helper()
	if err := c.all[i].Close(); err != nil {
		c.t.Error(err)
	}
	c.speaks, c.listen = v, c.all[i].Address()
	var j *JobManager
	var err error
	// A child process of a parallel test holds a copy of the old listener from its fork until its exec.
	testenv.Eventually(c.t, "the address to be free", func() bool {
		j, err = c.start(fmt.Sprint(i), "")
		return err == nil || !strings.Contains(err.Error(), "address already in use")
	})
	c.listen = ""
	if err != nil {
		c.t.Fatal(err)
	}
	c.all[i] = j
	return j
}

// The log has what is new when the last job manager knows it, and not before. Task managers
// may be older. Who does not know the log, or speaks nothing that the others speak, ends with
// the reason, and users see it until he is back as another.
func TestNeighbouringVersions(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 3, nil)
	defer func() { c.close() }()
	levels := func() (all string) {
		for _, j := range c.all {
			all += fmt.Sprint(j.state.level.Now())
		}
		return all
	}
	now := control.Speaks().Most
	next := control.Versions{Least: now, Most: now + 1}
	all := func(level int) func() bool {
		return func() bool { return levels() == strings.Repeat(fmt.Sprint(level), 3) }
	}
	testenv.Eventually(t, "all are at the newest", all(now))
	for i := range c.all {
		c.again(i, next)
		at, _ := c.leader()
		if err := c.all[at].raiseLevel(); err == nil && i < 2 && c.all[at].state.level.Now() != now {
			t.Errorf("with %d of 3 upgraded the log is at %s", i+1, levels())
		}
	}
	testenv.Eventually(t, "all are at the next", all(next.Most))

	refused := func(i int, v control.Versions, want string) {
		t.Helper()
		j := c.again(i, v)
		if err := <-j.Failed(); !strings.Contains(err.Error(), want) {
			t.Errorf("it ends with %v, want %q", err, want)
		}
	}
	refusals := func() (all []jobmanager.Refusal) {
		_, lead := c.leader()
		return lead.Jobs.Refusals()
	}
	refused(2, control.Versions{Least: now - 1, Most: now}, fmt.Sprintf("version %d by now", next.Most))
	const far = "this job manager speaks versions 98 to 99 of weir's protocol, the one at "
	testenv.Eventually(t, "users to see the refusal", func() bool { // only the leader of the moment is told
		c.leader()
		refused(2, control.Versions{Least: 98, Most: 99}, far)
		return slices.ContainsFunc(refusals(), func(r jobmanager.Refusal) bool {
			return strings.HasPrefix(r.Reason, far)
		})
	})
	if j, err := c.start("new", ""); err == nil || !strings.Contains(err.Error(), far) {
		t.Errorf("another one joins %v: %v", j, err)
	}
	c.again(2, next)

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		done <- RunTaskManager(ctx, TaskManagerOptions{JobManager: c.all[0].Address(), Name: "older", Dir: t.TempDir(), Keys: c.keys, Log: testLog(t), protocols: control.Versions{Least: now - 1, Most: now}})
	}()
	testenv.Eventually(t, "an older task manager joins", func() bool { _, lead := c.leader(); return len(lead.Jobs.Nodes()) == 1 })
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
