package journal_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
)

// slowStore lets the owner of pipeline p take checkpoints before each write of another cluster.
type slowStore struct {
	objstore.Store
	owner       *leader
	checkpoints func() int
	dropFences  bool
	interrupt   bool // writes fail once the owner has stopped

	committed dataflow.Epoch // the last that the owner's sinks were allowed to commit
	stopped   error
}

var errInterrupted = errors.New("interrupted")

func (s *slowStore) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	for n := s.checkpoints(); n > 0 && s.stopped == nil; n-- {
		s.stopped = s.owner.checkpoint("p")
		if s.stopped == nil {
			s.committed = s.owner.log.Pipeline("p").Latest().Epoch
			s.stopped = s.owner.Pipeline("p").Tend(ctx, 0)
		}
	}
	if s.interrupt && s.stopped != nil {
		return errInterrupted
	}
	b, err := io.ReadAll(body)
	if err != nil || s.dropFences && bytes.Contains(b, []byte(`"fences"`)) {
		return err
	}
	return s.Store.PutIfAbsent(ctx, key, bytes.NewReader(b), size)
}

// contested returns the store and the leader of a second cluster beside a busy owner.
func contested(t *testing.T, checkpoints func() int) (*slowStore, *leader) {
	w := newWorld(t)
	s := &slowStore{Store: w.store, owner: w.elect(fsm.New()), checkpoints: checkpoints, committed: 1}
	s.owner.run("p")
	w.must(s.owner.checkpoint("p"))
	return s, w.electOn(s, fsm.New())
}

func acceptAny(*journal.History) error { return nil }

// A takeover succeeds however many races it loses, and has every epoch that the owner could commit.
func TestTakeoverOfBusyOwner(t *testing.T) {
	for seed := range testenv.Seeds(48) {
		rng := rand.New(rand.NewPCG(seed, 0))
		least, spread := rng.IntN(2), 1<<rng.IntN(6)
		s, b := contested(t, func() int { return least + rng.IntN(spread) })
		b.takeOver("p")
		b.wantAt("p", s.committed, fsm.Restarting)
		s.checkpoints = func() int { return 0 }
		b.busy("p") // passes the fences that the owner did not reach, and trims
		b.wantRefusal(s.owner.checkpoint("p"), b.ID())
		next := b.elect(b.log)
		b.must(next.claim("p"))
		b.must(next.checkpoint("p"))
	}
}

// This is the negative control of TestTakeoverOfBusyOwner.
func TestTakeoverStarvesWithoutFence(t *testing.T) {
	s, b := contested(t, func() int { return 1 })
	s.dropFences = true
	if err := b.Pipeline("p").TakeOver(t.Context(), acceptAny); err == nil || s.stopped != nil {
		t.Fatalf("the takeover ended with %v and the owner with %v, want only the takeover to fail", err, s.stopped)
	}
}

func TestInterruptedTakeoverContinues(t *testing.T) {
	s, b := contested(t, func() int { return 1 })
	s.interrupt = true
	if err := b.Pipeline("p").TakeOver(t.Context(), acceptAny); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	b.wantRefusal(s.stopped, b.ID())
	b.wantRefusal(b.elect(s.owner.log).claim("p"), b.ID())
	s.interrupt = false
	b.takeOver("p")
	b.wantAt("p", s.committed, fsm.Restarting)
}

// An owner that pauses right before its fence must still find it after the journal was trimmed.
func TestFenceOutlivesTrimming(t *testing.T) {
	left := []int{1, 0, 2} // it wins the first race, and then fills the places up to the fence
	var s *slowStore
	s, b := contested(t, func() int {
		if len(left) > 0 {
			for range left[0] {
				s.owner.must(s.owner.checkpoint("p"))
			}
			left = left[1:]
		}
		return 0
	})
	b.takeOver("p")
	b.wantAt("p", 4, fsm.Restarting)
	b.busy("p")
	b.wantRefusal(s.owner.checkpoint("p"), b.ID())
}
