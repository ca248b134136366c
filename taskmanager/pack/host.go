package pack

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// This file keeps plugins running after Weir is upgraded. A Go plugin loads only in the exact executable that it was
// built for, called its host. The cluster therefore keeps a copy of that executable, and a newer weir starts it as the
// job's worker process. Loader.Dir has these files:
//
//	SUM.so         the plugin with the checksum SUM
//	SUM.host       the checksum of that plugin's host
//	CHECKSUM.weir  a host executable
//
// Invariants:
//   - Files appear whole or not at all, and a fetched executable is kept only if its checksum is right.
//   - An executable is needed as long as a plugin in use names it as its host, or has an unknown host.

const (
	hostSuffix = ".host"
	weirSuffix = ".weir"
)

// ownExecutable always refers to the running program, even after an upgrade has replaced the file it was started from.
const ownExecutable = "/proc/self/exe"

var ownSum = sync.OnceValues(func() (string, error) { return sumOf(ownExecutable) })

// SumOfProgram returns the SHA-256 of an executable, in hex. It reads that of this process only once, because the file
// is large and cannot change.
func SumOfProgram(path string) (string, error) {
	file, err := os.Stat(path)
	own, ownErr := os.Stat(ownExecutable)
	if err == nil && ownErr == nil && os.SameFile(file, own) {
		return ownSum()
	}
	return sumOf(path)
}

// ownChecksum returns the checksum of this process's executable.
func (l *Loader) ownChecksum() (string, error) {
	l.once.Do(func() { l.sum, l.sumErr = ownSum() })
	return l.sum, l.sumErr
}

// Host returns the checksum of the weir that runs the pack at path, "" if it needs none or never runs.
func (l *Loader) Host(path string) (string, error) {
	m, err := Peek(path)
	if err != nil || m.Kind == KindStatic || m.IsText() {
		return "", err
	}
	return m.Host, nil
}

// HasOwnEngine reports whether the job in the pack at path runs in the engine of this program.
func (l *Loader) HasOwnEngine(path string) (bool, error) {
	m, err := Peek(path)
	switch {
	case err != nil:
		return false, err
	case m.Kind == KindStatic && m.Package == "": // from Wrap
		return false, fmt.Errorf("it is not known which weir job %s was built with", m.Name)
	case m.Kind == KindStatic:
		self, err := l.ownChecksum()
		return m.Host == self, err
	}
	return l.Loads(m), nil
}

// workerCommand returns the command that runs a plugin in a process of the host with the checksum sum. Without a kept
// copy of that host, it uses this program.
func (l *Loader) workerCommand(sum string, m *Manifest) []string {
	exe := filepath.Join(l.Dir, sum+weirSuffix)
	if _, err := os.Stat(exe); err != nil {
		exe = runningExecutable(l.Apart[0])
	}
	return slices.Concat([]string{exe}, l.Apart[1:], []string{l.pluginPath(m)})
}

// startedAs is the name that the executable of this process had at its start, "" if that is not known.
var startedAs, _ = os.Executable()

// runningExecutable returns exe, unless that is this program's path and an upgrade has replaced the file. It then
// returns a path to the program that is still running.
func runningExecutable(exe string) string {
	if exe != startedAs {
		return exe
	}
	now, err1 := os.Stat(exe)
	own, err2 := os.Stat(ownExecutable)
	if err2 != nil || err1 == nil && os.SameFile(now, own) {
		return exe
	}
	return ownExecutable // in a forked child, this still names the parent's program until the exec
}

// otherHostCommand returns the command that runs a plugin in the weir that it was built for, or nil if that is this
// program.
func (l *Loader) otherHostCommand(path string, m *Manifest) ([]string, error) {
	self, err := l.ownChecksum()
	if err != nil || m.Host == self {
		return nil, err
	}
	if here, err := l.fetchHost(m.Host); err != nil {
		return nil, fmt.Errorf("job %s was built for another weir, which cannot be brought here: %w", m.Name, err)
	} else if !here {
		return nil, fmt.Errorf("job %s was built for another weir, which is not kept here: "+
			"weir run FOLDER builds it for this one and goes on from the newest checkpoint", m.Name)
	}
	return l.workerCommand(m.Host, m), unpack(path, m, l.pluginPath(m))
}

// fetchHost downloads the executable of a host if it is missing, and reports whether it is now on this disk.
func (l *Loader) fetchHost(host string) (bool, error) {
	exe := filepath.Join(l.Dir, host+weirSuffix)
	if _, err := os.Stat(exe); err == nil || host == "" || l.Fetch == nil {
		return err == nil && host != "", nil
	}
	r, err := l.Fetch(host)
	if err != nil || r == nil {
		return false, err
	}
	if err := errors.Join(WriteWhole(exe, r, 0o755), r.Close()); err != nil {
		return false, err
	}
	if sum, err := sumOf(exe); err != nil || sum != host {
		return false, errors.Join(fmt.Errorf("the weir %s came damaged, as %s", host, sum), err, os.Remove(exe))
	}
	return true, nil
}

// Loads reports whether this process can open the plugin of m.
func (l *Loader) Loads(m *Manifest) bool {
	if m.IsText() {
		return true
	}
	self, err := l.ownChecksum()
	return err == nil && m.Host == self
}

// KeepHost saves a copy of this program if it is the host of the plugin in the pack at path.
func (l *Loader) KeepHost(path string) error {
	m, err := Peek(path)
	if err != nil || m.Kind == KindStatic || m.IsText() || len(l.Apart) == 0 || !l.Loads(m) {
		return err
	}
	return errors.Join(keepWeir(l.Dir, ownExecutable), WriteWhole(filepath.Join(l.Dir, m.Sum+hostSuffix), strings.NewReader(l.sum), 0o644))
}

// keepWeir keeps an executable of weir in dir, the Dir of a Loader, for the plugins that
// were built for it.
func keepWeir(dir, exe string) error {
	sum, err := SumOfProgram(exe)
	if err != nil {
		return fmt.Errorf("weir to keep: %w", err)
	}
	to := filepath.Join(dir, sum+weirSuffix)
	if _, err := os.Stat(to); err == nil {
		return nil
	}
	f, err := os.Open(exe)
	if err != nil {
		return err
	}
	defer f.Close()
	return WriteWhole(to, f, 0o755)
}

// KeptWeirs returns the executables that are kept in dir, by checksum.
func KeptWeirs(dir string) (map[string]string, error) {
	all, err := filepath.Glob(filepath.Join(dir, "*"+weirSuffix))
	out := map[string]string{}
	for _, exe := range all {
		out[strings.TrimSuffix(filepath.Base(exe), weirSuffix)] = exe
	}
	return out, err
}

// WriteWhole writes a file that appears whole or not at all.
func WriteWhole(path string, from io.Reader, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), ".code-*")
	if err != nil {
		return err
	}
	_, err = io.Copy(tmp, from)
	if err = errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err != nil {
		return errors.Join(err, os.Remove(tmp.Name()))
	}
	return os.Rename(tmp.Name(), path)
}

// Needed reports whether file, in dir, is a host executable that must be kept for one of the packs whose checksums are
// in named. An unpacked plugin whose host is not recorded may need any executable.
func Needed(dir string, named map[string]bool, file string) bool {
	host, ok := strings.CutSuffix(file, weirSuffix)
	if !ok {
		return false
	}
	for sum := range named {
		_, err := os.Stat(filepath.Join(dir, sum+".so"))
		if note, nerr := os.ReadFile(filepath.Join(dir, sum+hostSuffix)); nerr == nil && string(note) == host || nerr != nil && err == nil {
			return true
		}
	}
	return false
}
