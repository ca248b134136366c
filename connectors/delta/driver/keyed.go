package driver

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/google/uuid"

	"github.com/weirstream/weir/connectors/internal/deletes"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// A keyedWriter upserts the rows of a flow, which may be updates and deletes. Files do not keep the order of rows, so
// once the order matters for a key, its rows are held in memory until the barrier. An epoch then has three parts:
//
//  1. the ordinary files, of which the greatest version of a key counts;
//  2. the deleted keys, which void the table's rows and those of part 1;
//  3. the later files, with one row for a key, which wins unless another has a greater version.
type keyedWriter struct {
	*writer
	second  *writer        // of the later files
	places  map[string]int // in changed, by key
	changed []changedKey
	key     []byte
	direct  []int32

	pinned *jobmem.Reservation
	bytes  int64 // of changed
}

// A changedKey is what the epoch has done to a key since its first update or delete.
type changedKey struct {
	deleted record.Row // the last delete; without a Batch there was none
	row     record.Row // the winner of the rows after it; likewise
}

func newKeyedWriter(first, second *writer) *keyedWriter {
	second.later = true
	first.late = len(first.held.Adds) > 0 // after a rescale, another subtask may get the deletes of these rows
	pinned := jobmem.FromContext(first.ctx).Pinned(heldChanges)
	return &keyedWriter{writer: first, second: second, places: map[string]int{}, pinned: pinned}
}

// Write implements spi.Writer.
func (w *keyedWriter) Write(b spi.Batch, from int) (consumed int, err error) {
	rows := deletes.Rows(b)
	if !w.cfg.inOrder && len(w.changed) == 0 && !record.HasChanges(rows[from:]) {
		return w.writer.Write(b, from)
	}
	if err := errors.Join(w.filer.failed(), w.second.filer.failed()); err != nil {
		return 0, err
	}
	for i := from; i < len(rows) && !w.filer.full() && !w.second.filer.full(); i = from + consumed {
		n := 1
		if deletes.At(rows, i) {
			err = w.delete(b, i, rows[i])
		} else {
			for n < runRows && i+n < len(rows) && !deletes.At(rows, i+n) {
				n++
			}
			err = w.upsert(b, i, rows[i:i+n])
		}
		if err != nil {
			return consumed, err
		}
		w.late, consumed = true, consumed+n // changes do not wait for commit_interval
	}
	return consumed, w.pinned.Resize(w.bytes)
}

func (w *keyedWriter) delete(b spi.Batch, i int, r record.Row) error {
	why := deletes.CheckKey(r, w.cfg.key)
	if why == nil {
		*w.find(r, true) = changedKey{deleted: r}
		return nil
	}
	if err := w.env.Refuse(b, i, spi.Refusal{Sink: w.cfg.path.String(), Value: deletes.Text(r), Err: why}); err != nil {
		return fmt.Errorf("%s: table %q: %w", who, w.cfg.path, err)
	}
	return nil
}

// upsert takes rows that are not deletes. The first one is row from of b.
func (w *keyedWriter) upsert(b spi.Batch, from int, rows []record.Row) error {
	fitting, err := w.fitting(b, from, len(rows))
	if err != nil {
		return err
	}
	w.direct = w.direct[:0]
	for _, i := range fitting {
		r := rows[i]
		if k := w.find(r, w.cfg.inOrder || r.Change != dataflow.Insert); k == nil {
			w.direct = append(w.direct, i)
		} else if k.row.Batch == nil || !w.older(r, k.row) {
			k.row = r
		}
	}
	return w.addRows(rows, w.direct)
}

// addRows copies some of the rows.
func (w *writer) addRows(rows []record.Row, at []int32) error {
	if len(at) == 0 {
		return nil
	}
	return w.add(rowsAt{base: unsafe.Pointer(&rows[0]), size: unsafe.Sizeof(rows[0]), at: at})
}

// find returns the entry of a row's key, which it may create. It returns nil if there is none, and for a null key.
func (w *keyedWriter) find(r record.Row, create bool) *changedKey {
	w.key = w.key[:0]
	for _, name := range w.cfg.key {
		var ok bool
		if w.key, ok = r.Batch.Column(name).AppendKey(w.key, int(r.At)); !ok {
			return nil
		}
	}
	i, ok := w.places[string(w.key)]
	switch {
	case !ok && !create:
		return nil
	case !ok:
		i = len(w.changed)
		w.bytes += keyBytes + 2*r.Bytes() // Prepare copies the row
		w.places[string(w.key)], w.changed = i, append(w.changed, changedKey{})
	}
	return &w.changed[i]
}

// older reports whether a has a smaller version than b. Null is the smallest.
func (w *keyedWriter) older(a, b record.Row) bool {
	if w.cfg.inOrder {
		return false
	}
	i := a.Batch.Schema.Index(w.cfg.version)
	x, y := a.Value(i), b.Value(i)
	if x.Kind == column.NullScalar || y.Kind == column.NullScalar {
		return y.Kind != column.NullScalar
	}
	order, _ := x.Compare(y)
	return order < 0
}

// Prepare implements spi.Writer.
func (w *keyedWriter) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	var rows, deleted []record.Row
	for _, k := range w.changed {
		if k.row.Batch != nil {
			rows = append(rows, k.row)
		}
		if k.deleted.Batch != nil {
			deleted = append(deleted, k.deleted)
		}
	}
	w.places, w.changed, w.second.late = map[string]int{}, nil, len(rows) > 0
	w.bytes = 0
	w.pinned.Release()
	var failed error
	for some := range slices.Chunk(rows, runRows) {
		if failed == nil {
			failed = w.second.addRows(some, column.AllRows(len(some)))
		}
	}
	prepareBoth(w.writer, w.second, epoch, last, func(p spi.Prepared, err error) {
		if err = errors.Join(failed, err); err == nil && len(deleted) > 0 {
			var handle []byte
			handle, err = w.stageDeletes(deleted)
			p.Handles = append(p.Handles, handle)
		}
		done(p, err)
	})
}

// stageDeletes writes the keys of deletes to an object in the table's folder, and returns its commit handle.
func (w *keyedWriter) stageDeletes(rows []record.Row) ([]byte, error) {
	schema := new(deltalake.Schema)
	for _, name := range w.cfg.key {
		schema.Fields = append(schema.Fields, deltalake.Col(name, rows[0].Batch.Column(name).Type))
	}
	keys := deltalake.NewBatch(schema)
	keys.Len = len(rows)
	for i, name := range w.cfg.key {
		for _, r := range rows {
			keys.Columns[i].AppendFrom(r.Batch.Column(name), int(r.At))
		}
	}
	data, err := record.AppendRows(binary.AppendUvarint(nil, uint64(keys.Len)), record.All(keys))
	if err != nil {
		return nil, err
	}
	path := "deletes-" + uuid.NewString() + ".rows"
	if err := w.filer.table.Store().Put(w.ctx, path, data); err != nil {
		return nil, explain(w.cfg, err)
	}
	return json.Marshal(files{Deleted: path, Rows: int64(keys.Len)})
}

// Close drops the files that were not prepared.
func (w *keyedWriter) Close() error {
	w.pinned.Release()
	return errors.Join(w.writer.Close(), w.second.Close())
}
