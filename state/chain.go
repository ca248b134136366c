package state

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// Files returns every file that makes up the store as of the newest WriteEpoch, in
// the order in which Restore must link them: the tables of a rebase, lowest level
// first, then epoch files, oldest first. Files of aborted epochs are among them.
//
// A file without Object is to be uploaded from Local, and Uploaded told, before a
// manifest may name it. The files of the answer stay on disk until SetComplete of a
// later epoch. Any goroutine, but not during WriteEpoch.
func (s *Store) Files() []dataflow.FileRef {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := slices.Clone(s.chain)
	files := make(map[string]bool, len(out))
	for i := range out {
		f := &out[i]
		backing := s.storage.lookup(f)
		if backing != nil {
			f.Local = backing.localPath()
			files[backing.path] = true
		} else {
			files[s.pathOf(*f)] = true // Pebble no longer reads it, a manifest may
		}
	}
	n := len(s.listed)
	if n > 0 && s.listed[n-1].epoch == s.epoch {
		maps.Copy(s.listed[n-1].files, files)
	} else {
		s.listed = append(s.listed, listedFiles{s.epoch, files})
	}
	return out
}

// pathOf returns where the local copy of a file is or will be.
func (s *Store) pathOf(r dataflow.FileRef) string { return s.fs.PathJoin(s.dir, fileName(r)) }

// Uploaded tells that the local file is in the checkpoint store: its bytes begin at
// offset of object. Any goroutine.
func (s *Store) Uploaded(local, object string, offset int64) {
	name := s.fs.PathBase(local)
	if s.fs.PathJoin(s.dir, name) != local {
		return // another store's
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
	for _, p := range s.pins {
		if p.ref.Local == local {
			p.ref.Object, p.ref.Offset = object, offset
		}
	}
}

// SetComplete tells that the checkpoint of epoch is complete: in the background, what
// only earlier ones named is removed from this disk, unless Pebble reads it, and a chain
// of rows that are gone is given up also if no new ones come. Any goroutine.
func (s *Store) SetComplete(epoch dataflow.Epoch) {
	s.cursors.clear()
	s.mu.Lock()
	before := min(epoch, s.epoch) // the epoch may have had nothing to write
	n := len(s.listed)
	s.listed = slices.DeleteFunc(s.listed, func(n listedFiles) bool { return n.epoch < before })
	due := len(s.listed) < n || s.chainBytesLocked() >= s.opts.RebaseBytes
	s.mu.Unlock()
	if !due {
		return
	}
	s.spawn(func() {
		if s.writeMu.TryLock() { // else the WriteEpoch that holds it does both
			defer s.writeMu.Unlock()
			s.maybeRebase()
			s.removeObsoleteFiles()
		}
	})
}

// maintain does what is due after an epoch. s.write is held.
func (s *Store) maintain() {
	s.maybeRebase()
	s.removeObsoleteFiles()
	s.maybeMerge()
	s.maybeRebuildFilter()
}

// removeObsoleteFiles removes local files that nobody can need: neither the chain, nor an epoch
// that may still be restored, nor Pebble. s.write is held.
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
			keep[p.ref.Local] = true // the next rebase may want it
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

// FindLocal returns files with Local set to a local copy in one of the given store
// directories, those of former attempts on this disk, where there is one. Restore
// judges whether it is any good.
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
