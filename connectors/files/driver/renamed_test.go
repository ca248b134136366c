package driver

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// However files change their names among those that the source reads, and whenever it begins again, each line is read
// once.
func TestRenamedFiles(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, dir, rnd := newStage(t), t.TempDir(), rand.New(rand.NewPCG(seed, 3))
			parallelism := 1 + int(seed%3)
			var did, got []string
			var states []dataflow.SplitState
			var readers []spi.Reader
			open := func() {
				readers = nil
				for i := range parallelism {
					readers = append(readers, s.open(s.env(i, parallelism, "path", dir+"/*.log", "watch_interval", "1ms"), states))
				}
			}
			read := func(want int, d time.Duration) {
				t.Helper()
				for end := time.Now().Add(d); len(got) < want && time.Now().Before(end); {
					for _, r := range readers {
						r.Splits()
						var b lines
						if _, _, err := r.Poll(&b, 1+rnd.IntN(3), nil); err != nil {
							t.Fatalf("%v after\n%s", err, strings.Join(did, "\n"))
						}
						got = append(got, b.Values...)
					}
				}
			}
			name := func(n int) string { return filepath.Join(dir, fmt.Sprintf("%d.log", n)) }
			lines := 0
			write := func(path string) {
				text := ""
				for range 1 + rnd.IntN(3) {
					lines++
					text += fmt.Sprintf("line %d\n", lines)
				}
				grow(t, path, text)
				did = append(did, fmt.Sprintf("%s gets %q", filepath.Base(path), text))
			}
			put(t, name(0), "")
			open()
			change := func() {
				from, to := name(rnd.IntN(4)), name(rnd.IntN(4))
				_, err := os.Stat(from)
				_, free := os.Stat(to)
				if err == nil && free != nil && rnd.IntN(2) == 0 {
					did = append(did, filepath.Base(from)+" becomes "+filepath.Base(to))
					if err := os.Rename(from, to); err != nil {
						t.Fatal(err)
					}
					return
				}
				write(from)
			}
			for range 40 {
				switch change(); rnd.IntN(6) {
				case 0, 1:
					read(lines, time.Duration(rnd.IntN(5))*time.Millisecond)
				case 2:
					did, states = append(did, "begins again"), []dataflow.SplitState{}
					for _, r := range readers {
						states = append(states, r.Snapshot()...)
						if err := r.Close(); err != nil {
							t.Fatal(err)
						}
					}
					for range rnd.IntN(3) {
						change()
					}
					open()
				}
			}
			read(lines, testenv.Patience)
			read(lines+1, 20*time.Millisecond)
			slices.Sort(got)
			var want []string
			for i := range lines {
				want = append(want, fmt.Sprintf("line %d", i+1))
			}
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q after\n%s", got, want, strings.Join(did, "\n"))
			}
		})
	}
}

// Two subtasks can store one name for two files, if only one of them has noticed that the files were renamed.
func TestRestoreOfTwoFilesWithOneName(t *testing.T) {
	s, dir := newStage(t), land(t, "a", "the other")
	env := s.envAt("local", dir)
	w := s.watch(env, nil)
	w.after(0)
	states := w.r.Snapshot()
	check(t, w.r.Close())
	if w.r.splits[0].id.Born == 0 {
		testenv.NotApplicable(t, "this file system does not tell when a file was made")
	}
	check(t, errors.Join(os.Rename(dir+"/a", dir+"/b"), os.Rename(dir+"/the other", dir+"/a")))
	states[1].Split = dir + "/a"
	grow(t, dir+"/a", "1\n")
	grow(t, dir+"/b", "2\n")
	if got := s.watch(env, states).after(0); got != "1 2" {
		t.Errorf("got %q", got)
	}
}

// rotate renames a.log to b.log, and writes a shorter a.log.
func rotate(t *testing.T, dir string) {
	t.Helper()
	if err := os.Rename(filepath.Join(dir, "a.log"), filepath.Join(dir, "b.log")); err != nil {
		t.Fatal(err)
	}
	put(t, filepath.Join(dir, "a.log"), "new\n")
}

// A file that is rotated just after the folder was listed does not lend its size to the new file
// of its name. A checkpoint with that size could not be restored.
func TestRenamedAfterListing(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	r := s.open(s.env(0, 1, "path", dir+"/*.log", "watch_interval", "1h"), nil).(*reader)
	put(t, filepath.Join(dir, "a.log"), "the old file\n")
	listing, err := r.list(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	rotate(t, dir)
	r.add(listing)
	if got := r.Snapshot(); len(got) != 0 {
		t.Errorf("the outdated listing gave %s at %s", got[0].Split, got[0].Position)
	}
	if listing, err = r.list(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.add(listing)
	if got := s.drain(r, 2, nil); !slices.Equal(got, []string{"new", "the old file"}) {
		t.Errorf("got %q", got)
	}
}

// A file that is rotated just before it is opened is looked for again, and the new file of its
// name is not read in its place.
func TestRenamedBeforeOpening(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	put(t, filepath.Join(dir, "a.log"), "the old file\n")
	r := s.open(s.env(0, 1, "path", dir+"/*.log", "watch_interval", "1h"), nil).(*reader)
	s.drain(r, 1, nil)
	v := &visit{reader: r, split: r.splits[0], path: filepath.Join(dir, "a.log")}
	if v.split.id.Born == 0 {
		testenv.NotApplicable(t, "this file system does not tell when a file was made")
	}
	rotate(t, dir)
	if _, _, err := v.open(); !errors.Is(err, errRenamed) {
		t.Errorf("error %v, want %v", err, errRenamed)
	}
	if got, want := r.find(v.split), filepath.Join(dir, "b.log"); got != want {
		t.Errorf("the file is %s, want %s", got, want)
	}
}

// A rotated file that is renamed once more while it is looked for does not count as removed.
func TestRenamedDuringSearch(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	put(t, filepath.Join(dir, "a.log"), "the old file\n")
	r := s.open(s.env(0, 1, "path", dir+"/*.log", "watch_interval", "1h"), nil).(*reader)
	s.drain(r, 1, nil)
	v := &visit{reader: r, split: r.splits[0], path: filepath.Join(dir, "a.log")}
	if v.split.id.Born == 0 {
		testenv.NotApplicable(t, "this file system does not tell when a file was made")
	}
	renameWhenListed := func(from, to string) {
		r.named = func(path string) bool {
			return filepath.Base(path) != from || os.Rename(path, filepath.Join(dir, to)) == nil
		}
	}
	rotate(t, dir)
	renameWhenListed("b.log", "c.log")
	if _, _, err := v.open(); !errors.Is(err, errRenamed) {
		t.Errorf("error %v, want %v", err, errRenamed)
	}
	renameWhenListed("c.log", "d.log")
	if got, want := r.whereIs(v.split.id), filepath.Join(dir, "d.log"); got != want {
		t.Errorf("the file is %q, want %q", got, want)
	}
}
