package index

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"runtime/debug"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/tablediff"
)

const largeUpdateBytes = 128 << 20

// A fileChange says that rows have left a stored file.
type fileChange struct {
	before *file
	after  *file // nil: all have
}

// leaving returns the rows of a chunk that leave, and maybe some that the file never had.
func (c fileChange) leaving(chunk int) uint64 {
	if c.after == nil {
		return ^c.before.DeletedIn(chunk)
	}
	return c.after.DeletedIn(chunk) &^ c.before.DeletedIn(chunk)
}

// An update brings a store to another version of its table, which need not be the next.
//
// It sorts the rows that leave together with those that come. So rows that only move to another file cancel out, and
// each key is read and written once.
type update struct {
	store *store
	shape *shape
	snap  *deltalake.Snapshot

	next    state
	adds    []*deltalake.AddFile // as snap.Files returns them
	files   []*file              // one for each of adds
	changes []fileChange

	rows sorter
	out  *writer

	listed    *file // whose last chunk is in positions
	positions []byte
}

// update stores a version, whose files are adds. After an error, the store has its former version unless it is torn.
func (s *store) update(
	ctx context.Context, t *deltalake.Table, snap *deltalake.Snapshot, adds []*deltalake.AddFile, sh *shape,
) error {
	u := &update{store: s, shape: sh, snap: snap, adds: adds, next: s.state, rows: sorter{store: s}, out: s.newWriter(ctx)}
	u.next.Shape, u.next.Version = sh.id, snap.Fingerprint()
	defer u.rows.close()
	defer u.out.close()
	if err := u.readTable(ctx, t); err != nil {
		return err
	}
	for _, step := range []func() error{u.readLeaving, u.writeRows, u.out.endLoad, u.writeFiles} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := u.out.finish(u.next); err != nil {
		return err
	}
	s.state, s.files, s.torn = u.next, u.files, false
	if u.rows.size > largeUpdateBytes {
		debug.FreeOSMemory() // or the buffers of the data files stay while lookups fill the cache
	}
	return nil
}

// readTable reads the new data files, and meanwhile the new deletion vectors. It sets files and changes.
func (u *update) readTable(ctx context.Context, t *deltalake.Table) error {
	var successors map[*file]*file
	u.files, successors = tablediff.Match(u.store.files, u.adds)
	var background errgroup.Group
	background.Go(func() error { return tablediff.ReadVectors(ctx, t, u.files) })
	if err := cmp.Or(u.readAdded(ctx), background.Wait()); err != nil {
		return err
	}
	for _, old := range u.store.files {
		f := successors[old]
		if f != nil && old.DeletesMoreThan(&f.File) { // a RESTORE has brought rows back, so it counts as another file
			f.id, f.Chunks = 0, 0
			f = nil
		}
		if f == nil || f.DeletesMoreThan(&old.File) {
			u.changes = append(u.changes, fileChange{old, f})
		}
	}
	return cmp.Or(u.readAdded(ctx), u.endChunk())
}

func (u *update) readLeaving() (err error) {
	var list []byte
	for _, c := range u.changes {
		for chunk := range c.before.Chunks {
			rows := c.leaving(chunk)
			if rows == 0 {
				continue
			}
			if list, err = u.out.get(c.before.chunkKey(positionTag, chunk), list); err != nil {
				return err
			}
			if err := u.leave(list, rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// leave removes some rows in the list of a chunk.
func (u *update) leave(list []byte, rows uint64) error {
	for len(list) > 0 {
		rest := list[min(1+hashBytes, len(list)):]
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return errDamaged
		}
		if rows>>list[0]&1 == 1 {
			if err := u.rows.add(rest[n:][:size], rowHash(list[1:]), nil); err != nil {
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
	return u.out.put(u.listed.chunkKey(positionTag, u.listed.Chunks-1), u.positions)
}

// readAdded reads the files that have no id, and gives them one.
func (u *update) readAdded(ctx context.Context) error {
	var added []*deltalake.AddFile
	for i, f := range u.files {
		if f.id == 0 {
			u.next.LastFile++
			f.id, added = u.next.LastFile, append(added, u.adds[i])
		}
	}
	if added == nil {
		return nil
	}
	var key, row []byte
	o := deltalake.ScanOptions{Positions: true, BatchRows: 1024}
	return u.snap.ReadFiles(ctx, added, o, func(b *deltalake.Batch) error {
		files, numbers := b.Columns[len(b.Columns)-2].Ints, b.Columns[len(b.Columns)-1].Longs
		for i := range b.Len {
			key, row = u.shape.appendKey(key[:0], b, i), u.shape.layout.Append(row[:0], b.Columns, i)
			hash := hashOf(row)
			if err := u.addPosition(u.files[files[i]], numbers[i], key, hash); err != nil {
				return err
			}
			if err := u.rows.add(key, hash, row); err != nil {
				return err
			}
		}
		return nil
	})
}

func (u *update) writeRows() error {
	w := rowWriter{out: u.out}
	if err := u.rows.net(w.apply); err != nil {
		return err
	}
	return w.endKey()
}

// writeFiles stores which files the version has, and their deleted rows.
func (u *update) writeFiles() (err error) {
	for _, c := range u.changes {
		if c.after == nil {
			err = u.forget(c.before)
		} else {
			err = u.writeDeleted(c.before, c.after)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range u.files {
		if f.id > u.store.state.LastFile && err == nil {
			err = u.writeFile(f)
		}
	}
	return err
}

func (u *update) writeFile(f *file) error {
	value, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return cmp.Or(u.out.put(f.key(fileTag), value), u.writeDeleted(new(file), f))
}

func (u *update) writeDeleted(before, after *file) (err error) {
	for chunk, word := range after.Deleted {
		if word != before.DeletedIn(chunk) && err == nil {
			err = u.out.put(after.chunkKey(deletedTag, chunk), binary.BigEndian.AppendUint64(nil, word))
		}
	}
	return err
}

// forget deletes the entries of a file one by one, because every lookup would have to consult a range tombstone.
func (u *update) forget(f *file) error {
	err := u.out.put(f.key(fileTag), nil)
	for chunk := 0; chunk < f.Chunks && err == nil; chunk++ {
		err = u.out.put(f.chunkKey(positionTag, chunk), nil)
	}
	for chunk, word := range f.Deleted {
		if word != 0 && err == nil {
			err = u.out.put(f.chunkKey(deletedTag, chunk), nil)
		}
	}
	return err
}
