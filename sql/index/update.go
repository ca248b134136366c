package index

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"reflect"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
)

const (
	maxVectorReads = 16
	// diskReserve stays free. A full disk would stall Pebble, and fail the queries that spill.
	diskReserve = 256 << 20
)

// A fileChange says that rows have left a stored file.
type fileChange struct {
	before *file
	after  *file // nil: all have
}

// leaving returns the rows of a chunk that leave, and maybe some that the file never had.
func (c fileChange) leaving(chunk int) uint64 {
	if c.after == nil {
		return ^c.before.deletedIn(chunk)
	}
	return c.after.deletedIn(chunk) &^ c.before.deletedIn(chunk)
}

// An update brings a store to another version of its table, which need not be the next.
//
// Rows leave before others come, so that the new row of a key takes the place of the old one. But when files are
// rewritten, most rows leave and come again. So the leaving ones are only counted at first, and new ones are held.
type update struct {
	store *store
	shape *shape
	snap  *deltalake.Snapshot

	next    state
	files   []*file // in the order of snap.Files
	added   []*deltalake.AddFile
	changes []fileChange

	rows      rowWriter
	unmatched map[rowHash]int32 // leaving rows that no new file has had; nil once they are removed
	held      []struct{ key, row []byte }
	heldBytes int

	listed    *file // whose last chunk is in positions
	positions []byte
}

// plan compares the files of a version, which are adds, with the stored ones. It changes nothing.
func (s *store) plan(
	ctx context.Context, t *deltalake.Table, snap *deltalake.Snapshot, adds []*deltalake.AddFile, sh *shape,
) (*update, error) {
	u := &update{store: s, shape: sh, snap: snap, next: state{sh.id, snap.Fingerprint(), s.state.LastFile}}
	stored := make(map[fileName]*file, len(s.files))
	for _, f := range s.files {
		stored[f.fileName] = f
	}
	var reads errgroup.Group
	reads.SetLimit(maxVectorReads)
	for _, a := range adds {
		f := &file{fileName: fileName{a.Path, a.Size, a.ModificationTime}, vector: a.DeletionVector}
		u.files = append(u.files, f)
		switch old := stored[f.fileName]; {
		case f.vector == nil:
		case old != nil && reflect.DeepEqual(old.vector, f.vector):
			f.deleted = old.deleted
		default:
			reads.Go(func() (err error) {
				f.deleted, err = t.ReadVector(ctx, a)
				return err
			})
		}
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	kept := make(map[*file]*file, len(s.files))
	for i, f := range u.files {
		if old := stored[f.fileName]; old != nil && kept[old] == nil && !deletesMore(old, f) {
			f.id, f.Chunks, kept[old] = old.id, old.Chunks, f
		} else { // also after a RESTORE has brought deleted rows back
			u.next.LastFile++
			f.id, u.added = u.next.LastFile, append(u.added, adds[i])
		}
	}
	for _, old := range s.files {
		if f := kept[old]; f == nil || deletesMore(f, old) {
			u.changes = append(u.changes, fileChange{old, f})
		}
	}
	return u, nil
}

// deletesMore reports whether a row is deleted in a and not in b.
func deletesMore(a, b *file) bool {
	for chunk, word := range a.deleted {
		if word&^b.deletedIn(chunk) != 0 {
			return true
		}
	}
	return false
}

// leavingRows returns about how many rows leave, and whether a whole file does.
func (u *update) leavingRows() (n int64, wholeFile bool) {
	for _, c := range u.changes {
		wholeFile = wholeFile || c.after == nil
		for chunk := range c.before.Chunks {
			n += int64(bits.OnesCount64(c.leaving(chunk)))
		}
	}
	return n, wholeFile
}

// replacesAll reports whether an empty store would reach the version sooner.
func (u *update) replacesAll() bool {
	if len(u.added) < len(u.files) {
		return false
	}
	n, _ := u.leavingRows()
	return n > u.store.movedRows
}

// apply writes the update. After an error, the store has its former version unless it is torn.
func (u *update) apply(ctx context.Context) error {
	s := u.store
	u.rows.batch = s.db.NewIndexedBatch()
	defer func() { _ = u.rows.batch.Close() }() // fails only if it is closed already
	leave := u.rows.remove
	if n, wholeFile := u.leavingRows(); wholeFile && len(u.added) > 0 && n <= s.movedRows {
		u.unmatched = make(map[rowHash]int32, n)
		leave = func(_ []byte, hash rowHash) error {
			u.unmatched[hash]++
			return nil
		}
	}
	if err := u.eachLeaving(ctx, leave); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{u.readAdded, u.settle, u.writeFiles} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if err := u.setJSON([]byte{stateTag}, u.next); err != nil {
		return err
	}
	if err := u.commit(); err != nil {
		return err
	}
	if s.torn { // until the next flush, a crash would cost a build
		if _, err := s.db.AsyncFlush(); err != nil {
			return err
		}
	}
	s.state, s.files, s.torn = u.next, u.files, false
	return nil
}

// spill commits a full batch. The store then names no version until the update ends.
func (u *update) spill(ctx context.Context) error {
	if u.rows.batch.Len() < u.store.batchBytes {
		return nil
	}
	if err := errors.Join(ctx.Err(), u.rows.batch.Delete([]byte{stateTag}, nil)); err != nil {
		return err
	}
	u.store.torn = true
	return u.commit()
}

func (u *update) commit() error {
	s, full := u.store, u.rows.batch
	if err := s.checkDisk(); err != nil {
		return err
	}
	u.rows.batch = s.db.NewIndexedBatch()
	return errors.Join(full.Commit(pebble.NoSync), full.Close())
}

func (s *store) checkDisk() error {
	if disk, err := s.fs.GetDiskUsage(s.dir); err == nil && disk.AvailBytes < diskReserve {
		return fmt.Errorf("the disk of %s has less than %d MiB free: make room, or drop an index: %w",
			s.dir, diskReserve>>20, syscall.ENOSPC)
	}
	return nil
}

func (u *update) eachLeaving(ctx context.Context, f func(key []byte, hash rowHash) error) (err error) {
	var list []byte
	for _, c := range u.changes {
		for chunk := range c.before.Chunks {
			rows := c.leaving(chunk)
			if rows == 0 {
				continue
			}
			if list, err = get(u.store.db, c.before.chunkKey(positionTag, chunk), list); err != nil {
				return err
			}
			if err := eachPosition(list, rows, f); err != nil {
				return err
			}
			if err := u.spill(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachPosition calls f for some rows in the list of a chunk.
func eachPosition(list []byte, rows uint64, f func(key []byte, hash rowHash) error) error {
	for len(list) > 0 {
		rest := list[min(1+hashBytes, len(list)):]
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return errDamaged
		}
		if rows>>list[0]&1 == 1 {
			if err := f(rest[n:][:size], rowHash(list[1:])); err != nil {
				return err
			}
		}
		list = rest[n:][size:]
	}
	return nil
}

// addPosition lists a row. Those of a file come together and in order.
func (u *update) addPosition(f *file, row int64, key []byte, hash rowHash) error {
	if chunks := int(row/chunkRows) + 1; f != u.listed || chunks != f.Chunks {
		if err := u.endChunk(); err != nil {
			return err
		}
		u.listed, f.Chunks, u.positions = f, chunks, u.positions[:0]
	}
	u.positions = append(append(u.positions, byte(row%chunkRows)), hash[:]...)
	u.positions = append(binary.AppendUvarint(u.positions, uint64(len(key))), key...)
	return nil
}

func (u *update) endChunk() error {
	if u.listed == nil {
		return nil
	}
	return u.rows.batch.Set(u.listed.chunkKey(positionTag, u.listed.Chunks-1), u.positions, nil)
}

func (u *update) readAdded(ctx context.Context) error {
	var key, row []byte
	o := deltalake.ScanOptions{Positions: true, BatchRows: 1024}
	err := u.snap.ReadFiles(ctx, u.added, o, func(b *deltalake.Batch) error {
		files, numbers := b.Columns[len(b.Columns)-2].Ints, b.Columns[len(b.Columns)-1].Longs
		for i := range b.Len {
			key, row = u.shape.appendKey(key[:0], b, i), u.shape.layout.Append(row[:0], b.Columns, i)
			hash := hashOf(row)
			if err := u.addPosition(u.files[files[i]], numbers[i], key, hash); err != nil {
				return err
			}
			if err := u.addRow(ctx, key, row, hash); err != nil {
				return err
			}
			if err := u.spill(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, u.endChunk())
}

func (u *update) addRow(ctx context.Context, key, row []byte, hash rowHash) error {
	const sliceHeaders = 48
	if u.unmatched == nil {
		return u.rows.insert(key, row)
	}
	if u.unmatched[hash] > 0 {
		u.unmatched[hash]--
		return nil
	}
	u.held = append(u.held, struct{ key, row []byte }{bytes.Clone(key), bytes.Clone(row)})
	u.heldBytes += len(key) + len(row) + sliceHeaders
	if u.heldBytes > u.store.heldBytes {
		return u.settle(ctx)
	}
	return nil
}

// settle removes the leaving rows that have not come again so far, and inserts the held ones.
func (u *update) settle(ctx context.Context) error {
	if u.unmatched == nil {
		return nil
	}
	err := u.eachLeaving(ctx, func(key []byte, hash rowHash) error {
		if u.unmatched[hash] == 0 {
			return nil
		}
		u.unmatched[hash]--
		return u.rows.remove(key, hash)
	})
	for i := 0; i < len(u.held) && err == nil; i++ {
		err = errors.Join(u.rows.insert(u.held[i].key, u.held[i].row), u.spill(ctx))
	}
	u.unmatched, u.held = nil, nil
	return err
}

// writeFiles stores which files the version has, and their deleted rows.
func (u *update) writeFiles(ctx context.Context) (err error) {
	for _, c := range u.changes {
		if c.after == nil {
			err = u.forget(ctx, c.before)
		} else {
			err = u.writeDeleted(ctx, c.before, c.after)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range u.files {
		if f.id > u.store.state.LastFile && err == nil {
			err = errors.Join(u.setJSON(f.key(fileTag), f), u.writeDeleted(ctx, new(file), f))
		}
	}
	return err
}

func (u *update) writeDeleted(ctx context.Context, before, after *file) (err error) {
	for chunk, word := range after.deleted {
		if word != before.deletedIn(chunk) && err == nil {
			value := binary.BigEndian.AppendUint64(nil, word)
			err = errors.Join(u.rows.batch.Set(after.chunkKey(deletedTag, chunk), value, nil), u.spill(ctx))
		}
	}
	return err
}

// forget deletes the entries of a file one by one, because every lookup would have to consult a range tombstone.
func (u *update) forget(ctx context.Context, f *file) error {
	for _, prefix := range [][]byte{f.key(fileTag), f.key(positionTag), f.key(deletedTag)} {
		err := scan(u.store.db, prefix, func(rest, _ []byte) error {
			return errors.Join(u.rows.batch.Delete(append(prefix, rest...), nil), u.spill(ctx))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (u *update) setJSON(key []byte, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return u.rows.batch.Set(key, value, nil)
}
