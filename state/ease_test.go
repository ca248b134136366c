package state

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// hasty is a clock whose time passes when it is told, and at once for who would wait.
type hasty struct {
	clock.Clock
	now, waited time.Duration
}

func (c *hasty) Monotonic() time.Duration { return c.now }

func (c *hasty) NewTimer(d time.Duration) clock.Timer {
	c.now, c.waited = c.now+d, c.waited+d
	return c.Clock.NewTimer(0)
}

// Work rests for most of the time around a handover, for less while that waits for it, and else not at all.
func TestPace(t *testing.T) {
	c := &hasty{Clock: clock.Wall(), now: time.Hour}
	shared, crowded := newShared(t), false
	shared.opts.Crowded = func() bool { return crowded }
	s := openStore(t, Options{Shared: shared, Clock: c})
	for _, tt := range []struct {
		name  string
		begin func()
		rests rest
	}{
		{"as a rule", func() {}, rest{}},
		{"ahead", func() { s.Ahead(true) }, aheadRest},
		{"with rows", func() { s.Ahead(false) }, easeRest},
		{"a minute later", func() { c.now += easeFor }, rest{}},
		{"held", func() { s.Hold(true) }, easeRest},
		{"hurried while it is held", s.Hurry, easeRest},
		{"hurried", func() { s.Hold(false); s.Hurry() }, rest{}},
	} {
		tt.begin()
		for _, times := range []time.Duration{tt.rests.least, tt.rests.most} {
			p := pace{s: s}
			c.waited = 0
			for range 1001 {
				c.now += 100 * time.Microsecond
				p.step()
			}
			if want := times * 100 * time.Millisecond; c.waited != want {
				t.Errorf("%s, crowded: %v: 100 ms of work had %v of rest, want %v", tt.name, crowded, c.waited, want)
			}
			crowded = !crowded
		}
	}
}

// readsFS notes the longest read of any file.
type readsFS struct {
	vfs.FS
	longest atomic.Int64
}

type readsFile struct {
	vfs.File
	fs *readsFS
}

func (f *readsFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	return readsFile{file, f}, err
}

func (f readsFile) ReadAt(p []byte, offset int64) (int, error) {
	for n := f.fs.longest.Load(); int64(len(p)) > n && !f.fs.longest.CompareAndSwap(n, int64(len(p))); {
		n = f.fs.longest.Load()
	}
	return f.File.ReadAt(p, offset)
}

// At ease a compaction reads its files in slices, with rests between them. A row is read at once, however large.
func TestCompactionReadsAtEase(t *testing.T) {
	const rowBytes = 3 * rowsAhead / 2
	for _, tt := range []struct {
		atEase bool
		rows   int
	}{{false, 3}, {true, 3}, {true, 6}} { // files below and above compactionAhead
		atEase := tt.atEase
		r, fs := rand.New(rand.NewPCG(1, 1)), &readsFS{FS: vfs.NewMem()}
		s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", Total: 128, RebaseBytes: 1 << 40})
		s.queue.setReady(false)
		var rows *sorted
		for e := range dataflow.Epoch(2) {
			rows = sample(r, tt.rows, tt.rows, rowBytes)
			if _, err := s.WriteEpoch(t.Context(), e+1, []spi.Frozen{rows}); err != nil {
				t.Fatal(err)
			}
		}
		if atEase {
			s.Ahead(false)
		}
		isRight := func(_ int, row []byte) error {
			if !slices.Equal(row, rows.rows[1]) {
				return errors.New("another row was read")
			}
			return nil
		}
		fs.longest.Store(0)
		if err := s.get(rows.keys[1], 0, isRight); err != nil || fs.longest.Load() < rowBytes {
			t.Errorf("at ease: %v; a row is read %d bytes at a time (%v)", atEase, fs.longest.Load(), err)
		}
		fs.longest.Store(0)
		s.queue.setReady(true)
		if err := s.db.Compact(t.Context(), []byte{0}, []byte{0xff}, false); err != nil || (fs.longest.Load() < rowBytes) != atEase {
			t.Errorf("at ease: %v; a compaction reads %d bytes at a time (%v)", atEase, fs.longest.Load(), err)
		}
		if err := s.get(rows.keys[1], 0, isRight); err != nil {
			t.Errorf("at ease: %v; after the compaction: %v", atEase, err)
		}
	}
}

// A store that is about to be left compacts nothing, however many runs it gets. It does again when it is not.
func TestHeldStoreDoesNotCompact(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 1)), openStore(t, Options{Shared: newShared(t), Total: 128, RebaseBytes: 1 << 40})
	e := dataflow.Epoch(0)
	write := func() {
		t.Helper()
		e++
		if _, err := s.WriteEpoch(t.Context(), e, []spi.Frozen{sample(r, 100, 100, 16)}); err != nil {
			t.Fatal(err)
		}
	}
	s.Hold(true)
	for range 2 * easeSubLevels {
		write()
	}
	if m := s.db.Metrics().Compact; m.Count+m.NumInProgress > 0 || !s.atEase() {
		t.Errorf("%d compactions have begun, at ease: %v", m.Count+m.NumInProgress, s.atEase())
	}
	s.Hold(false)
	write()
	testenv.Eventually(t, "compactions", func() bool { return s.SubLevels() <= compactSubLevels })
}

// A merge or a compaction that is under way is given up then, long before the store is closed.
func TestHeldStoreGivesUpItsWork(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 1)), openStore(t, Options{Shared: newShared(t), Total: 128, RebaseBytes: 1 << 40})
	table, err := newNotesFS(s).Create(s.fs.PathJoin(s.opts.Dir, "some.sst"), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	for e, held := range []bool{false, true, false} {
		s.Hold(held)
		if _, err := s.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{sample(r, 1000, 1000, 16)}); err != nil {
			t.Fatal(err)
		}
		w := s.newRun(s.epoch)
		merged := s.mergeInto(t.Context(), w, s.Files(), true)
		w.abort()
		_, compacted := table.Write([]byte("rows"))
		if errors.Is(merged, errLeaving) != held || errors.Is(compacted, pebble.ErrCancelledCompaction) != held {
			t.Errorf("held: %v; a merge comes to %v, a compaction to %v", held, merged, compacted)
		}
	}
}

// Only a large store that was left is in no hurry to be closed. None keeps a table.
func TestStoreLingers(t *testing.T) {
	for _, tt := range []struct {
		held  bool
		bytes int64
		want  time.Duration
	}{{true, lingerBytes, lingerFor}, {true, lingerBytes - 1, 0}, {false, lingerBytes, 0}} {
		c := &hasty{Clock: clock.Wall()}
		s := openStore(t, Options{Shared: newShared(t), Clock: c})
		s.chain = []dataflow.FileRef{{Length: tt.bytes}}
		s.Hold(tt.held)
		dir := filepath.Join(s.opts.Dir, "pebble")
		if err := errors.Join(os.WriteFile(filepath.Join(dir, "999999.sst"), nil, 0o644), s.Close()); err != nil || c.waited != tt.want {
			t.Errorf("%+v: it waits for %v (%v)", tt, c.waited, err)
		}
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%+v: its tables are there still (%v)", tt, err)
		}
	}
}

// The ease ends where compactions fall behind the epochs.
func TestEaseEndsWhenBehind(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 1)), openStore(t, Options{Shared: newShared(t), Total: 128, NoBackground: true})
	s.queue.setReady(false)
	s.Ahead(false)
	for e := dataflow.Epoch(1); s.atEase(); e++ {
		if _, err := s.WriteEpoch(t.Context(), e, []spi.Frozen{sample(r, 100, 100, 16)}); err != nil || e > 2*easeSubLevels {
			t.Fatalf("epoch %d, %d runs, at ease: %v", e, s.SubLevels(), err)
		}
	}
	if s.SubLevels() <= easeSubLevels {
		t.Errorf("it is hurried with %d runs", s.SubLevels())
	}
}

// A fold that has no time for all merges the smallest files, though larger ones are newer.
func TestFoldBeginsWithTheSmallest(t *testing.T) {
	r, sh := rand.New(rand.NewPCG(1, 1)), newShared(t)
	from := openStore(t, Options{Shared: sh, Total: 128, RebaseBytes: 1 << 40})
	for e, rows := range []int{200, 200, 200, 200, 10_000, 900, 900, 900, 900} {
		if _, err := from.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{sample(r, 10_000, rows, 512)}); err != nil {
			t.Fatal(err)
		}
	}
	files := from.Files()
	s := openStore(t, Options{Shared: sh, Total: 128, Clock: &racing{Clock: clock.Wall(), step: foldFor * 2 / 3}})
	if _, err := s.attach(files); err != nil {
		t.Fatal(err)
	}
	if got := s.fold(t.Context(), files); len(got) != 6 || !slices.EqualFunc(got[1:], files[4:], sameFile) {
		t.Errorf("of four small files, a large one and four between them %d are left, the first with %d rows", len(got), got[0].Rows)
	}
}

// racing is a clock that is a step further whenever it is asked.
type racing struct {
	clock.Clock
	step  time.Duration
	asked atomic.Int64
}

func (c *racing) Monotonic() time.Duration { return time.Duration(c.asked.Add(1)) * c.step }
