package state

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/weirstream/weir/dataflow"
)

// This file has an external merge sort, which turns rows in any order into the sorted files of a checkpoint. It lets
// tools write state without a running job, as Flink's State Processor API does. Rows are buffered in memory, each full
// buffer is spilled as a sorted run, and Finish merges the runs.
//
// Invariant: every key occurs once. A key that is added twice is a *DuplicateError, whether both rows are in one buffer
// or meet only in the final merge.

// A Sorter sorts rows into files. It is not safe for concurrent use.
type Sorter struct {
	Dir         string         // for its files; the caller creates and removes it
	Epoch       dataflow.Epoch // that the files are named after
	BufferBytes int            // of rows in memory; 0 means 32 MiB

	buffer        []sortedRow
	bufferedBytes int
	spilled       []dataflow.FileRef
	lastFileNum   atomic.Int64
}

type sortedRow struct{ key, value []byte }

// A DuplicateError reports a row key that a Sorter was given twice.
type DuplicateError struct{ Key []byte }

func (e *DuplicateError) Error() string { return fmt.Sprintf("state: row %x was added twice", e.Key) }

// Add adds a copy of a row.
func (s *Sorter) Add(key, value []byte) error {
	both := slices.Concat(key, value)
	s.buffer = append(s.buffer, sortedRow{both[:len(key)], both[len(key):]})
	const overhead = 64 // bytes of slice headers and allocation for each row, roughly
	s.bufferedBytes += len(both) + overhead
	if s.bufferedBytes < cmp.Or(s.BufferBytes, 32<<20) {
		return nil
	}
	return s.spill()
}

func (s *Sorter) newRunWriter() *runWriter {
	limit := uint64(Options{}.withDefaults().FileBytes)
	return &runWriter{fs: Disk(), dir: s.Dir, epoch: s.Epoch, lastFileNum: &s.lastFileNum, limit: limit}
}

// spill writes the buffer as one sorted run, and empties it.
func (s *Sorter) spill() error {
	slices.SortFunc(s.buffer, func(a, b sortedRow) int { return bytes.Compare(a.key, b.key) })
	run := s.newRunWriter()
	for i, row := range s.buffer {
		err := error(&DuplicateError{row.key})
		if i == 0 || !bytes.Equal(row.key, s.buffer[i-1].key) {
			err = run.add(row.key, row.value)
		}
		if err != nil {
			run.abort()
			return err
		}
	}
	files, err := run.finish()
	s.spilled, s.buffer, s.bufferedBytes = append(s.spilled, files...), nil, 0
	return err
}

// Finish merges all rows, and returns files with those for which keep is true. The files are in Dir, and are not
// uploaded yet.
func (s *Sorter) Finish(ctx context.Context, keep func(key []byte) bool) ([]dataflow.FileRef, error) {
	if err := s.spill(); err != nil {
		return nil, err
	}
	spilled := newSnapshot(s.spilled, func(ref dataflow.FileRef) (objstorage.Readable, error) {
		f, err := Disk().Open(ref.Local)
		if err != nil {
			return nil, err
		}
		return sstable.NewSimpleReadable(f)
	})
	run := s.newRunWriter()
	if err := errors.Join(copyRows(ctx, spilled, run, keep), spilled.Close()); err != nil {
		run.abort()
		return nil, err
	}
	return run.finish()
}

// copyRows writes the rows of from that keep accepts, and fails if a key is in more than one file.
func copyRows(ctx context.Context, from *Snapshot, to *runWriter, keep func(key []byte) bool) error {
	rows, err := from.Scan(ctx, groupKey(0), groupKey(dataflow.MaxKeyGroups))
	if err != nil {
		return err
	}
	rows.Value = []byte{} // an empty value must not stay nil, which would be written as a deletion
	for err == nil && rows.Next() {
		switch {
		case rows.repeated:
			err = &DuplicateError{rows.Key}
		case keep(rows.Key):
			err = cmp.Or(ctx.Err(), to.add(rows.Key, rows.Value))
		}
	}
	return errors.Join(err, rows.Close())
}
