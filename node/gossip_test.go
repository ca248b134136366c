package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A task manager that knows one member, whatever that is, finds the job manager that leads,
// also when all that it ever heard of are replaced.
func TestJobManagersAreReplaced(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 1, nil)
	defer func() { c.close() }()
	_, lead := c.leader()
	join := func(name, at string) {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		dir := t.TempDir()
		go func() {
			done <- RunTaskManager(ctx, TaskManagerOptions{JobManager: at, Name: name, Dir: dir, Keys: c.keys, Log: testLog(t).With("tm", name)})
		}()
		t.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				t.Errorf("task manager %s: %v", name, err)
			}
		})
	}
	there := func(want ...string) func() bool {
		return func() bool {
			_, lead := c.leader()
			var names []string
			for _, n := range lead.Jobs.Nodes() {
				name, _, _ := strings.Cut(n.Name, ".")
				names = append(names, name)
			}
			return slices.Equal(names, want)
		}
	}
	join("a", c.all[0].Address())
	testenv.Eventually(t, "a task manager that knows the job manager", there("a"))
	join("b", lead.members.List()[0].Rows)
	testenv.Eventually(t, "one that knows the other", there("a", "b"))

	for i := range 2 {
		j, err := c.start(fmt.Sprint("new", i), "")
		if err != nil {
			t.Fatal(err)
		}
		c.all = append(c.all, j)
	}
	c.awaitVoters()
	if err := c.all[0].Close(); err != nil {
		t.Error(err)
	}
	c.all = c.all[1:]
	testenv.Eventually(t, "both are with the next one", there("a", "b"))
}
