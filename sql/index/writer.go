package index

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// diskReserve stays free. A full disk would stall Pebble, and fail the queries that spill.
const diskReserve = 256 << 20

func (s *store) checkDisk() error {
	if disk, err := s.fs.GetDiskUsage(s.dir); err == nil && disk.AvailBytes < diskReserve {
		return fmt.Errorf("the disk of %s has less than %d MiB free: make room, or drop an index: %w",
			s.dir, diskReserve>>20, syscall.ENOSPC)
	}
	return nil
}

// A writer stores the entries of one update, in which each key is written at most once.
//
// It begins with loading if the store is empty. Keys must then ascend, and go straight into the files of Pebble's
// lowest level. Otherwise they go into batches.
type writer struct {
	ctx   context.Context
	store *store
	batch *pebble.Batch

	loading    bool
	table      *sstable.Writer // may be nil
	tableBytes int
	tables     []string
}

func (s *store) newWriter(ctx context.Context) *writer {
	return &writer{ctx: ctx, store: s, batch: s.db.NewBatch(), loading: s.state.Shape == ""}
}

// get reads a key that the update has not written.
func (w *writer) get(key, buffer []byte) ([]byte, error) {
	if w.loading {
		return buffer[:0], nil
	}
	return get(w.store.db, key, buffer)
}

// put deletes the key if the value is nil.
func (w *writer) put(key, value []byte) (err error) {
	switch {
	case w.loading:
		return w.load(key, value)
	case value == nil:
		err = w.batch.Delete(key, nil)
	default:
		err = w.batch.Set(key, value, nil)
	}
	if err != nil || w.batch.Len() < w.store.batchBytes {
		return err
	}
	if err := w.batch.Delete([]byte{stateTag}, nil); err != nil {
		return err
	}
	w.store.torn = true
	return w.commit()
}

func (w *writer) commit() error {
	if err := errors.Join(w.ctx.Err(), w.store.checkDisk()); err != nil {
		return err
	}
	full := w.batch
	w.batch = w.store.db.NewBatch()
	return errors.Join(full.Commit(pebble.NoSync), full.Close())
}

func (w *writer) load(key, value []byte) error {
	if w.table == nil || w.tableBytes >= w.store.tableBytes {
		if err := w.nextTable(); err != nil {
			return err
		}
	}
	w.tableBytes += len(key) + len(value)
	return w.table.Set(key, value)
}

func (w *writer) nextTable() error {
	s := w.store
	s.torn = true
	if err := errors.Join(w.closeTable(), w.ctx.Err(), s.checkDisk()); err != nil {
		return err
	}
	path := s.fs.PathJoin(s.dir, fmt.Sprint("load-", len(w.tables)))
	file, err := s.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	o := s.options().MakeWriterOptions(lowestLevel, s.db.TableFormat())
	w.table, w.tables = sstable.NewWriter(objstorageprovider.NewFileWritable(file), o), append(w.tables, path)
	return nil
}

func (w *writer) closeTable() (err error) {
	if w.table != nil {
		err = w.table.Close()
	}
	w.table, w.tableBytes = nil, 0
	return err
}

// endLoad lets later keys come in any order.
func (w *writer) endLoad() error {
	w.loading = false
	if err := w.closeTable(); err != nil || w.tables == nil {
		return err
	}
	return w.store.db.Ingest(w.ctx, w.tables)
}

// finish commits the last batch together with the state.
func (w *writer) finish(next state) error {
	value, err := json.Marshal(next)
	if err == nil {
		err = w.batch.Set([]byte{stateTag}, value, nil)
	}
	if err == nil {
		err = w.commit()
	}
	if err == nil && w.store.torn { // until the next flush, a crash would cost a build
		_, err = w.store.db.AsyncFlush()
	}
	return err
}

// close drops what is not committed.
func (w *writer) close() { _ = errors.Join(w.closeTable(), w.batch.Close()) }
