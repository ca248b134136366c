package jobmanager

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
)

const roundTrip = 30 * time.Millisecond

// An idleBench runs a job with default options on a slow store. Its node answers probes.
type idleBench struct {
	*bench
	id       dataflow.JobID
	requests *meter.Meter
	busy     atomic.Bool  // its subtasks have changed
	deaf     atomic.Bool  // probes are lost
	failing  atomic.Bool  // commits fail
	toCommit atomic.Int64 // the time from the last probe to its commit
}

func idleBubble(t *testing.T, allows control.Allowance, f func(b *idleBench)) {
	t.Helper()
	idleBubbleOf(t, checkpoint.ViewKind, allows, f)
}

func idleBubbleOf(t *testing.T, sink string, allows control.Allowance, f func(b *idleBench)) {
	t.Helper()
	bubble(t, func(plain *bench) {
		b := &idleBench{bench: plain, requests: meter.New(roundTrip)}
		b.Close()
		b.Manager, b.copies.Store = nil, b.requests.Store(b.faulty)
		b.lead()
		var probed time.Time
		b.hooked(func(n *node, m control.Message) bool {
			switch m := m.(type) {
			case control.Probe:
				probed = time.Now()
				if !b.deaf.Load() {
					n.up.Send(control.Probed{To: m.To, ID: m.ID, Changed: b.busy.Load(), Unchanged: n.subtasks()})
				}
			case control.Trigger:
				for _, p := range n.parts(m.Epoch) {
					n.up.Send(control.Acked{To: m.To, Epoch: m.Epoch, Part: p, Allows: allows})
				}
				return true
			case control.Commit:
				b.toCommit.Store(int64(time.Since(probed)))
				if b.failing.Load() {
					n.up.Send(control.CommitFailed{To: m.To, Epoch: m.Epoch, Sink: m.Sink, Tries: 1, Reason: "down"})
					return true
				}
			}
			return false
		})
		s := b.submission()
		s.Graph.Operator("out").Connector.Kind = sink
		s.Options = fsm.Options{RetainOnCancel: true}
		b.id = b.submit(s)
		b.after(15 * time.Second) // half an interval after the first checkpoint
		f(b)
	})
}

// work lets the job change for so many intervals.
func (b *idleBench) work(intervals int) {
	b.busy.Store(true)
	b.after(time.Duration(intervals) * checkpoint.DefaultInterval)
	b.busy.Store(false)
}

func (b *idleBench) status() Info { return b.info(b.machine.job(b.id)) }

func (b *idleBench) logged() int {
	b.log.mu.Lock()
	defer b.log.mu.Unlock()
	return len(b.log.entries)
}

func (b *idleBench) hasManifest(e dataflow.Epoch) bool {
	page, err := b.store.List(b.t.Context(), checkpoint.ManifestKey("p", e), "", 0)
	return err == nil && len(page) > 0
}

// byPath reads an epoch as another cluster does.
func (b *idleBench) byPath(e dataflow.Epoch, lookup checkpoint.Lookup) (*checkpoint.Source, error) {
	return checkpoint.Objects{Store: b.store, Journal: lookup}.SourceAt(b.t.Context(), checkpoint.EpochDir("p", e))
}

func TestRequestsOfCheckpoint(t *testing.T) {
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		const n = 64
		b.work(20)
		b.requests.Take()
		b.work(n)
		log := b.requests.Take()
		writes, reads := log.Count(meter.Put, meter.List), log.Count(meter.Get, meter.Head)
		if log.Matching("manifest.json").Count(meter.Put) != n || writes > 2.25*n || reads > 0.25*n {
			t.Errorf("%d checkpoints took %d writes and %d reads:\n%v", n, writes, reads, log)
		}
		if got := time.Duration(b.toCommit.Load()); got != 2*roundTrip {
			t.Errorf("%v passed before the commit, want the round trips of the manifest and the journal", got)
		}
		t.Logf("%d checkpoints: %d writes, %d reads", n, writes, reads)
	})
}

func TestIdleJobCleansUpAndThenOnlyReadsJournal(t *testing.T) {
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.work(5)
		b.after(65 * time.Minute)
		if i := b.status(); len(i.Epochs) != 2 || latest(i) != 6 || b.hasManifest(4) || !b.hasManifest(5) {
			t.Fatalf("it keeps the epochs %v, or has not swept the others", epochsOf(i))
		}
		entries := b.logged()
		b.requests.Take()
		b.after(64 * time.Minute)
		log := b.requests.Take()
		if log.Count() != 60 || log.Matching("journal/").Count(meter.Get) != 60 || b.logged() != entries {
			t.Errorf("%d Raft entries and these requests:\n%v", b.logged()-entries, log)
		}
		if age := time.Since(b.status().IdleAsOf); age > checkpoint.DefaultInterval {
			t.Errorf("it was last known to be up to date %v ago", age)
		}
		b.work(1)
		if i := b.status(); latest(i) != 7 || !i.IdleAsOf.IsZero() {
			t.Errorf("after a change it has epoch %d, and is idle as of %v", latest(i), i.IdleAsOf)
		}
	})
}

// Writers learn of a finished epoch when the journal has it. A restore by path never has to wait for that.
func TestFinishedRidesOnNextEntry(t *testing.T) {
	want := func(b *idleBench, finished dataflow.Epoch) {
		b.t.Helper()
		told, newest := seen[control.Finished](b.node), latest(b.status())
		all, err := b.Histories(b.t.Context())
		if err != nil || all[0].Pipeline.Latest().Finished != (newest == finished) {
			b.t.Fatalf("the journal does not have %d of %d epochs as finished: %v", finished, newest, err)
		}
		from, err := b.byPath(newest, journal.Lookup)
		if err != nil || !from.Committed || told[len(told)-1].Epoch != finished {
			b.t.Fatalf("want %d of %d finished: writers were told %v; by path: %+v, %v", finished, newest, told, from, err)
		}
	}
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.work(2)
		want(b, 2)
		b.after(time.Minute)
		want(b, 3)
		if _, err := b.byPath(3, nil); !errors.Is(err, checkpoint.ErrIncomplete) {
			b.t.Errorf("without the journal: %v", err)
		}
		b.work(1)
		if err := b.Cancel(b.t.Context(), b.id); err != nil {
			b.t.Fatal(err)
		}
		if from, err := b.byPath(4, nil); err != nil || !from.Committed {
			b.t.Errorf("the last checkpoint of an ended job lacks its markers: %v", err)
		}
	})
	idleBubbleOf(t, "kafka", control.AllowAll, func(b *idleBench) {
		b.work(2)
		want(b, 3)
		b.failing.Store(true)
		b.work(1)
		if from, err := b.byPath(4, journal.Lookup); err != nil || from.Committed {
			b.t.Errorf("output that is not committed counts as committed: %v", err)
		}
	})
	idleBubble(t, control.AllowAll&^control.AllowLateFinish, func(b *idleBench) {
		b.work(2)
		want(b, 3)
	})
}

func TestTakeoverMayRemoveViewOfBusyJob(t *testing.T) {
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.work(2)
		replica := NewReplica()
		silent := &node{hook: func(*node, control.Message) bool { return true }}
		other, err := New(Options{Store: b.store}, replica, &memLog{replica: replica, term: 1}, silent)
		if err != nil {
			b.t.Fatal(err)
		}
		defer other.Close()
		s := b.submission()
		s.Graph.Operators[2].Name, s.Graph.Edges[1].To, s.TakeOver, s.SkipState = "new", "new", true, true
		if _, err := other.Submit(b.t.Context(), s); err != nil {
			b.t.Error(err)
		}
	})
}

// A recovery commits the oldest unfinished epoch again, which a table refuses once it has a later one.
func TestFinishedIsRecordedBeforeNextCommit(t *testing.T) {
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.failing.Store(true)
		b.work(2)
		b.failing.Store(false)
		b.until(b.id, time.Minute, "epoch 3 is committed", func(i Info) bool { return i.Epochs[2].Finished })
		if from, err := b.byPath(2, journal.Lookup); err != nil || !from.Committed {
			b.t.Errorf("the journal does not have epoch 2 as finished: %v", err)
		}
	})
}

func TestCheckpointsAreKeptInDoubt(t *testing.T) {
	idleBubble(t, 0, func(b *idleBench) { // an older worker, or a connector that does not opt in
		b.after(time.Minute)
		if from, err := b.byPath(7, nil); err != nil || !from.Committed || len(seen[control.Probe](b.node)) > 0 {
			b.t.Errorf("it was probed, or epoch 7 lacks its markers: %v", err)
		}
	})
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.deaf.Store(true)
		b.until(b.id, 15*time.Second, "a checkpoint follows a lost probe", func(i Info) bool { return latest(i) == 2 })
	})
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.faulty.Down(true)
		b.after(5 * time.Minute)
		if i := b.status(); i.Aborted == 0 || i.Trouble == "" {
			b.t.Errorf("without its store, %d checkpoints failed, and it says %q", i.Aborted, i.Trouble)
		}
	})
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.failing.Store(true)
		b.work(1)
		b.after(3 * time.Minute)
		if i := b.phase(b.id, time.Minute, fsm.Failed); !strings.Contains(i.Reason, "commit timeout") {
			b.t.Errorf("it failed with %q", i.Reason)
		}
	})
}

func TestIdleJobSweepsDisposedSavepoint(t *testing.T) {
	idleBubble(t, control.AllowAll, func(b *idleBench) {
		b.after(time.Minute)
		ref, err := b.Checkpoint(b.t.Context(), b.id, true)
		b.after(time.Minute)
		err = errors.Join(err, b.Dispose(b.t.Context(), "p", ref.Epoch))
		b.after(time.Minute)
		if err != nil || b.hasManifest(ref.Epoch) {
			b.t.Errorf("savepoint %d is still there: %v", ref.Epoch, err)
		}
	})
}

// With or without new rows, a job that was taken over while it was idle ends, and releases no rows to its writers.
func TestIdleJobNoticesTakeover(t *testing.T) {
	for busy, within := range map[bool]time.Duration{false: 65 * time.Second, true: 10 * time.Second} {
		idleBubble(t, control.AllowAll&^control.AllowUnprovenWrites, func(b *idleBench) {
			b.after(5 * time.Minute)
			replica := NewReplica()
			other, err := New(Options{Store: b.store}, replica, &memLog{replica: replica, term: 1}, new(node))
			if err != nil {
				b.t.Fatal(err)
			}
			defer other.Close()
			err = other.Recover(b.t.Context(), "p", func(h *journal.History) error { h.End(fsm.Canceled, ""); return nil })
			if err != nil {
				b.t.Fatal(err)
			}
			b.busy.Store(busy)
			i := b.phase(b.id, within, fsm.Failed)
			if n := len(seen[control.Trigger](b.node)); n != 1 || !strings.Contains(i.Reason, other.Journals().ID()) {
				b.t.Errorf("it failed after %d checkpoints with %q", n, i.Reason)
			}
		})
	}
}
