package driver

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Between two snapshots, a reader with a limit hands out whole files, the oldest first, and at least one.
func TestStepsHaveWholeFiles(t *testing.T) {
	dir := t.TempDir()
	for age, file := range [][2]string{{"a", "5\n"}, {"d", "3\n4\n"}, {"b", ""}, {"c", "1\n2\n"}} {
		path, at := filepath.Join(dir, file[0]), time.Now().Add(-time.Duration(age+1)*time.Hour)
		put(t, path, file[1])
		if err := os.Chtimes(path, at, at); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		option, limit string
		want          [][]string
	}{
		{"max_files", "2", [][]string{{"1", "2", "3", "4"}, {"5"}}},
		{"max_bytes", "6", [][]string{{"1", "2"}, {"3", "4", "5"}}},
		{"max_bytes", "1", [][]string{{"1", "2"}, {"3", "4"}, {"5"}}},
	} {
		s := newStage(t)
		r := s.open(s.env(0, 1, "path", dir, c.option, c.limit), nil).(*reader)
		var got [][]string
		for !r.Ended() {
			var b lines
			for !r.step.full && !r.Ended() {
				_, n, err := r.Poll(&b, 1, nil)
				if err != nil {
					t.Fatal(err)
				}
				if n > 0 && (!r.Within() || !r.NeedsCheckpoint()) {
					t.Errorf("after %v, a checkpoint may split the file, or be skipped", b.Values)
				}
				if n == 0 && !r.step.full && !r.Ended() {
					s.await()
				}
			}
			if r.Within() {
				t.Errorf("after %v, no checkpoint can come", b.Values)
			}
			got = append(got, b.Values)
			r.Snapshot()
		}
		if !slices.EqualFunc(got, c.want, slices.Equal) {
			t.Errorf("%s %s: got %v, want %v", c.option, c.limit, got, c.want)
		}
	}
}
