package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/dataflow"
)

// What becomes of a file when a complete checkpoint has all of it.
const (
	afterKeep   = "keep"
	afterDelete = "delete"
	afterRename = "rename"
	afterMove   = "move"

	doneSuffix = ".done"
)

// Completed lets files go that the checkpoint has all of, and that had rested by then.
func (r *reader) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	if r.after == afterKeep {
		return
	}
	far := showsUploads(r.disk)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, st := range at {
		var p position
		s := r.known[st.Split]
		if s == nil || !s.done || s.pending || s.queued || s.away || s.mod == 0 || json.Unmarshal(st.Position, &p) != nil || !p.Done || p.Next != s.next || p.Mod != s.mod || p.Held && s.rests {
			continue
		}
		if far && r.watch > 0 && r.clock.Monotonic()-s.since < uploaded {
			continue // the server need not be asked yet
		}
		s.away = true
		r.away = append(r.away, s)
	}
	r.changed.Broadcast()
}

// NeedsCheckpoint implements spi.Idler. A file that was read is deleted, renamed or moved only after a checkpoint, and
// it takes several if the file is recent or the operation fails.
func (r *reader) NeedsCheckpoint() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.step.files > 0 { // Snapshot ends a step, so it has no side effect only if none has begun.
		return true
	}
	return r.after != afterKeep && slices.ContainsFunc(r.splits, func(s *split) bool { return !s.gone && !s.lost })
}

// tidy lets files go until the reader is closed.
func (r *reader) tidy() {
	for {
		r.mu.Lock()
		for len(r.away) == 0 && !r.closed {
			r.changed.Wait()
		}
		if len(r.away) == 0 {
			r.mu.Unlock()
			return
		}
		s := r.away[0]
		r.away = r.away[1:]
		was := *s
		r.mu.Unlock()
		rests, gone, err := r.letGo(&was)
		if errors.Is(err, fs.ErrNotExist) {
			gone, err = r.find(s) == was.path, nil // else the next checkpoint lets it go
		}
		r.mu.Lock()
		s.away, s.rests = false, rests
		switch {
		case gone:
			s.gone = true
			delete(r.known, s.path)
			r.claims.Drop(s.id)
		case errors.Is(err, errAnew):
			if err = nil; r.watch > 0 {
				s.queued, s.done, s.again, s.damaged = true, false, true, false
				r.todo = append(r.todo, task{split: s})
				r.changed.Broadcast()
			}
		}
		r.mu.Unlock()
		if err != nil {
			r.env.Log.Warn("files source: a file that was read stays", "path", was.path, "error", err)
		}
	}
}

// letGo deletes, renames or moves a file if it rested by the last checkpoint and does now. One that was
// written since it was read has errAnew.
func (r *reader) letGo(s *split) (rests, gone bool, err error) {
	info, err := r.disk.Stat(s.path)
	switch {
	case err != nil:
		return s.rests, false, err
	case info.Size() != s.size || info.ModTime().UnixNano() != s.mod || r.replaced(s.path, s.id):
		return false, false, errAnew
	}
	if rests = r.rests(s.path, info, s.since); !rests || !s.rests {
		return rests, false, nil
	}
	switch r.after {
	case afterDelete:
		if s.damaged {
			return true, false, nil
		}
		err = r.remove(s)
	case afterRename:
		err = r.disk.Move(s.path, s.path+r.suffix)
	case afterMove:
		if err = r.disk.MkdirAll(r.moveTo); err == nil {
			err = r.disk.Move(s.path, filepath.Join(r.moveTo, filepath.Base(s.path)))
		}
	}
	return true, err == nil, err
}

// moveFile gives a file another name, also on another disk.
func moveFile(from, to string) error {
	err := freeName(to, func(to string) error {
		err := os.Link(from, to) // unlike Rename it replaces nothing
		if errors.Is(err, syscall.EXDEV) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOTSUP) {
			err = copyFile(from, to)
		}
		return err
	})
	if err != nil {
		return err
	}
	return os.Remove(from)
}

// freeName calls move with a name that nobody has. What has the one that is wanted stays: the file then
// gets a number.
func freeName(to string, move func(to string) error) error {
	ext := filepath.Ext(to)
	stem := strings.TrimSuffix(to, ext)
	for n := 2; ; n++ {
		if err := move(to); !errors.Is(err, fs.ErrExist) {
			return err
		}
		to = fmt.Sprintf("%s-%d%s", stem, n, ext)
	}
}

// copyFile copies a file with its times to a name that nobody has, and syncs it.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Sync(), out.Close()); err == nil {
		err = os.Chtimes(to, info.ModTime(), info.ModTime())
	}
	if err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}
