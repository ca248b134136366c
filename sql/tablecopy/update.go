package tablecopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/tablediff"
)

const batchRows = 1024

// A fileID stands for one reading of a data file. It is never used again, so dead entries stay dead.
type fileID uint64

type file struct {
	tablediff.File
	id      fileID
	entries int64 // that were stored for it
}

// A version says which entries are live. It is immutable once it is published.
type version struct {
	fingerprint deltalake.Fingerprint
	id          Version
	layout      string // see columnsOf
	files       map[fileID]*file
}

func (v *version) has(at position) bool {
	f := v.files[at.file]
	return f != nil && !f.Deleted.Has(at.row)
}

// Update brings the copy to the newest version of the table. If it cannot, the copy keeps the version that it has.
func (c *Copy) Update(ctx context.Context) error {
	c.updating.Lock()
	defer c.updating.Unlock()
	if c.closed {
		return errNotOpen
	}
	for split, h := range c.held {
		if h.passed.Load() {
			c.replace(split, nil)
		}
	}
	snap, err := c.newest(ctx)
	if err == nil && (c.store == nil || snap.Fingerprint() != c.version.fingerprint) {
		_, err = c.load(ctx, snap, c.version, false)
	}
	if c.store == nil || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, c.tidy(ctx))
}

func (c *Copy) newest(ctx context.Context) (*deltalake.Snapshot, error) {
	if c.table != nil {
		if snap, err := c.table.Refresh(ctx); err == nil {
			return snap, nil
		}
	}
	table, err := c.opts.Open(ctx)
	if err != nil {
		return nil, err
	}
	c.table = table
	return table.Latest(), nil
}

// columnsOf returns the columns to read, and a text that changes when the same file may give other values for them.
func (c *Copy) columnsOf(snap *deltalake.Snapshot) (columns []string, layout string) {
	meta, read := snap.Metadata(), &column.Schema{}
	for _, f := range snap.Schema().Fields {
		if column.ContainsFold(c.opts.Columns, f.Name) {
			columns, read.Fields = append(columns, f.Name), append(read.Fields, f)
		}
	}
	layout = fmt.Sprint(meta.ID, meta.PartitionColumns, read.Struct())
	if meta.Configuration["delta.columnMapping.mode"] != "" { // a name may now mean another stored column
		layout += meta.SchemaString
	}
	return columns, layout
}

// An update is the way from one version to another.
type update struct {
	*Copy
	base, next version
	past       bool                 // next will be held, and not be the current version
	ids        []fileID             // by index in Snapshot.Files
	added      []*deltalake.AddFile // that must be read
	dying      int64                // about how many entries are live in base, and not in next
	to         *store
}

// load stores the entries of a snapshot that base lacks. Unless past is set, that becomes the current version.
func (c *Copy) load(ctx context.Context, snap *deltalake.Snapshot, base version, past bool) (version, error) {
	columns, layout := c.columnsOf(snap)
	u := &update{Copy: c, to: c.store, base: base, past: past}
	u.next = version{snap.Fingerprint(), versionOf(snap.Fingerprint()), layout, map[fileID]*file{}}
	if err := u.compare(ctx, snap.Files()); err != nil {
		return u.next, err
	}
	if len(u.added) == len(u.ids) && !past && len(c.held) == 0 {
		u.to, u.dying = c.newStore(), 0
	}
	before := u.to.count
	o := deltalake.ScanOptions{Columns: columns, Positions: true, BatchRows: batchRows}
	err := snap.ReadFiles(ctx, u.added, o, func(b *deltalake.Batch) error { return u.add(ctx, b) })
	switch {
	case err == nil && past:
		return u.next, nil
	case err == nil:
		u.to.dead += u.dying
		return u.next, c.publish(u.to, u.next)
	case u.to == c.store:
		u.to.dead += u.to.count - before
		return u.next, err
	}
	return u.next, errors.Join(err, u.to.close())
}

// compare finds the files whose entries can stay, and reads the deletion vectors that have changed.
func (u *update) compare(ctx context.Context, adds []*deltalake.AddFile) error {
	var stored []*file
	if u.next.layout == u.base.layout && !u.opts.Volatile {
		stored = slices.Collect(maps.Values(u.base.files))
	}
	files, successors := tablediff.Match(stored, adds)
	if err := tablediff.ReadVectors(ctx, u.table, files); err != nil {
		return err
	}
	for _, old := range stored {
		switch f := successors[old]; {
		case f == nil:
			u.dying += old.entries
		case old.DeletesMoreThan(&f.File): // a RESTORE has brought rows back, so it counts as another file
			f.id, f.entries = 0, 0
			u.dying += old.entries
		default:
			u.dying += f.Deleted.Count() - old.Deleted.Count()
		}
	}
	for i, f := range files {
		if f.id == 0 {
			u.lastID++
			f.id, u.added = u.lastID, append(u.added, adds[i])
		}
		u.ids, u.next.files[f.id] = append(u.ids, f.id), f
	}
	return nil
}

// add stores the entries of a batch.
func (u *update) add(ctx context.Context, b *deltalake.Batch) error {
	n := len(b.Columns) - 2 // the positions come last
	files, rows := b.Columns[n].Ints, b.Columns[n+1].Longs
	schema := &column.Schema{Fields: slices.Clip(b.Schema.Fields[:n])}
	entries := make([]entry, 0, b.Len)
	err := u.opts.Encode(&column.Batch{Schema: schema, Len: b.Len, Columns: b.Columns[:n:n]},
		func(i int, key, value []byte) {
			id := u.ids[files[i]]
			u.next.files[id].entries++
			entries = append(entries, newEntry(key, value, position{id, rows[i]}))
		})
	if err != nil && u.past { // its columns do not fit
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	if err == nil && u.opts.Duplicate != nil {
		err = u.checkUnique(entries)
	}
	if err != nil {
		return err
	}
	return u.to.add(ctx, entries)
}

// checkUnique refuses entries whose keys the next version has already.
func (u *update) checkUnique(entries []entry) error {
	seen := make(map[string]bool, len(entries))
	return u.to.read(u.next, func(v *View) error {
		for _, e := range entries {
			found := seen[e.key]
			if err := v.Get([]byte(e.key), func(string) bool { found = true; return false }); err != nil {
				return err
			}
			if found {
				return u.opts.Duplicate(e.key)
			}
			seen[e.key] = true
		}
		return nil
	})
}

// tidy rewrites the store without dead entries, once they are half of it or have cost readers as much as a rewrite.
func (c *Copy) tidy(ctx context.Context) error {
	const skipsPerWrite = 16
	from := c.store
	if from.dead == 0 || 2*from.dead < from.count && from.skipped.Load() < skipsPerWrite*from.count {
		return from.fit(ctx)
	}
	to := c.newStore()
	var live []entry
	err := from.each(func(e entry) (err error) {
		if c.isLive(e.position) {
			live = append(live, e)
		}
		if len(live) == batchRows {
			err = errors.Join(ctx.Err(), to.add(ctx, live))
			live = live[:0]
		}
		return err
	})
	if err == nil {
		err = to.add(ctx, live)
	}
	if err != nil {
		return errors.Join(err, to.close())
	}
	return c.publish(to, c.version)
}
