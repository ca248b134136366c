package driver

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/internal/testenv"
)

// What a file had at an erasure stays filtered, whatever happens to its time.
func TestErasedLinesOfModifiedFilesAreDropped(t *testing.T) {
	const ann, bob, later = `{"user":"ann"}` + "\n", `{"user":"bob"}` + "\n", `{"user":"ann","new":1}` + "\n"
	for name, tt := range map[string]struct {
		kind, after, now, renamed, want string
		oldCut                          bool
	}{
		"touched":                {now: ann + bob, want: bob},
		"appended":               {now: ann + bob + later, want: bob + later},
		"corrected":              {now: bob + bob + ann, want: bob + bob},
		"appended on a server":   {kind: "sftp", now: ann + bob + bob, want: bob + bob},
		"appended in a store":    {kind: "store", now: ann + bob + bob, want: bob + bob},
		"renamed and appended":   {now: ann + bob + bob, renamed: "2", want: bob + bob},
		"a cut without files":    {now: ann + bob + bob, oldCut: true, want: bob + bob},
		"appended and then gone": {after: afterDelete, now: ann + bob + later, want: bob + later},
		"the next of its name":   {after: afterDelete, now: later + bob, want: later + bob},
	} {
		t.Run(name, func(t *testing.T) {
			s, dir := newStage(t), t.TempDir()
			write := func(text string, hours time.Duration) {
				put(t, dir+"/1", text)
				check(t, os.Chtimes(dir+"/1", time.Time{}, time.Now().Add(hours*time.Hour)))
			}
			write(ann+bob, 1)
			if (tt.oldCut || tt.renamed != "") && samefile.Of(dir+"/1").Born == 0 {
				testenv.NotApplicable(t, "this file system does not tell when a file was made")
			}
			env := s.envAt(tt.kind, dir, "after", cmp.Or(tt.after, afterKeep))
			cut := must(Source{}.Cut(t.Context(), env))
			if tt.oldCut {
				cut.Files = nil
			}
			write(tt.now, 2)
			check(t, os.Rename(dir+"/1", dir+"/"+cmp.Or(tt.renamed, "1")))
			ctx := erasuretest.Erase(t, deltalake.NewMemoryStore(nil), "files:as declared", "user", "ann", cut)
			r := must(Source{}.Open(ctx, env, nil, nil))
			defer r.Close()
			if got := strings.Join(s.drain(r, -1, nil), "\n") + "\n"; got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestErasedLinesOfOldFilesAreDropped(t *testing.T) {
	const ann, bob = `{"user":"ann"}`, `{"user":"bob"}`
	s, dir, lake := newStage(t), t.TempDir(), deltalake.NewMemoryStore(nil)
	add := func(name, text string, second int64) {
		path, at := filepath.Join(dir, name), time.Unix(second, 0)
		if err := errors.Join(os.WriteFile(path, []byte(text+"\n"), 0o600), os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	add("1", ann+"\nbad ann\n"+bob, 100)
	env := s.env(0, 1, "path", dir)
	cut, err := Source{}.Cut(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	add("2", ann, 101)
	ctx := erasuretest.Erase(t, lake, "files:as declared", "user", "ann", cut)
	r, err := Source{}.Open(ctx, env, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got := s.drain(r, -1, nil); !slices.Equal(got, []string{bob, ann}) {
		t.Errorf("it read %q", got)
	}
	if err := lake.Delete(ctx, erasure.Dir+"secret"); err != nil {
		t.Fatal(err)
	}
	if _, err := (Source{}).Open(ctx, env, nil, nil); err == nil {
		t.Error("a source opens although it cannot know who was erased")
	}
}
