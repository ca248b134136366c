package jobmanager

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A newer pack takes a job over behind its newest checkpoint, whether the job runs or
// cannot start any more.
func TestReplace(t *testing.T) {
	for _, broken := range []bool{false, true} {
		bubble(t, func(b *bench) {
			s := b.submission()
			s.PackHash = "old"
			id := b.submit(s)
			b.until(id, 10*time.Second, "an epoch is complete", func(i Info) bool { return latest(i) > 0 })
			if broken { // as after an upgrade: the pack does not load
				b.hooked(func(n *node, m control.Message) bool {
					d, ok := m.(control.Deploy)
					if ok = ok && d.Pack != "newer"; ok {
						n.up.Send(control.Failed{To: d.To, Reason: "built for another weir"})
					}
					return ok
				})
				b.lead()
				b.until(id, time.Minute, "it restarts", func(i Info) bool { return i.Restarts > 1 })
			}
			now, err := b.Job(string(id))
			if err != nil {
				t.Fatal(err)
			}
			before := latest(now)

			if _, err := b.Submit(context.Background(), s); err == nil || !strings.Contains(err.Error(), "already runs as job") {
				t.Errorf("beside it: %v", err)
			}

			s.Pack, s.PackHash, s.Parallelism = "newer", "new", 3
			s.Replaces = b.Live("p").ID
			s.Options.Checkpoint.Interval = 2 * time.Second
			if got, err := b.Submit(context.Background(), s); err != nil || got != id {
				t.Fatalf("replaced %s: %v", got, err)
			}
			i := b.until(id, 10*time.Second, "it goes on", func(i Info) bool { return i.Phase == fsm.Running && latest(i) > before+1 })
			d := seen[control.Deploy](b.node)
			last := d[len(d)-1]
			if last.Pack != "newer" || last.Restored < before || last.Plan.Chain("count").Parallelism != 3 {
				t.Errorf("pack %s goes on from epoch %d with chains %+v, want newer from %d on", last.Pack, last.Restored, last.Plan.Chains, before)
			}
			if i.Restarts != 0 || i.Reason != "" || i.Options.Checkpoint.Interval != 2*time.Second {
				t.Errorf("%d restarts, reason %q, options %+v", i.Restarts, i.Reason, i.Options)
			}
		})
	}
}

// A job that is held runs nothing, whether its job manager was killed or it failed: it begins with
// what takes its place, or as it was when it is let go on.
func TestHeld(t *testing.T) {
	bubble(t, func(b *bench) {
		s := b.submission()
		id := b.submit(s)
		s.Pipeline = "q"
		other := b.submit(s)
		for _, id := range []dataflow.JobID{id, other} {
			b.until(id, 10*time.Second, "an epoch is complete", func(i Info) bool { return latest(i) > 0 })
		}
		b.held = func(dataflow.Pipeline) bool { return true }
		b.log.term++
		b.lead()
		before := len(seen[control.Deploy](b.node))
		b.after(time.Minute)
		if d := seen[control.Deploy](b.node)[before:]; len(d) > 0 {
			t.Fatalf("%d attempts of jobs that are held", len(d))
		}

		s = b.submission()
		s.Pack, s.PackHash, s.Replaces = "newer", "new", id
		b.submit(s)
		b.phase(id, time.Minute, fsm.Running)
		d := seen[control.Deploy](b.node)[before:]
		if d[0].Job != id || d[0].Pack != "newer" || d[0].Restored == 0 {
			t.Errorf("%s begins with pack %s from epoch %d, want %s with newer from its newest", d[0].Job, d[0].Pack, d[0].Restored, id)
		}
		b.Continue(other)
		b.phase(other, time.Minute, fsm.Running)

		b.hooked(failFirst)
		b.node.up.Send(control.Failed{To: control.To{Job: other, Attempt: b.phase(other, time.Minute, fsm.Running).Attempt}, Reason: "out of luck"})
		b.phase(other, time.Minute, fsm.Restarting)
		for range 2 { // the second finds it held
			if err := b.Hold(context.Background(), other); err != nil {
				t.Fatal(err)
			}
		}
		b.hooked(nil)
		b.after(time.Minute)
		b.phase(other, 0, fsm.Suspended)
		if err := b.Cancel(context.Background(), other); !errors.Is(err, ErrNoJob) || !strings.Contains(err.Error(), "rests") {
			t.Errorf("a job that rests is cancelled: %v", err)
		}
		b.Continue(other)
		b.phase(other, time.Minute, fsm.Running)
	})
}
