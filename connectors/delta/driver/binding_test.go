package driver

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectStop(t *testing.T, err error, want string) {
	t.Helper()
	if expect(t, err, want); !errors.Is(err, spi.ErrStop) {
		t.Errorf("%v does not stop the job", err)
	}
}

// replacements are what may happen to the folder dir, of which dir.copy is an older copy.
var replacements = []struct {
	want    string
	replace func(s *stage, dir string)
}{
	{"no longer there", func(*stage, string) {}},
	{"another", func(s *stage, _ string) {
		for i := range 4 {
			s.add(s.lake(nil), items(100+i, 101+i))
		}
	}},
	{"older copy", func(s *stage, dir string) { ok(s.t, os.Rename(dir+".copy", dir)) }},
}

// A sink that has committed refuses a table that is missing, is another one or is behind, running or restored.
func TestSinkKnowsItsTable(t *testing.T) {
	for i, tt := range slices.Repeat(replacements, 2) {
		s, now := newStage(t), clock.NewFake(time.Now())
		s.clock = now
		dir, e := filepath.Join(s.folder, "gold/t"), env[item](s, 0, 1, "partition_by", "day")
		w, c := s.writer(e, nil), s.committer(e)
		ok(t, os.CopyFS(dir+".copy", os.DirFS(dir)))
		write(s, w, items(0, 3)...)
		first, _ := s.prepare(w, 0, 1)
		s.commit(c, 1, first)
		_, idle := s.prepare(w, 0, 2)
		write(s, w, items(3, 5)...)
		pending, _ := s.prepare(w, 0, 3)

		ok(t, os.Rename(dir, dir+".away"))
		tt.replace(s, dir)
		before, _ := filepath.Glob(dir + "/_delta_log/*")
		if i >= len(replacements) {
			now.Advance(0) // the first commit's compaction is late, and sees the replacement first
		}
		_, err := c.Commit(t.Context(), 3, pending)
		expectStop(t, err, tt.want)
		_, err = prepareErr(w, 4, false)
		expectStop(t, err, tt.want)
		_, err = s.sink().OpenWriter(t.Context(), env[item](s, 1, 2), map[int][]byte{0: idle})
		expectStop(t, err, tt.want)
		if after, _ := filepath.Glob(dir + "/_delta_log/*"); !slices.Equal(before, after) {
			t.Errorf("%s: the log was %v and is %v", tt.want, before, after)
		}

		s.writer(env[item](s, 0, 1, "path", "gold/other"), map[int][]byte{0: idle}) // chosen on purpose
		s.writer(e, map[int][]byte{0: []byte(`{"since":1}`)})                       // an older checkpoint adopts the table
		_, err = s.committer(e).Commit(t.Context(), 3, pending)
		if !errors.Is(err, spi.ErrStop) {
			t.Errorf("%s: files of the old table were committed: %v", tt.want, err)
		}

		ok(t, os.RemoveAll(dir))
		ok(t, os.Rename(dir+".away", dir))
		s.writer(e, map[int][]byte{0: idle})
		s.commit(s.committer(e), 3, pending)
		if got := s.ids(); !slices.Equal(got, []int{0, 1, 2, 3, 4}) {
			t.Errorf("%s: the table that was put back has %v", tt.want, got)
		}
	}
}

// A sink that has written nothing loses nothing with its table, and is not bound to it.
func TestUnusedSinkAdopts(t *testing.T) {
	s := newStage(t)
	w := s.writer(env[item](s, 0, 1), nil)
	_, state := s.prepare(w, 0, 1)
	ok(t, os.RemoveAll(filepath.Join(s.folder, "gold/t")))
	if _, err := prepareErr(w, 2, false); err == nil || errors.Is(err, spi.ErrStop) {
		t.Errorf("%v, want an error that restarts the job", err)
	}
	s.writer(env[item](s, 0, 1), map[int][]byte{0: state})
}

// A source gives no row of what took its table's place, running or restored.
func TestSourceKnowsItsTable(t *testing.T) {
	for _, tt := range replacements {
		s := newStage(t)
		dir, e := filepath.Join(s.folder, "gold/t"), env[item](s, 0, 1, "look_interval", "1ms")
		table := s.lake(nil)
		ok(t, os.CopyFS(dir+".copy", os.DirFS(dir)))
		s.add(table, items(0, 3))
		r := openReader[item](s, e, nil)
		take[item](s, r, 3)
		places := r.Snapshot()
		ok(t, os.Rename(dir, dir+".away"))
		tt.replace(s, dir)
		var err error
		for b := batchOf[item](); err == nil; {
			if _, _, err = r.Poll(b, 10, nil); b.Len() > 0 {
				t.Fatalf("%s: it read %v", tt.want, b.values)
			} else if err == nil {
				select {
				case <-s.wake:
				case <-time.After(time.Minute):
					t.Fatal("no wake-up for a minute")
				}
			}
		}
		expect(t, err, "put the table back")
		ok(t, r.Close())
		if r, err = (Source{}).Open(t.Context(), e, places, maker[item]{}); err == nil {
			t.Errorf("%s: it was restored, %v", tt.want, r.Close())
		}
	}
}

// A mirror applies changes only to the table that has the rows before them. A new copy takes any table.
func TestMirrorKnowsItsTables(t *testing.T) {
	k := newKeeper(t)
	lake := k.env.Settings["lake.root"] + "/bronze/"
	snapshot := func() {
		for i := range k.tables {
			k.add(i, changes.Begin, nil, nil, nil)
			k.add(i, changes.Copy, "1", k.tables[i].Name, "7")
			k.want[i] = map[string][2]string{"1": {k.tables[i].Name, "7"}}
		}
		k.add(-1, changes.Whole)
		k.commit()
		k.whole = true
		k.compare()
		k.w.Finished(k.epoch)
		k.commit()
	}
	snapshot()
	ok(t, errors.Join(os.Rename(lake+"a", lake+"c"), os.Rename(lake+"b", lake+"a"), os.Rename(lake+"c", lake+"b")))
	var state mirrored
	ok(t, json.Unmarshal(k.state, &state))
	for range 2 { // running, then restored
		err := k.c.(*mirror).checkBound(t.Context(), "a", []portion{{Table: "a", After: &state.Tables["a"].Seen}})
		expectStop(t, err, "another table")
		k.open()
	}
	some := []portion{{Table: "a"}}
	if k.w.(*mirrorWriter).bound.prepare(k.env, 99, some); some[0].After == nil || *some[0].After != state.Tables["a"].Seen {
		t.Errorf("changes after a restore follow %v", some[0].After)
	}
	snapshot()
}

// holdsFiles tells whether a writer's state has files that wait.
func holdsFiles(state []byte) bool {
	var st writerState
	return len(state) > 0 && (json.Unmarshal(state, &st) != nil || len(st.Held) > 0)
}
