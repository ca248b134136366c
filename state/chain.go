package state

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file connects the store to incremental checkpoints, and removes local files that are no longer needed. The chain
// is the ordered list of files that restores the store. For each checkpoint, the calls are:
//
//	WriteEpoch   appends the epoch's files to the chain
//	Files        returns the whole chain, for the subtask's part of the checkpoint
//	Uploaded     records where a file is in the checkpoint store, so that it is not uploaded again
//	SetComplete  releases the files that only older checkpoints list
//
// Invariants:
//   - Files lists every file of the store, not only the new ones. An aborted checkpoint therefore loses nothing: the
//     next one lists and uploads its files.
//   - A local file is removed only when neither the chain, nor Pebble, nor the last complete checkpoint or a later one
//     refers to it. So uploads always find their files, and a restart on this machine can reuse them, as with Flink's
//     local recovery.

// Files returns the chain as of the newest WriteEpoch, in the order in which Restore needs it: the tables of a rebase
// from level 6 to level 0, and then the epoch files, oldest first. After a rescale, that order holds within the files
// of each former subtask.
//
// A file without an Object must be uploaded from Local, and reported to Uploaded, before a manifest may list it. The
// files stay on disk until SetComplete is called for a later epoch. Any goroutine may call Files, but not during
// WriteEpoch.
func (s *Store) Files() []dataflow.FileRef {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := slices.Clone(s.chain)
	files := make(map[string]bool, len(out))
	for i := range out {
		f := &out[i]
		backing := s.storage.lookup(f)
		if backing != nil {
			f.Local = backing.localPath() // empty until it is downloaded
			files[backing.path] = true
		} else {
			files[s.pathOf(*f)] = true // a merged file or a pinned table, which Pebble was not given
		}
	}
	n := len(s.listed)
	// A merge or rebase may change the chain between two calls for one epoch. Either answer may be in a manifest.
	if n > 0 && s.listed[n-1].epoch == s.epoch {
		maps.Copy(s.listed[n-1].files, files)
	} else {
		s.listed = append(s.listed, listedFiles{s.epoch, files})
	}
	return out
}

// pathOf returns where the local copy of a file is or will be.
func (s *Store) pathOf(r dataflow.FileRef) string { return s.fs.PathJoin(s.dir, fileName(r)) }

// Uploaded records that a local file is in the checkpoint store, at an offset of an object. Any goroutine may call it.
func (s *Store) Uploaded(local, object string, offset int64) {
	name := s.fs.PathBase(local)
	if s.fs.PathJoin(s.dir, name) != local {
		return // the file belongs to another store
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var buf [fileNameLen]byte
	for i := range s.chain {
		f := &s.chain[i]
		if string(appendFileName(buf[:0], f)) != name {
			continue
		}
		f.Object, f.Offset = object, offset
		backing := s.storage.get(name)
		if backing != nil {
			backing.setObject(object, offset)
		}
	}
	// The next rebase takes its references from the pins, and must not upload the table again.
	for _, p := range s.pins {
		if p.ref.Local == local {
			p.ref.Object, p.ref.Offset = object, offset
		}
	}
}

// SetComplete records that the checkpoint of an epoch is complete. In the background, it removes the local files that
// only earlier checkpoints needed. It also rebases the chain if that is due, so that checkpoints shrink after deletions
// even when nothing more is written. Any goroutine may call it.
func (s *Store) SetComplete(epoch dataflow.Epoch) {
	s.cursors.clear() // idle iterators keep obsolete files alive
	s.mu.Lock()
	// If the epoch had nothing to write, its files were listed under the last epoch that had.
	before := min(epoch, s.epoch)
	n := len(s.listed)
	s.listed = slices.DeleteFunc(s.listed, func(n listedFiles) bool { return n.epoch < before })
	due := len(s.listed) < n || s.chainBytesLocked() >= s.opts.RebaseBytes
	s.mu.Unlock()
	if !due {
		return
	}
	s.spawn(func() {
		if s.writeMu.TryLock() { // otherwise the WriteEpoch that holds the lock does both
			defer s.writeMu.Unlock()
			s.maybeRebase()
			s.removeObsoleteFiles()
		}
	})
}

// maintain does the housekeeping that is due after an epoch. s.writeMu is held.
func (s *Store) maintain() {
	s.maybeRebase()
	s.removeObsoleteFiles()
	s.maybeMerge()
	s.maybeRebuildFilter()
}

// removeObsoleteFiles removes the local files that nothing refers to any more. s.writeMu is held.
func (s *Store) removeObsoleteFiles() {
	keep, tables := map[string]bool{}, map[uint64]bool{}
	for _, o := range s.db.ObjProvider().List() {
		if o.IsExternal() {
			keep[s.fs.PathJoin(s.dir, o.Remote.CustomObjectName)] = true
		} else {
			tables[uint64(o.DiskFileNum)] = true
		}
	}
	var gone []string
	s.mu.Lock()
	for _, f := range s.chain {
		keep[s.pathOf(f)] = true
	}
	for _, n := range s.listed {
		for path := range n.files {
			keep[path] = true
		}
	}
	for n, p := range s.pins {
		if tables[n] {
			keep[p.ref.Local] = true // Pebble still has the table, so the next rebase may list it
		} else if !keep[p.ref.Local] {
			delete(s.pins, n)
		}
	}
	for path := range s.ownedFiles {
		if !keep[path] {
			gone = append(gone, path)
			delete(s.ownedFiles, path)
			s.storage.remove(s.fs.PathBase(path))
		}
	}
	s.mu.Unlock()
	for _, path := range gone {
		if err := s.fs.Remove(path); err != nil {
			s.opts.Log.Warn("state file not removed", "path", path, "error", err)
		}
	}
}

// FindLocal returns a copy of files in which Local points to a copy in one of dirs, or is empty. dirs are the store
// directories of earlier attempts on this machine. Only names and lengths are compared. Restore verifies the checksums.
func FindLocal(disk FS, files []dataflow.FileRef, dirs ...string) []dataflow.FileRef {
	out := slices.Clone(files)
	for i := range out {
		out[i].Local = ""
		for _, d := range dirs {
			path := disk.PathJoin(d, filesDir, fileName(out[i]))
			if st, err := disk.Stat(path); err == nil && st.Size() == out[i].Length {
				out[i].Local = path
				break
			}
		}
	}
	return out
}
