package tablecopy

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/scratchfs"
)

const (
	positionBytes = 16       // at the end of a key in Pebble
	cacheBytes    = 32 << 20 // of Pebble, which takes its memtables out of that
	memTableBytes = 8 << 20
	// diskReserve stays free. A full disk would stall Pebble, and fail the other jobs of the node.
	diskReserve = 256 << 20
)

// A position is the place of a row in the table.
type position struct {
	file fileID
	row  int64
}

type entry struct {
	key, value string
	position
}

func newEntry(key, value []byte, at position) entry {
	both := string(key) + string(value)
	return entry{key: both[:len(key)], value: both[len(key):], position: at}
}

// appendKey appends the entry's key in Pebble.
func (e *entry) appendKey(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, e.key...), uint64(e.file))
	return binary.BigEndian.AppendUint64(b, uint64(e.row))
}

func splitKey(b []byte) (key []byte, at position) {
	n := len(b) - positionBytes
	return b[:n], position{fileID(binary.BigEndian.Uint64(b[n:])), int64(binary.BigEndian.Uint64(b[n+8:]))}
}

// A store holds entries in memory until it spills, and then in Pebble. Only updates change it.
type store struct {
	opts    *Options
	readers sync.Locker // excludes them
	memory  *jobmem.Reservation

	hashed *hashTable // nil once it has spilled
	db     *pebble.DB
	dir    string

	count, bytes int64
	counted      int64        // of bytes, in memory
	dead         int64        // about how many entries are
	skipped      atomic.Int64 // dead entries that readers have passed
}

func (c *Copy) newStore() *store {
	// It is pinned, because only an update can spill it, and none may come.
	memory := c.opts.Memory.Pinned(jobmem.Use{What: "the copy of its table", Cure: "Look up fewer tables in one job"})
	return &store{opts: &c.opts, readers: &c.mu, memory: memory, hashed: newHashTable()}
}

func (s *store) add(ctx context.Context, entries []entry) error {
	s.count += int64(len(entries))
	if s.db != nil {
		for _, e := range entries {
			s.bytes += int64(len(e.key) + len(e.value) + positionBytes)
		}
		return errors.Join(write(ctx, s.db, s.dir, slices.Values(entries)), s.fit(ctx))
	}
	s.readers.Lock()
	for _, e := range entries {
		s.hashed.add(e)
	}
	s.bytes = s.hashed.bytes()
	s.readers.Unlock()
	return s.fit(ctx)
}

// fit counts the store's memory, and moves it to Pebble if it is too large or memory is short.
func (s *store) fit(ctx context.Context) error {
	if s.db == nil {
		pressed := s.bytes > memTableBytes && s.opts.Memory.Pressure(s.bytes-s.counted)
		if s.opts.Dir == "" || !pressed && s.bytes <= max(s.opts.SpillBytes, s.opts.Memory.Allowance()) {
			s.counted = s.bytes
			return s.memory.Resize(s.bytes)
		}
		if err := s.spill(ctx); err != nil {
			return fmt.Errorf("its local copy: %w", err)
		}
	}
	return s.memory.Resize(min(s.bytes, cacheBytes))
}

func (s *store) spill(ctx context.Context) error {
	if err := os.MkdirAll(s.opts.Dir, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(s.opts.Dir, "table-")
	if err != nil {
		return err
	}
	db, err := pebble.Open(dir, &pebble.Options{
		FS: scratchfs.New(vfs.Default), DisableWAL: true,
		CacheSize: cacheBytes, MemTableSize: memTableBytes, Logger: scratchfs.QuietLog{},
		// By default, Pebble ends the process. The reader gets the error too.
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	})
	if err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	if err := write(ctx, db, dir, s.hashed.all()); err != nil {
		return errors.Join(err, db.Close(), os.RemoveAll(dir))
	}
	s.readers.Lock()
	defer s.readers.Unlock()
	s.db, s.dir, s.hashed = db, dir, nil
	return nil
}

func write(ctx context.Context, db *pebble.DB, dir string, entries iter.Seq[entry]) error {
	var key, value []byte
	b := db.NewBatch()
	for e := range entries {
		if b.Len() >= memTableBytes/16 {
			if err := cmp.Or(commit(b, dir), ctx.Err()); err != nil {
				return err
			}
			b = db.NewBatch()
		}
		key, value = e.appendKey(key[:0]), append(value[:0], e.value...)
		_ = b.Set(key, value, nil) // only an indexed batch can fail
	}
	return commit(b, dir)
}

func commit(b *pebble.Batch, dir string) error {
	if disk, err := vfs.Default.GetDiskUsage(dir); err == nil && disk.AvailBytes < diskReserve {
		return fmt.Errorf("the disk of %s has less than %d MiB free: make room, or look up fewer columns: %w",
			dir, diskReserve>>20, syscall.ENOSPC)
	}
	return errors.Join(b.Commit(pebble.NoSync), b.Close())
}

func (s *store) read(of version, f func(*View) error) (err error) {
	v := &View{version: of, store: s}
	if s.db != nil {
		if v.iter, err = s.db.NewIter(nil); err != nil {
			return err
		}
		defer v.iter.Close() // its errors were returned by the reads
	}
	err = f(v)
	s.skipped.Add(v.skipped)
	return err
}

// each calls f for all entries. Those of a key come in the order in which they were added.
func (s *store) each(f func(entry) error) error {
	return s.read(version{}, func(v *View) (err error) {
		if v.iter == nil {
			for e := range s.hashed.all() {
				if err := f(e); err != nil {
					return err
				}
			}
			return nil
		}
		for ok := v.iter.First(); ok && err == nil; ok = v.iter.Next() {
			key, at := splitKey(v.iter.Key())
			err = f(newEntry(key, v.iter.Value(), at))
		}
		return errors.Join(err, v.iter.Error())
	})
}

func (s *store) close() error {
	s.memory.Release()
	if s.db == nil {
		return nil
	}
	return errors.Join(s.db.Close(), os.RemoveAll(s.dir))
}
