package jobmanager

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/job"
)

// Users see who could not join, until it has or it is long ago.
func TestRefusals(t *testing.T) {
	bubble(t, func(b *bench) {
		see := func(want string) {
			t.Helper()
			got := ""
			for _, r := range b.Refusals() {
				got += r.Name + " " + r.Reason + ";"
			}
			if got != want {
				t.Errorf("refused are %q, want %q", got, want)
			}
		}
		b.SetNodes([]job.Node{{Name: "a.1.1", Slots: 1}})
		b.Refused("a", "there is one")
		b.Refused("b", "x")
		b.Refused("b", "y")
		b.SetNodes([]job.Node{{Name: "a.1.1", Slots: 1}, {Name: "c.1.2", Slots: 1}})
		see("a there is one;b y;")
		b.SetNodes([]job.Node{{Name: "a.1.1", Slots: 1}, {Name: "b.1.3", Slots: 1}})
		see("a there is one;")
		if err := clock.Sleep(context.Background(), b.opts.Clock, refusalRetention+time.Second); err != nil {
			t.Fatal(err)
		}
		see("")
	})
}

// A task manager stays drained while others are drained and not, and when it loses its place
// for a while; one that was started again takes subtasks.
func TestDrainIsRemembered(t *testing.T) {
	bubble(t, func(b *bench) {
		drained := func(want string) {
			t.Helper()
			got := ""
			for _, n := range b.Nodes() {
				if n.Drained {
					got += n.Name + " "
				}
			}
			if got != want {
				t.Errorf("drained are %q, want %q", got, want)
			}
		}
		a, c := job.Node{Name: "a.1.1", First: "a.1.1", Slots: 1}, job.Node{Name: "c.1.2", First: "c.1.2", Slots: 1}
		b.SetNodes([]job.Node{a, c})
		var both sync.WaitGroup // each goes to the log with what the other said
		for _, name := range []string{"a", "c"} {
			both.Go(func() {
				if err := b.DrainNode(name, false); err != nil {
					t.Error(err)
				}
			})
		}
		both.Wait()
		drained("a.1.1 c.1.2 ")
		b.SetNodes([]job.Node{c}) // a is cut off
		if err := b.DrainNode("c", false); err != nil {
			t.Error(err)
		}
		b.SetNodes([]job.Node{{Name: "a.2.3", First: "a.1.1", Slots: 1}, {Name: "c.2.4", First: "c.2.4", Slots: 1}})
		drained("a.2.3 ")
		if err := b.DrainNode("a", true); err != nil {
			t.Error(err)
		}
		drained("")
	})
}
