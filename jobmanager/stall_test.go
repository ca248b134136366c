package jobmanager

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// stalling submits a job whose first attempt completes only checkpoint 1.
func (b *bench) stalling(s Submission) dataflow.JobID {
	b.node.hook = func(n *node, m control.Message) bool {
		trigger, _ := m.(control.Trigger)
		return trigger.Attempt == 1 && trigger.Epoch > 1
	}
	id := b.submit(s)
	b.until(id, time.Minute, "checkpoint 2 is pending", func(i Info) bool { return len(i.Checkpoints) == 2 })
	return id
}

func TestStatusNamesBarrierHolder(t *testing.T) {
	for _, timeout := range []time.Duration{0, 12 * time.Second} {
		bubble(t, func(b *bench) {
			s := b.submission()
			s.Options.Checkpoint.Timeout = timeout
			id := b.stalling(s)
			check := func(passed dataflow.Epoch, want bool) {
				b.Send(control.Report{To: control.To{Job: id, Attempt: 1}, Operators: []control.OperatorReport{
					{Operator: "in", Barrier: 9, Working: 1},
					{Operator: "count", Barrier: passed, Working: 0.1},
					{Operator: "out", Barrier: passed, Saturated: 0.8},
				}})
				b.after(time.Second)
				i := b.phase(id, 0, fsm.Running)
				if strings.Contains(i.HeldUp(), "operator out has held the barrier") != want {
					b.t.Errorf("with the timeout %v and barrier %d, the trouble is %q", timeout, passed, i.Trouble)
				}
			}
			b.after(27 * time.Second)
			check(1, false)
			b.after(3 * time.Second)
			check(1, true)
			check(9, false) // only the upload is slow
		})
	}
}

func TestChangeFromLastCheckpoint(t *testing.T) {
	rescale := func(b *bench, id dataflow.JobID, consent bool) error {
		_, err := b.RescaleWith(b.t.Context(), id, Rescaling{Parallelism: 3, FromLastCheckpoint: consent})
		return err
	}
	for name, change := range map[string]func(*bench, dataflow.JobID) error{
		"rescale": func(b *bench, id dataflow.JobID) error { return rescale(b, id, true) },
		"upgrade": func(b *bench, id dataflow.JobID) error {
			s := b.submission()
			s.Replaces, s.Parallelism, s.FromLastCheckpoint = id, 3, true
			_, err := b.Submit(b.t.Context(), s)
			return err
		},
		"behind a request without consent": func(b *bench, id dataflow.JobID) error {
			go func() { _ = rescale(b, id, false) }()
			b.after(time.Minute)
			if i := b.phase(id, 0, fsm.Running); i.Attempt != 1 {
				b.t.Error("the job was restarted without consent")
			}
			return rescale(b, id, true)
		},
	} {
		bubble(t, func(b *bench) {
			id := b.stalling(b.submission())
			if err := change(b, id); err != nil {
				b.t.Fatalf("%s: %v", name, err)
			}
			i := b.until(id, time.Minute, "it checkpoints again", func(i Info) bool { return latest(i) > 2 })
			next := seen[control.Deploy](b.node)[1]
			if next.Restored != 1 || next.Plan.Chain("count").Parallelism != 3 || i.Restarts != 0 {
				b.t.Errorf("%s: it restored %d with %+v after %d restarts", name, next.Restored, next.Plan.Chains, i.Restarts)
			}
		})
	}
}
