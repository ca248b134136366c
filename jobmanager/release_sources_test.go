package jobmanager

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/queue"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// watchReleases returns a function that lets time pass, and checks which sources were released since its last call.
func (b *bench) watchReleases() func(time.Duration, ...dataflow.OperatorID) {
	released := queue.New[dataflow.OperatorID]()
	b.release = func(_ context.Context, j *fsm.Job) {
		for _, op := range j.Graph.Operators {
			if op.Kind == dataflow.KindSource {
				released.Put(op.Name)
			}
		}
	}
	b.lead()
	return func(d time.Duration, want ...dataflow.OperatorID) {
		b.t.Helper()
		b.after(d)
		if got := released.Take(); !slices.Equal(got, want) {
			b.t.Fatalf("the sources %v were released, want %v", got, want)
		}
	}
}

// runWithSource starts or upgrades the job, and waits for its next checkpoint.
func (b *bench) runWithSource(name dataflow.OperatorID) dataflow.JobID {
	s := b.submission()
	s.Graph.Operators[0].Name, s.Graph.Edges[0].From, s.PackHash, s.SkipState = name, name, string(name), true
	s.Options.Checkpoint.Interval = 10 * time.Second
	if j := b.Live("p"); j != nil {
		s.Replaces = j.ID
	}
	id := b.submit(s)
	before := latest(b.phase(id, time.Minute, fsm.Running))
	b.until(id, time.Minute, "it has a checkpoint", func(i Info) bool { return latest(i) > before })
	return id
}

// untilSwept is enough for a batch of checkpoints to expire and be swept.
const untilSwept = 6 * time.Minute

func TestARemovedSourceIsReleasedWithItsLastCheckpoint(t *testing.T) {
	bubble(t, func(b *bench) {
		releases := b.watchReleases()
		b.runWithSource("old")
		b.runWithSource("new")
		releases(0)
		releases(untilSwept, "old")

		b.runWithSource("bad")
		b.runWithSource("new") // a rollback
		releases(untilSwept, "bad")
	})
}

func TestASavepointKeepsARemovedSource(t *testing.T) {
	bubble(t, func(b *bench) {
		releases := b.watchReleases()
		savepoint, err := b.Checkpoint(b.t.Context(), b.runWithSource("old"), true)
		if err != nil {
			b.t.Fatal(err)
		}
		b.runWithSource("new")
		b.lead() // the next leader knows the source only from checkpoints
		releases(untilSwept)
		if err := b.Dispose(b.t.Context(), "p", savepoint.Epoch); err != nil {
			b.t.Fatal(err)
		}
		releases(untilSwept, "old")
	})
}

func TestDeletedCheckpointsReleaseOnlyIfTheJournalHasIt(t *testing.T) {
	for down, want := range map[bool][]dataflow.OperatorID{false: {"in"}, true: nil} {
		bubble(t, func(b *bench) {
			releases := b.watchReleases()
			id := b.runWithSource("in")
			if err := b.Cancel(b.t.Context(), id); err != nil {
				b.t.Fatal(err)
			}
			releases(0) // the next job resumes its source
			b.faulty.Down(down)
			if err := b.DeleteCheckpoints(b.t.Context(), id); (err != nil) != down {
				b.t.Fatal(err)
			}
			releases(0, want...)
		})
	}
}
