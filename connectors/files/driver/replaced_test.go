package driver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// twins returns what gives a name to one new file after the other, all of one size, one time and one end.
func twins(t *testing.T, path string) (next func(first string)) {
	other, then := filepath.Join(t.TempDir(), "next"), time.Unix(1_700_000_000, 0)
	return func(first string) {
		t.Helper()
		was := samefile.Of(path)
		put(t, other, first+"\n"+strings.Repeat("z", 100)+"\n")
		if os.Chtimes(other, then, then) != nil || os.Rename(other, path) != nil {
			t.Fatal("the file was not placed")
		}
		if now := samefile.Of(path); now == was {
			testenv.NotApplicable(t, "this file system does not tell when a file was made")
		}
	}
}

// toEnd returns the first letters of rows, until there are so many and the file has no more.
func (s *stage) toEnd(r spi.Reader, want int) (letters string) {
	s.t.Helper()
	got := s.drain(r, want, nil)
	for r.(spi.Supplier).Supply(nil)[0] != spi.Over {
		got = append(got, s.drainOnce(r)...)
	}
	for _, row := range got {
		letters += row[:1]
	}
	return letters
}

// A file is not taken for one before it that had its name, size and time: not while the source runs, nor
// after a restart from whatever checkpoint lies between the two.
func TestTwinIsRead(t *testing.T) {
	for _, watch := range []string{"1ms", "1h"} { // it is found by a look, or when it is to go
		s, path := newStage(t), filepath.Join(t.TempDir(), "a.txt")
		next, env := twins(t, path), s.env(0, 1, "path", filepath.Dir(path), "watch_interval", watch, "after", "delete")
		next("a")
		r := s.open(env, nil)
		got := s.toEnd(r, 2)
		first := r.Snapshot()
		next("b")
		r.(completer).Completed(1, first)
		for waits := 0; waits == 0; waits = r.(*reader).waiting() {
			s.await()
		}
		between := r.Snapshot()
		if got += s.toEnd(r, 2); got != "azbz" {
			t.Errorf("looking every %s: got %s", watch, got)
		}
		second := r.Snapshot()
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		for name, at := range map[string][]dataflow.SplitState{"before it came": first, "before it was read": between} {
			r = s.open(env, at)
			if got := s.toEnd(r, 2); got != "bz" || r.Close() != nil {
				t.Errorf("looking every %s, from a checkpoint %s: got %s", watch, name, got)
			}
		}
		untilGone(t, s.open(env, second), path) // and is not read twice
	}
}

// waiting returns how many chunks were read and not handed out.
func (r *reader) waiting() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queue)
}
