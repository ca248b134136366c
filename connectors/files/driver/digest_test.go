package driver

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

var digestMembers = regexp.MustCompile(`,"digested":\d+,"digest":\d+`)

// withoutDigests returns positions as 0.5.0 has stored them.
func withoutDigests(states []dataflow.SplitState) []dataflow.SplitState {
	states = slices.Clone(states)
	for i := range states {
		states[i].Position = digestMembers.ReplaceAll(states[i].Position, nil)
	}
	return states
}

// prices is long enough that a change in its first line is not within its mark.
var prices = "tea 2\n" + strings.Repeat("z", 2*markBytes) + "\n"

// rewrite gives a file some content and a later time, in place or by a rename.
func rewrite(t *testing.T, path, content string, rename bool) {
	later, to := must(os.Stat(path)).ModTime().Add(2*time.Second), path
	if rename {
		to = t.TempDir() + "/next"
	}
	put(t, to, content)
	check(t, errors.Join(os.Chtimes(to, later, later), os.Rename(to, path)))
}

// settle returns the rows of a listing, and of one after all files have rested.
func (w watcher) settle() string {
	rows := w.after(time.Second)
	if strings.HasSuffix(rows, stopped) {
		return rows
	}
	return strings.TrimSpace(rows + " " + w.after(uploaded))
}

// A kept file is followed if it still has what was read of it, and stops the job if not.
func TestReplacedFile(t *testing.T) {
	changed := strings.Replace(prices, "2", "3", 1)
	for name, tt := range map[string]struct{ content, want string }{
		"the same":             {prices, ""},
		"appended":             {prices + "rum 9\n", "rum 9"},
		"changed":              {changed, stopped},
		"changed and appended": {changed + "rum 9\n", stopped},
		"shortened":            {"tea 2\n", stopped},
		"no text":              {"\x00\x01\x02\x00\n", stopped},
	} {
		for _, how := range []string{"local", "local rename", "sftp", "store", "local stopped", "store stopped", "local upgraded"} {
			t.Run(name+"/"+how, func(t *testing.T) {
				s, dir := newStage(t), t.TempDir()
				rested(t, dir+"/a", prices)
				kind, way, _ := strings.Cut(how, " ")
				env := s.envAt(kind, dir)
				w := s.watch(env, nil)
				w.after(0)
				if way == "upgraded" {
					w = s.watch(env, withoutDigests(w.r.Snapshot()))
					w.after(0)
				}
				before := w.r.Snapshot()
				rewrite(t, dir+"/a", tt.content, way == "rename")
				if way == "stopped" || way == "upgraded" {
					w = s.watch(env, before)
				}
				if got := w.settle(); got != tt.want {
					t.Errorf("got %q, want %q", got, tt.want)
				}
				// The next attempt comes to the same verdict.
				if got := s.watch(env, w.r.Snapshot()).settle(); (got == stopped) != (tt.want == stopped) || got != stopped && got != "" {
					t.Errorf("after a restore: got %q", got)
				}
			})
		}
	}
}

// The cures that need no rebuild work from a checkpoint that was taken after the change was noticed.
func TestCuresOfAReplacedFile(t *testing.T) {
	for want, cure := range map[string]func(path string){
		"":      func(path string) { rewrite(t, path, prices, true) },
		"rum 9": func(path string) { rested(t, path+"2", "rum 9\n"); check(t, os.Remove(path)) },
	} {
		s, dir := newStage(t), t.TempDir()
		rested(t, dir+"/a", prices)
		env := s.envAt("local", dir)
		w := s.watch(env, nil)
		w.after(0)
		rewrite(t, dir+"/a", "rum 9\n", false)
		if got := w.settle(); got != stopped {
			t.Fatalf("got %q", got)
		}
		cure(dir + "/a")
		if got := s.watch(env, w.r.Snapshot()).settle(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A file that is copied over itself is short for a moment.
func TestFileThatIsSentAgainSlowly(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	rested(t, dir+"/a", prices)
	w := s.watch(s.envAt("sftp", dir), nil)
	w.after(0)
	got := ""
	for _, content := range []string{"", "tea", prices, prices + "rum 9\n"} {
		rewrite(t, dir+"/a", content, false)
		got += w.after(time.Second)
	}
	if got != "rum 9" {
		t.Errorf("got %q", got)
	}
}

// The digest ends with the last record that was handed out, so a bad line behind it can be corrected.
func TestChangeOfAFileThatWasReadInPart(t *testing.T) {
	for content, want := range map[string]string{"a\nb\n": "b", "x\nbad line\n": stopped} {
		s, path := newStage(t), t.TempDir()+"/a"
		rested(t, path, "a\nbad line\n")
		env := s.envAt("local", path)
		r := s.open(env, nil)
		for b := new(lines); len(b.Values) == 0; {
			if _, n, err := r.Poll(b, 1, nil); err != nil {
				t.Fatal(err)
			} else if n == 0 {
				s.await()
			}
		}
		rewrite(t, path, content, true)
		if got := s.watch(env, r.Snapshot()).settle(); got != want {
			t.Errorf("%q: got %q, want %q", content, got, want)
		}
	}
}

// A large file is not read again for each append, but a change of its first line is still found.
func TestLargeFileIsComparedLater(t *testing.T) {
	s, path := newStage(t), t.TempDir()+"/a"
	long := strings.Repeat("z", 5*checkedPerSecond) + "\n"
	rested(t, path, "1\n"+long+prices)
	w := s.watch(s.envAt("local", path, "max_record_bytes", "1000", "bad_records", "drop"), nil)
	w.after(0)
	grow(t, path, "a\n")
	got := w.after(time.Second)
	rewrite(t, path, "2\n"+long+prices+"a\nb\n", false)
	if got += " " + w.after(time.Second) + " " + w.after(5*time.Second); got != "a b "+stopped {
		t.Errorf("got %q", got)
	}
}

func TestReplacedParquetFile(t *testing.T) {
	s, path := newStage(t), t.TempDir()+"/f.parquet"
	writeIDs(t, path, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)
	_, at := s.readIDs(nil, -1, "path", path)
	writeIDs(t, path, 101, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13)
	env := s.envAt("local", path, "content", "parquet")
	env.Elem = typeRow
	r := s.watch(env, at).r
	for {
		if _, _, err := r.Poll(nil, 1, nil); errors.Is(err, spi.ErrStop) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		s.await()
	}
}

// The record of a whole file stands for one version of it.
func TestReplacedWholeFileGetsAnotherRecord(t *testing.T) {
	s, dir := newStage(t), land(t, "a")
	w := s.watch(s.envAt("local", dir, "content", wholeFormat), nil)
	first := w.settle()
	rewrite(t, dir+"/a", "longer\n", true)
	if got := w.settle(); strings.Count(first, `"size":4`) != 1 || strings.Count(got, `"size"`) != 1 || !strings.Contains(got, `"size":7`) {
		t.Errorf("got %s, and then %s", first, got)
	}
	if got := w.settle(); got != "" {
		t.Errorf("an unchanged file gives %s", got)
	}
}
