package outbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// A gatedStore lets each Put wait for its outcome.
type gatedStore struct {
	deltalake.Store
	gate    chan error
	running atomic.Int64
}

func (g *gatedStore) Put(ctx context.Context, _ string, _ []byte) error {
	g.running.Add(1)
	defer g.running.Add(-1)
	select {
	case err := <-g.gate:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func gated(t *testing.T, cfg Staging) (s *Stager, store *gatedStore, wakes *atomic.Int64) {
	store, wakes = &gatedStore{gate: make(chan error)}, new(atomic.Int64)
	s = NewStager(&Box{Store: store, Folder: root}, spi.Env{Parallelism: 1, Wake: func() { wakes.Add(1) }}, cfg)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, store, wakes
}

func sized(n int) func() ([]byte, error) {
	return func() ([]byte, error) { return make([]byte, n), nil }
}

// A slow store causes backpressure. Epochs are answered in order, and an empty one does not overtake an earlier one.
func TestStagerWaitsForStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, store, wakes := gated(t, Staging{Pending: 6})
		var want []Handle
		for n := 1; s.Ready(); n++ {
			want = append(want, Handle{Object: s.Add(n, 0, sized(n)), Rows: n, Bytes: int64(n)})
		}
		answers := make(chan []Handle, 2)
		for e := range dataflow.Epoch(2) {
			s.Seal(e+1, func(handles []Handle, _ error) { answers <- handles })
		}
		synctest.Wait()
		if len(want) != 6 || store.running.Load() != parallelUploads || len(answers) > 0 || wakes.Load() > 0 {
			t.Fatalf("%d objects, %d uploads, %d answers, %d wakes", len(want), store.running.Load(), len(answers), wakes.Load())
		}
		close(store.gate)
		if first, second := <-answers, <-answers; !slices.Equal(first, want) || len(second) > 0 {
			t.Errorf("the epochs have %v and %v, want %v and nothing", first, second, want)
		}
		if wakes.Load() == 0 || !s.Ready() {
			t.Error("the subtask cannot go on")
		}
	})
}

// No epoch is prepared after a failed upload, because it would lack those rows.
func TestStagerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, store, wakes := gated(t, Staging{Pending: 1})
		full := errors.New("the disk is full")
		s.Add(1, 0, sized(1))
		store.gate <- full
		for e := range dataflow.Epoch(2) {
			done := make(chan error)
			s.Seal(e+1, func(_ []Handle, err error) { done <- err })
			if err := <-done; !errors.Is(err, full) {
				t.Errorf("epoch %d: %v", e+1, err)
			}
		}
		if wakes.Load() == 0 || !errors.Is(s.Err(), full) {
			t.Errorf("%d wakes, %v", wakes.Load(), s.Err())
		}
		s, _, _ = gated(t, Staging{Pending: 1})
		s.Add(1, 0, sized(1)) // Close must cancel it, or the test deadlocks
	})
}

// The quota stops a writer only while a commit is sure to make room. It counts real sizes, not estimates.
func TestStagerQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, store, _ := gated(t, Staging{Pending: 4, Quota: 10})
		close(store.gate)
		add := func(n int) { s.Add(1, 1000, sized(n)) }
		seal := func(e dataflow.Epoch) { s.Seal(e, func([]Handle, error) {}) }
		for _, step := range []struct {
			name  string
			do    func()
			ready bool
		}{
			{"no checkpoint has the rows", func() { add(12) }, true},
			{"the checkpoint may be aborted", func() { seal(1) }, true},
			{"it was", func() { seal(2) }, true},
			{"the next one has the rows", func() { s.Completed(2) }, false},
			{"it is committed", func() { s.Finished(2) }, true},
			{"there is room", func() { add(9); seal(3); s.Completed(3) }, true},
			{"there is none", func() { add(1) }, false},
			{"an old epoch is finished again", func() { s.Finished(2) }, false},
			{"little is left", func() { s.Finished(3); seal(4); s.Completed(4) }, true},
		} {
			step.do()
			synctest.Wait()
			if s.Ready() != step.ready {
				t.Errorf("%s: Ready is %v", step.name, !step.ready)
			}
		}
		if s.Finished(4); s.bytes != 0 {
			t.Errorf("%d bytes are still counted", s.bytes)
		}
	})
}

// After a rescale, each abandoned object is deleted by one subtask, and no subtask touches those of a running peer.
func TestCleanDividesObjects(t *testing.T) {
	box := &Box{Store: deltalake.NewMemoryStore(func() time.Time { return time.Time{} }), Folder: root}
	for _, name := range strings.Fields("0-a.rows 1-a.rows 1-kept.rows 2-a.rows 3-a.rows 3-a.rows.refused 7.note ab-cd.rows") {
		if err := box.Put(t.Context(), root+name, nil); err != nil {
			t.Fatal(err)
		}
	}
	for index, want := range []string{"[1-a.rows 1-kept.rows 3-a.rows 3-a.rows.refused 7.note]", "[1-kept.rows 7.note]"} {
		s := NewStager(box, spi.Env{Index: index, Parallelism: 2}, Staging{Extension: ".rows"})
		if err := errors.Join(s.Clean(t.Context(), map[string]bool{root + "1-kept.rows": true}), s.Close()); err != nil {
			t.Fatal(err)
		}
		var left []string
		for o, err := range box.List(t.Context(), root, "") {
			if err != nil {
				t.Fatal(err)
			}
			left = append(left, strings.TrimPrefix(o.Path, root))
		}
		if fmt.Sprint(left) != want {
			t.Errorf("after subtask %d, %v is left, want %s", index, left, want)
		}
	}
}

// When memory is short, backpressure begins before the number of objects is reached.
func TestStagerUnderMemoryPressure(t *testing.T) {
	for limit, want := range map[int64]int{16 << 20: 2, 1 << 30: 6} {
		synctest.Test(t, func(t *testing.T) {
			memory := jobmem.NewPool(jobmem.Limits{Job: limit}, "").Open(nil).Operator("out", 0)
			s, store, wakes := gated(t, Staging{Pending: 6, Memory: memory})
			n := 0
			for ; s.Ready(); n++ {
				s.Add(1, 8<<20, sized(1))
			}
			close(store.gate)
			synctest.Wait()
			if n != want || wakes.Load() == 0 || memory.Bytes() != 0 || !s.Ready() {
				t.Errorf("limit %d: %d objects, %d wakes, %d bytes left", limit, n, wakes.Load(), memory.Bytes())
			}
		})
	}
}
