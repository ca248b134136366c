package driver

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
)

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
