package driver

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/formats/textfile"
)

// A disk is where files lie: this machine, a server or an object store. Names are paths.
type disk interface {
	// Find returns the files that a pattern names, or those of a folder, in order. That there are none
	// is no error.
	Find(pattern string) ([]found, error)
	// Search is Find, and adds to skipped what it cannot list or does not enter.
	Search(pattern string, skipped skipList) ([]found, error)
	Stat(name string) (fs.FileInfo, error)
	Open(name string) (textfile.File, error)
	// Writing tells whether somebody writes a file now. known is false where nobody can say.
	Writing(name string) (now, known bool)

	// Create makes a file to be written from its beginning.
	Create(name string) (output, error)
	// Take copies a file of this machine, with its times, and syncs it.
	Take(from, to string) error
	// Rename gives a file the name to, which nobody has.
	Rename(from, to string) error
	// Move is like Rename and finds another name where to is taken.
	Move(from, to string) error
	Remove(name string) error
	MkdirAll(name string) error
	// Sync makes the names in a folder durable.
	Sync(folder string) error
	Close() error
}

type output interface {
	Write(p []byte) (int, error)
	Sync() error
	Close() error
}

type found struct {
	name string
	info fs.FileInfo
}

// baseOf returns the scheme and host with which a disk's files are named, and "" for this machine.
func baseOf(d disk) string {
	switch d := d.(type) {
	case remote:
		return d.base
	case *objects:
		return d.base
	}
	return ""
}

// showsUploads reports whether a disk is on another machine and lists files that are still being written.
func showsUploads(d disk) bool {
	if baseOf(d) == "" {
		return false
	}
	_, known := d.Writing("")
	return !known
}

// interrupt aborts the transfers of a disk that moves whole files. Only Close may follow.
func interrupt(d disk) {
	switch d := d.(type) {
	case *objects:
		d.cancel()
	case remote:
		if s, ok := d.fileServer.(ftpServer); ok {
			s.Close()
		}
	}
}

func removeIfExists(d disk, name string) error {
	if err := d.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func readFile(d disk, name string) (string, error) {
	in, err := d.Open(name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	content, err := io.ReadAll(in)
	return string(content), err
}

// missing returns the folder that a pattern without files begins with, if it does not exist.
func (r *reader) missing(found []*split) string {
	at := strings.IndexAny(r.path, "*?[")
	if len(found) > 0 || at < 0 {
		return ""
	}
	folder := path.Dir(r.path[:at] + "x")
	if _, err := r.disk.Stat(folder); !errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return r.whole(folder)
}

// whole is a path as names of files begin: a part of one begins where the cluster was started, not the job.
func (r *reader) whole(name string) string {
	if base := baseOf(r.disk); base != "" {
		return base + name
	}
	if whole, err := filepath.Abs(name); err == nil {
		return whole
	}
	return name
}

// local is the disk of this machine.
type local struct{}

func (l local) Find(pattern string) ([]found, error) { return l.Search(pattern, skipList{}) }

func (local) Search(pattern string, skipped skipList) (out []found, err error) {
	var names []string
	if entries, e := os.ReadDir(pattern); e == nil {
		for _, entry := range entries {
			names = append(names, filepath.Join(pattern, entry.Name()))
		}
	} else {
		if errors.Is(e, fs.ErrPermission) {
			skipped.addFolder(pattern, e)
		}
		names, err = glob.Search(pattern, skipped.addFolder)
	}
	for _, n := range names {
		info, err := os.Stat(n)
		if err != nil {
			info, err = os.Lstat(n) // a broken link
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			skipped[n] = skip{why: unopenable}
		}
		if err == nil {
			if path, err := filepath.Abs(n); err == nil {
				n = path
			}
			out = append(out, found{n, info})
		}
	}
	return out, err
}

func (local) Stat(name string) (fs.FileInfo, error)   { return os.Stat(name) }
func (local) Open(name string) (textfile.File, error) { return os.Open(name) }
func (local) Create(name string) (output, error) {
	return os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
}
func (local) Take(from, to string) error   { return copyFile(from, to) }
func (local) Rename(from, to string) error { return os.Rename(from, to) }
func (local) Move(from, to string) error   { return moveFile(from, to) }
func (local) Remove(name string) error     { return os.Remove(name) }
func (local) MkdirAll(name string) error   { return os.MkdirAll(name, 0o777) }
func (local) Close() error                 { return nil }

func (local) Sync(folder string) error {
	f, err := os.Open(folder)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
