package jobmanager

import (
	"errors"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
)

const testLease = 5 * time.Second

func (b *bench) leased() Submission {
	s := b.submission()
	s.Options.Lease, s.Options.RetainOnCancel = testLease, true
	return s
}

// renewing renews a lease for twice its length, after which the job must be in a phase.
func (b *bench) renewing(id dataflow.JobID, deferCheckpoints bool, want fsm.Phase) Info {
	b.t.Helper()
	for range 4 {
		if err := b.RenewLease(id, deferCheckpoints); err != nil {
			b.t.Fatal(err)
		}
		b.after(testLease / 2)
	}
	return b.phase(id, 0, want)
}

func (b *bench) changeLease(id dataflow.JobID, action model.LeaseAction) {
	b.t.Helper()
	if err := b.ChangeLease(b.t.Context(), id, action); err != nil {
		b.t.Fatal(err)
	}
}

// A job ends without renewals, whatever it is doing, and the next one resumes from its checkpoints.
func TestLeaseExpires(t *testing.T) {
	for name, prepare := range map[string]func(*bench, dataflow.JobID){
		"running":            func(*bench, dataflow.JobID) {},
		"paused":             func(b *bench, id dataflow.JobID) { b.changeLease(id, model.LeasePause) },
		"under a new leader": func(b *bench, _ dataflow.JobID) { b.lead() },
		"checkpoints hang": func(b *bench, _ dataflow.JobID) {
			b.hooked(func(_ *node, m control.Message) bool {
				_, lost := m.(control.Trigger)
				return lost
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(b *bench) {
				id := b.submit(b.leased())
				b.renewing(id, false, fsm.Running)
				prepare(b, id)
				b.until(id, 2*testLease+releaseGrace, "it has ended", func(i Info) bool { return i.Phase.Terminal() })
				if err := b.RenewLease(id, false); !errors.Is(err, ErrNotFound) {
					b.t.Errorf("a late renewal: got %v, want %v", err, ErrNotFound)
				}
				next := b.leased()
				next.MustResume = true
				b.submit(next)
			})
		})
	}
}

func TestLeaseHolderPacesItsJob(t *testing.T) {
	bubble(t, func(b *bench) {
		id := b.submit(b.leased())
		before := b.renewing(id, false, fsm.Running)
		if got := latest(b.renewing(id, true, fsm.Running)); got != latest(before) {
			b.t.Errorf("deferred checkpoints went from %d to %d", latest(before), got)
		}
		if got := latest(b.renewing(id, false, fsm.Running)); got <= latest(before) {
			b.t.Errorf("checkpoints stay at %d", got)
		}
		b.changeLease(id, model.LeasePause)
		b.renewing(id, false, fsm.Suspended)
		b.changeLease(id, model.LeaseResume)
		if got := b.renewing(id, false, fsm.Running); got.Attempt <= before.Attempt {
			b.t.Errorf("it resumed in attempt %d, want a new one", got.Attempt)
		}
		b.changeLease(id, model.LeaseRelease)
		b.phase(id, 0, fsm.Finished)
		b.changeLease(id, model.LeaseRelease)
	})
}

func TestLeaseRefusals(t *testing.T) {
	bubble(t, func(b *bench) {
		short, lost := b.leased(), b.leased()
		short.Options.Lease, lost.MustResume = 30, true
		if _, err := b.Submit(b.t.Context(), short); err == nil {
			b.t.Error("a lease of 30 ns was accepted")
		}
		if _, err := b.Submit(b.t.Context(), lost); !errors.Is(err, ErrNotFound) {
			b.t.Errorf("resuming without a checkpoint: got %v, want %v", err, ErrNotFound)
		}
		id := b.submit(b.submission())
		if b.RenewLease(id, true) == nil || b.ChangeLease(b.t.Context(), id, model.LeaseRelease) == nil {
			b.t.Error("a job without a lease was treated as one with it")
		}
		b.after(2 * testLease)
		b.phase(id, 0, fsm.Running)
	})
}
