package driver

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

type completer interface {
	Completed(dataflow.Epoch, []dataflow.SplitState)
}

// untilGone completes checkpoints until no file has the name.
func untilGone(t *testing.T, r spi.Reader, path string) {
	t.Helper()
	for {
		if _, err := os.Stat(path); os.IsNotExist(err) {
			return
		}
		r.(completer).Completed(1, r.Snapshot())
		if _, n, err := r.Poll(new(lines), 1, nil); n > 0 || err != nil { // a file that was only touched is looked at again
			t.Fatalf("%d more rows, %v", n, err)
		}
		runtime.Gosched()
	}
}

// A file that somebody writes stays, however long he pauses, also over a restart; each line of it is read
// once.
func TestWrittenFilesStay(t *testing.T) {
	s, path, then := newStage(t), filepath.Join(t.TempDir(), "a.txt"), time.Now().Add(-time.Hour)
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) {
		t.Helper()
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, then, then); err != nil {
			t.Fatal(err)
		}
	}
	env := s.env(0, 1, "path", filepath.Dir(path), "watch_interval", "1ms", "after", "delete")
	write("a\nb\n")
	r := s.open(env, nil)
	got := s.drain(r, 2, nil)
	for r.(spi.Supplier).Supply(nil)[0] != spi.Over {
		got = append(got, s.drainOnce(r)...)
	}
	at := r.Snapshot()
	r.(completer).Completed(1, at)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	write("c\n")
	r = s.open(env, at)
	got = append(got, s.drain(r, 1, nil)...)
	write("d\n")
	got = append(got, s.drain(r, 1, nil)...)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	for r.(spi.Supplier).Supply(nil)[0] != spi.Over {
		got = append(got, s.drainOnce(r)...)
	}
	untilGone(t, r, path)
	if strings.Join(got, " ") != "a b c d" {
		t.Errorf("got %q", got)
	}
}

// What takes the name of a file before that went is read from its beginning, whatever its size.
func TestNewContentBeforeFilesGo(t *testing.T) {
	for _, text := range []string{"x\n", "x1\nx2\n", "x1\nx2\nx3\n"} {
		s, dir := newStage(t), t.TempDir()
		path, other := filepath.Join(dir, "a.txt"), filepath.Join(t.TempDir(), "b.txt")
		put(t, path, "a1\na2\n") // it did not rest yet
		r := s.open(s.env(0, 1, "path", dir, "watch_interval", "1ms", "after", "delete"), nil)
		got := s.drain(r, 2, nil)
		rested(t, other, text)
		if err := os.Rename(other, path); err != nil {
			t.Fatal(err)
		}
		for want := 2 + strings.Count(text, "\n"); len(got) < want; {
			if _, err := os.Stat(path); err != nil {
				t.Fatalf("%q went unread: %v", text, err)
			}
			r.(completer).Completed(1, r.Snapshot())
			got = append(got, s.drainOnce(r)...)
		}
		for r.(spi.Supplier).Supply(nil)[0] != spi.Over {
			got = append(got, s.drainOnce(r)...)
		}
		untilGone(t, r, path)
		if want := "a1 a2 " + strings.Join(strings.Fields(text), " "); strings.Join(got, " ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

func (s *stage) drainOnce(r spi.Reader) []string {
	s.t.Helper()
	var b lines
	if _, _, err := r.Poll(&b, 50, nil); err != nil {
		s.t.Fatal(err)
	}
	runtime.Gosched()
	return b.Values
}

// A file that went after the folder was looked at, and before anything of it was read, is no fault.
func TestGoneBeforeRead(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	put(t, filepath.Join(dir, "a"), "a\n")
	r := s.open(s.env(0, 1, "path", dir, "watch_interval", "1h"), nil).(*reader)
	r.add([]*split{{path: filepath.Join(dir, "b"), size: 9}})
	put(t, filepath.Join(dir, "c"), "c\n")
	r.add([]*split{{path: filepath.Join(dir, "c"), size: 2}})
	if got := s.drain(r, 2, nil); strings.Join(got, " ") != "a c" {
		t.Errorf("got %q", got)
	}
	if ids, _ := r.Splits(); len(ids) != 2 {
		t.Errorf("it has %q", ids)
	}
}

// A file is not read to its end while rows wait that came to it after an earlier end.
func TestEarlierEndIsNoEnd(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	path := filepath.Join(dir, "a.txt")
	put(t, path, "a\n")
	r := s.open(s.env(0, 1, "path", dir, "watch_interval", "1ms"), nil).(*reader)
	readTo := func(offset int64) {
		for ended := false; !ended; runtime.Gosched() {
			r.mu.Lock()
			ended = slices.ContainsFunc(r.queue, func(c chunk) bool { return c.last && c.at == offset })
			r.mu.Unlock()
		}
	}
	readTo(2)
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("b\nc\n"); errors.Join(err, f.Close()) != nil {
		t.Fatal(err)
	}
	readTo(6)
	for b := new(lines); len(b.Values) < 2; {
		if _, _, err := r.Poll(b, 1, nil); err != nil {
			t.Fatal(err)
		}
	}
	var p position
	if err := json.Unmarshal(r.Snapshot()[0].Position, &p); err != nil || p.Done || p.Next != 4 {
		t.Errorf("before its last line the file is at %+v (%v)", p, err)
	}
}

// meddler does something when the time is first asked for, as it is when a file was read.
type meddler struct {
	clock.Clock
	once func()
}

func (m meddler) Monotonic() time.Duration {
	m.once()
	return m.Clock.Monotonic()
}

// What takes the name of a file while that is read is not taken for it, though it has its size.
func TestNewContentWhileReading(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	path, other := filepath.Join(dir, "a.txt"), filepath.Join(t.TempDir(), "b.txt")
	put(t, path, "a1\na2\n")
	rested(t, other, "x1\nx2\n")
	replace := sync.OnceFunc(func() {
		if err := os.Rename(other, path); err != nil {
			t.Error(err)
		}
	})
	r, err := Source{Clock: meddler{clock.Wall(), replace}}.Open(t.Context(), s.env(0, 1, "path", dir, "after", "delete"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got := s.drain(r, -1, nil); strings.Join(got, " ") != "a1 a2 x1 x2" {
		t.Errorf("got %q", got)
	}
	untilGone(t, r, path)
}
