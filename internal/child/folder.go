package child

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// removeScript removes a folder at the end of its input, which only the owner holds open.
const removeScript = `trap '' HUP INT TERM; read _; exec rm -rf -- "$0"`

// lockName is the file in a Folder that its owner keeps locked.
const lockName = ".owner"

// A Folder is a temporary folder that does not outlive this process. A shell removes it when the process is killed. If
// that is killed too, or the machine has none, the next NewFolder with the same arguments removes it.
type Folder struct {
	Path string // absolute

	lock  *os.File
	guard *exec.Cmd
	alive io.Closer
}

// NewFolder makes a Folder in parent, or in the system's temporary folder if that is "".
func NewFolder(parent, prefix string) (*Folder, error) {
	path, err := os.MkdirTemp(parent, prefix)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return nil, err
	}
	removeAbandoned(filepath.Dir(path), prefix)
	f := &Folder{Path: path, guard: exec.Command("/bin/sh", "-c", removeScript, path)}
	if f.lock, err = os.CreateTemp(path, lockName); err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	if tryLock(f.lock) { // others see the name only when it is locked
		err = os.Rename(f.lock.Name(), filepath.Join(path, lockName))
	}
	if err == nil {
		f.alive, err = f.guard.StdinPipe()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	f.guard.Env, f.guard.Dir, f.guard.SysProcAttr = []string{}, "/", &syscall.SysProcAttr{Setpgid: true}
	_ = f.guard.Start() // see Folder
	return f, nil
}

func tryLock(f *os.File) bool {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
}

// removeAbandoned removes this user's Folders whose owners are gone. What it cannot remove harms no caller.
func removeAbandoned(parent, prefix string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		if info, err := e.Info(); err != nil || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
			continue
		}
		lock, err := os.OpenFile(filepath.Join(parent, e.Name(), lockName), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		if tryLock(lock) {
			_ = os.RemoveAll(filepath.Join(parent, e.Name()))
		}
		lock.Close()
	}
}

// Close removes the folder.
func (f *Folder) Close() error {
	err := os.RemoveAll(f.Path)
	if f.guard.Process != nil {
		_ = f.guard.Process.Kill() // it may have ended already
		_ = f.guard.Wait()         // which reports that signal
	}
	f.lock.Close()
	return err
}
