// Package journal keeps a small map of keys to JSON values in one file: what a broker
// knows besides its records.
//
// Every Write is one entry of the file, so its changes happen together or not at all.
// The file is rewritten when most of it is out of date.
//
// Concurrency: a Journal is safe for concurrent use.
//
// Durability: what Write returned survives the end of the process, what Sync returned
// survives the end of the machine. The layout is in the comment of package broker.
package journal

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// magic begins the file.
const magic = "weirbrk1"

// rewriteAbove is the size from which a file is rewritten once it is four times as
// large as what it says.
const rewriteAbove = 4 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Journal is an open journal.
type Journal struct {
	path string // empty: in memory

	mu     sync.Mutex
	live   map[string]json.RawMessage
	file   *os.File
	size   int64
	needed int64 // bytes of live
	failed error // what the file holds is unknown until a restart
}

// A Change sets the value of a key; a nil value deletes it.
type Change struct {
	Key   string          `json:"k"`
	Value json.RawMessage `json:"v,omitempty"`
}

// Set makes a change of a value that can be marshalled.
func Set(key string, value any) Change {
	v, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("journal: %s: %v", key, err))
	}
	return Change{key, v}
}

// Delete makes the change that removes a key.
func Delete(key string) Change { return Change{Key: key} }

// ErrLocked reports that another process has the journal open.
var ErrLocked = errors.New("another broker runs on this folder: stop it, or choose another folder")

// Open opens the journal at path, which it creates; an empty path keeps it in memory.
// An entry that was being written when the process or the machine died is cut off.
func Open(path string) (*Journal, error) {
	j := &Journal{path: path, live: map[string]json.RawMessage{}}
	if path == "" {
		return j, nil
	}
	if err := j.open(); err != nil {
		return nil, err
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, errors.Join(err, j.file.Close())
	}
	if len(raw) < len(magic) { // it died while it was made
		raw = []byte(magic)
		err = errors.Join(j.file.Truncate(0), write(j.file, raw))
	}
	if err == nil && string(raw[:len(magic)]) != magic {
		err = fmt.Errorf("%s is not a journal of this version: use the weir that wrote it, or a newer one", path)
	}
	if err != nil {
		return nil, errors.Join(err, j.file.Close())
	}
	j.size = int64(len(magic))
	for rest := raw[j.size:]; ; {
		changes, n := decode(rest)
		if n == 0 {
			break
		}
		j.apply(changes)
		rest, j.size = rest[n:], j.size+int64(n)
	}
	if j.size < int64(len(raw)) {
		if err := errors.Join(j.file.Truncate(j.size), j.file.Sync()); err != nil {
			return nil, errors.Join(err, j.file.Close())
		}
	}
	return j, nil
}

func (j *Journal) open() error {
	f, err := os.OpenFile(j.path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o644)
	if err != nil {
		return err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return errors.Join(fmt.Errorf("%s: %w", filepath.Dir(j.path), ErrLocked), f.Close())
	}
	j.file = f
	return nil
}

// encode frames changes: length, checksum, JSON.
func encode(changes []Change) []byte {
	body, err := json.Marshal(changes)
	if err != nil {
		panic(fmt.Sprintf("journal: %v", err))
	}
	out := make([]byte, 8, 8+len(body))
	binary.LittleEndian.PutUint32(out, uint32(len(body)))
	binary.LittleEndian.PutUint32(out[4:], crc32.Checksum(body, castagnoli))
	return append(out, body...)
}

// decode returns the first entry of raw and its size, 0 if there is no whole one.
func decode(raw []byte) (changes []Change, size int) {
	if len(raw) < 8 {
		return nil, 0
	}
	n := int64(binary.LittleEndian.Uint32(raw))
	if n == 0 || n > int64(len(raw)-8) {
		return nil, 0
	}
	body := raw[8:][:n]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(raw[4:]) || json.Unmarshal(body, &changes) != nil {
		return nil, 0
	}
	return changes, 8 + int(n)
}

func (j *Journal) apply(changes []Change) {
	for _, c := range changes {
		if old, ok := j.live[c.Key]; ok {
			j.needed -= int64(len(c.Key) + len(old))
		}
		if c.Value == nil {
			delete(j.live, c.Key)
			continue
		}
		j.live[c.Key] = bytes.Clone(c.Value)
		j.needed += int64(len(c.Key) + len(c.Value))
	}
}

// Write makes changes, all or none.
func (j *Journal) Write(changes ...Change) error {
	if len(changes) == 0 {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.path != "" {
		if j.failed != nil {
			return j.failed
		}
		entry := encode(changes)
		if _, err := j.file.Write(entry); err != nil {
			if cut := j.file.Truncate(j.size); cut != nil {
				j.failed = errors.Join(err, cut)
			}
			return err
		}
		j.size += int64(len(entry))
	}
	j.apply(changes)
	if j.path != "" && j.size > rewriteAbove && j.size > 4*j.needed {
		return j.rewrite()
	}
	return nil
}

// rewrite replaces the file by one that says the same in one entry. Where there is no
// room for it the old one goes on, and the next Write tries again.
func (j *Journal) rewrite() error {
	changes := make([]Change, 0, len(j.live))
	for _, k := range slices.Sorted(maps.Keys(j.live)) {
		changes = append(changes, Change{k, j.live[k]})
	}
	raw := append([]byte(magic), encode(changes)...)
	tmp, old := j.path+".new", j.file
	if os.WriteFile(tmp, raw, 0o644) != nil {
		return nil
	}
	next := &Journal{path: tmp}
	if next.open() != nil { // locked before it has the name
		return nil
	}
	if next.file.Sync() != nil || os.Rename(tmp, j.path) != nil {
		return next.file.Close()
	}
	j.file, j.size = next.file, int64(len(raw))
	j.failed = errors.Join(syncDir(filepath.Dir(j.path)), old.Close())
	return j.failed
}

// Sync makes all that was written survive a loss of power.
func (j *Journal) Sync() error {
	j.mu.Lock()
	f, err := j.file, j.failed
	j.mu.Unlock()
	if f == nil || err != nil {
		return err
	}
	if err := f.Sync(); err != nil && !errors.Is(err, os.ErrClosed) { // closed: a rewrite has synced it
		j.mu.Lock()
		defer j.mu.Unlock()
		j.failed = err
		return err
	}
	return nil
}

// Err tells why nothing can be written any more: what the file holds is unknown.
func (j *Journal) Err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.failed
}

// All yields the keys that begin with prefix, without it, in order. The journal must
// not be written to meanwhile.
func (j *Journal) All(prefix string) iter.Seq2[string, json.RawMessage] {
	return func(yield func(string, json.RawMessage) bool) {
		for _, k := range slices.Sorted(maps.Keys(j.live)) {
			if rest, ok := strings.CutPrefix(k, prefix); ok && !yield(rest, j.live[k]) {
				return
			}
		}
	}
}

// Close syncs and closes the file.
func (j *Journal) Close() error {
	if j.path == "" {
		return nil
	}
	err := j.Sync()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.failed == nil {
		j.failed = os.ErrClosed
	}
	return errors.Join(err, j.file.Close())
}

func write(f *os.File, b []byte) error {
	_, err := f.Write(b)
	return err
}

func syncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
