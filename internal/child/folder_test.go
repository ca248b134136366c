package child

import (
	"os"
	"syscall"
	"testing"
)

func TestFolderEndsWithItsOwner(t *testing.T) {
	parent := t.TempDir()
	create := func() *Folder {
		f, err := NewFolder(parent, "it's $x ")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	living := create()
	for name, end := range map[string]func(*Folder){
		"the owner closes it": func(f *Folder) { f.Close() },
		"the owner dies": func(f *Folder) {
			f.alive.Close()
			f.guard.Wait()
		},
		"the guard dies too": func(f *Folder) {
			f.guard.Process.Kill()
			syscall.Flock(int(f.lock.Fd()), syscall.LOCK_UN)
			create()
		},
	} {
		f := create()
		end(f)
		if _, err := os.Stat(f.Path); !os.IsNotExist(err) {
			t.Errorf("%s: the folder stays, %v", name, err)
		}
	}
	if _, err := os.Stat(living.Path); err != nil {
		t.Errorf("the folder of a living owner: %v", err)
	}
}
