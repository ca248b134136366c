package packs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/taskmanager/pack"
)

// packOf makes a static pack of a text.
func packOf(t *testing.T, code string) (file, sum string) {
	t.Helper()
	exe := filepath.Join(t.TempDir(), "job")
	if err := errors.Join(os.WriteFile(exe, []byte(code), 0o600), pack.Wrap(exe+pack.Suffix, "shop", exe)); err != nil {
		t.Fatal(err)
	}
	m, err := pack.Open(exe + pack.Suffix)
	if err != nil {
		t.Fatal(err)
	}
	return exe + pack.Suffix, m.Sum
}

// Under the checksum of some code a node has that code: whatever else comes is refused, or replaced if it lies there.
func TestPacksAreVerified(t *testing.T) {
	read := func(path string) []byte {
		b, _ := os.ReadFile(path) // then it is not what is wanted
		return b
	}
	file, sum := packOf(t, "the code")
	other, _ := packOf(t, "some other code")
	right, name := read(file), sum+pack.Suffix
	for what, wrong := range map[string][]byte{"another pack": read(other), "a changed byte": bytes.Replace(right, []byte("the code"), []byte("the coda"), 1), "half of it": right[:len(right)/2]} {
		for how, bring := range map[string]func(*Loader, []byte) (string, error){
			"uploaded": func(l *Loader, b []byte) (string, error) {
				if err := os.WriteFile(file, b, 0o600); err != nil {
					t.Fatal(err)
				}
				return l.Keep(file, sum)
			},
			"fetched": func(l *Loader, b []byte) (string, error) {
				store := objstore.NewMem(nil)
				if err := store.Put(t.Context(), Folder+name, bytes.NewReader(b), -1); err != nil {
					t.Fatal(err)
				}
				return l.fetch(t.Context(), store, name)
			},
		} {
			l := &Loader{Dir: t.TempDir()}
			if _, err := bring(l, wrong); err == nil || !strings.Contains(err.Error(), "is damaged") {
				t.Errorf("%s is %s: %v", what, how, err)
			}
			if err := pack.WriteWhole(l.localPath(name), bytes.NewReader(wrong), 0o600); err != nil {
				t.Fatal(err)
			}
			if here, err := bring(l, right); err != nil || !bytes.Equal(read(here), right) {
				t.Errorf("%s stays, though the right one is %s: %v", what, how, err)
			}
		}
	}
}

// A pack is found again in a data folder that was moved; what lies elsewhere, or is linked,
// keeps its name.
func TestPackOfMovedFolder(t *testing.T) {
	l := &Loader{Dir: t.TempDir()}
	here := filepath.Join(l.Dir, "packs", "1.wj")
	if err := os.MkdirAll(filepath.Dir(here), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(here, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for kept, want := range map[string]string{"/gone/packs/1.wj": here, "old/packs/1.wj": here, "/elsewhere/2.wj": "/elsewhere/2.wj", "retail": "retail"} {
		if got := l.Relocate(kept); got != want {
			t.Errorf("%s lies at %s, want %s", kept, got, want)
		}
	}
}
