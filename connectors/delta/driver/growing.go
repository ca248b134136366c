package driver

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/deletes"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// A growingWriter stores the undeclared fields of rows, and adds or widens columns for them while the job runs.
//
// The table is the only record of which columns exist. A column or its wider type is committed
// before any file has it, and only on top of the schema for which it was chosen. Subtasks and restarts therefore agree
// on its type and on the limit, and checkpoints need nothing new. Rows wait while that commit is made.
type growingWriter struct {
	reshapable
	first *writer // of reshapable
	env   spi.Env

	input    *deltalake.Schema // of the job's rows
	fillers  []filler
	guards   []guard
	typed    []rowtype.Column
	expander *expander
	run      expandedRun
	warned   bool // of rescued values

	looked  int64          // processing time of the last look at the table
	pending chan evolution // not nil during a look
	looks   sync.WaitGroup
}

type evolution struct {
	snap *deltalake.Snapshot
	err  error
}

// An expandedRun is the batch that the inner writer gets. The time of a row is its index in the job's batch.
type expandedRun struct {
	spi.Batch // the job's
	rows      []record.Row
	head      spi.Head
}

func (r *expandedRun) Len() int             { return len(r.rows) }
func (r *expandedRun) Head() *spi.Head      { return &r.head }
func (r *expandedRun) Elem() reflect.Type   { return reflect.TypeFor[record.Row]() }
func (r *expandedRun) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(r.rows)) }

func newGrowingWriter(env spi.Env, inner reshapable, first *writer) (spi.Writer, error) {
	cols, err := columnsOf(env.Elem, first.cfg)
	if err != nil {
		return nil, errors.Join(err, inner.Close())
	}
	w := &growingWriter{reshapable: inner, first: first, env: env, input: rowtype.TableSchema(cols), typed: first.filer.cols, looked: env.Now()}
	w.guards = guardsOf(cols, w.input.Fields)
	for i, f := range w.input.Fields {
		w.fillers = append(w.fillers, compile(&cols[i], f.Type))
	}
	if env.DeadLetter != nil { // dead letters have the job's rows, which a replay can expand again
		first.env.DeadLetter = func(r spi.Rejected, index int64) {
			b, i := w.run.Batch, int(index)
			r.Value = fmt.Appendf(nil, "%+v", reflect.NewAt(b.Elem(), unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())).Elem())
			if rows := deletes.Rows(b); deletes.At(rows, i) {
				r.Value = deletes.Text(rows[i])
			}
			env.DeadLetter(r, b.Head().Times[i])
		}
	}
	if err := w.adopt(first.filer.snap); err != nil {
		return nil, errors.Join(explain(first.cfg, err), inner.Close())
	}
	return w, nil
}

// adopt makes the rows that follow have the columns of a version of the table.
func (w *growingWriter) adopt(snap *deltalake.Snapshot) error {
	before := w.expander
	w.expander = newExpander(w.first.cfg.expansion, w.typed, snap)
	if before != nil && termsOf(before.snap.FileSpec()) == termsOf(snap.FileSpec()) && before.schema.Struct().Equal(w.expander.schema.Struct()) {
		return nil
	}
	return w.reshape(w.expander.schema, snap.FileSpec())
}

// Write implements spi.Writer.
func (w *growingWriter) Write(b spi.Batch, from int) (consumed int, err error) {
	if err := w.first.filer.failed(); err != nil {
		return 0, err
	}
	select {
	case e := <-w.pending:
		w.pending, w.looked = nil, w.env.Now()
		if e.err == nil {
			e.err = w.adopt(e.snap)
		}
		if e.err != nil {
			return 0, explain(w.first.cfg, e.err)
		}
	default:
		if w.pending == nil && w.env.Now()-w.looked >= lookEvery.Microseconds() {
			w.evolve(nil)
		}
	}
	for n := 1; n > 0 && err == nil && from+consumed < b.Len() && w.pending == nil && !w.first.filer.full(); consumed += n {
		n, err = w.writeRun(b, from+consumed)
	}
	return consumed, err
}

// writeRun takes some rows, or starts to add the columns that they need.
func (w *growingWriter) writeRun(b spi.Batch, from int) (int, error) {
	cfg := w.first.cfg
	rows := rowsAt{size: b.Elem().Size(), at: column.AllRows(min(runRows, b.Len()-from))}
	rows.base = unsafe.Add(b.Base(), uintptr(from)*rows.size)
	for i := range rows.at {
		why := unfit(w.guards, rows.row(i))
		if why != nil && i > 0 {
			rows.at = rows.at[:i]
			break
		}
		if why != nil {
			return w.refuse(b, from, why)
		}
	}
	out, err := w.expand(b, from, &rows)
	if err != nil {
		return 0, explain(cfg, err)
	}
	if wanted := w.expander.reader.Wanted(); wanted != nil {
		w.evolve(wanted)
		return 0, nil
	}
	if out.Len == 0 {
		return w.refuse(b, from, w.expander.reader.Err())
	}
	n, err := w.reshapable.Write(&w.run, 0)
	w.countRescued(out.Columns[len(w.typed)-1], n)
	return n, err
}

// refuse applies the error policy to a row. One that only needs a wider column is not a bad record: the attempt fails,
// and the job reads the row again until the table allows that.
func (w *growingWriter) refuse(b spi.Batch, i int, why error) (int, error) {
	path := w.first.cfg.path
	if errors.As(why, new(*infer.NarrowError)) {
		return 0, fmt.Errorf("%s: table %q: %w: use ALTER TABLE with SET TBLPROPERTIES ('%s' = 'true'): %w",
			who, path, why, wideningProperty, spec.ErrNeedsChange)
	}
	if err := w.env.Refuse(b, i, spi.Refusal{Sink: path.String(), Err: why}); err != nil {
		return 0, fmt.Errorf("%s: table %q cannot hold a row: %w", who, path, err)
	}
	return 1, nil
}

// expand fills w.run, and returns the batch of its rows.
func (w *growingWriter) expand(b spi.Batch, from int, rows *rowsAt) (*deltalake.Batch, error) {
	in := deltalake.NewBatch(w.input)
	in.Len = len(rows.at)
	for i, fill := range w.fillers {
		if err := fill(in.Columns[i], rows); err != nil {
			return nil, err
		}
	}
	r := &w.run
	r.Batch, r.rows, r.head.Times = b, slices.Grow(r.rows[:0], in.Len)[:in.Len], r.head.Times[:0]
	if own := deletes.Rows(b); own != nil {
		copy(r.rows, own[from:])
	}
	out, err := w.expander.expand(in, r.rows)
	if err != nil {
		return nil, err
	}
	r.rows = r.rows[:out.Len]
	for i := range r.rows {
		r.rows[i].Batch, r.rows[i].At, r.head.Times = out, int32(i), append(r.head.Times, int64(from+i))
	}
	return out, nil
}

func (w *growingWriter) countRescued(rescued *deltalake.Vector, rows int) {
	n := int64(0)
	for i := range rows {
		n += int64(btoi(!rescued.Null(i)))
	}
	if n == 0 {
		return
	}
	w.env.Count("rescued_records_total", n)
	if !w.warned {
		w.warned = true
		w.env.Log.Warn("delta sink: values without a fitting column are kept in the column _rescued", "table", w.first.cfg.path.String())
	}
}

// evolve starts to read the table's newest version, and to add the wanted columns if there are any.
func (w *growingWriter) evolve(wanted []deltalake.Field) {
	done, base := make(chan evolution, 1), w.expander.snap
	w.pending = done
	w.looks.Go(func() {
		snap, err := addColumns(w.first.ctx, w.first.filer.table, base, wanted)
		if err != nil && wanted == nil { // the commit of the rows reports what lasts
			snap, err = base, nil
		}
		done <- evolution{snap, err}
		w.env.Wake()
	})
}

// Close implements spi.Writer.
func (w *growingWriter) Close() error {
	defer w.looks.Wait()
	return w.reshapable.Close()
}

// addColumns returns the newest version of a table. It adds or widens columns only if it still has the schema of base.
func addColumns(ctx context.Context, t *deltalake.Table, base *deltalake.Snapshot, wanted []deltalake.Field) (*deltalake.Snapshot, error) {
	snap, err := t.Refresh(ctx)
	if err != nil || wanted == nil || !snap.Schema().Struct().Equal(base.Schema().Struct()) {
		return snap, err
	}
	schema, features := column.NewSchema(wanted...), map[string]*string{}
	missingFeatures(schema.Struct(), snap.Protocol().Features(), features)
	if len(features) > 0 { // the caller asks again
		return t.SetProperties(ctx, features)
	}
	merged, err := deltalake.MergeSchema(snap.Metadata(), schema)
	if err != nil {
		return nil, err
	}
	if merged == snap.Metadata() {
		return nil, errors.New("a new field has a name that the table cannot tell from that of a column: remove it with a drop step")
	}
	operation, known := "CHANGE COLUMN", 0
	for _, f := range snap.Schema().Fields {
		if schema.Index(f.Name) >= 0 {
			known += 1 + infer.Count(f.Type)
		}
	}
	if infer.Count(schema.Struct()) > known {
		operation = "ADD COLUMNS"
	}
	r, err := t.Commit(ctx, deltalake.Commit{Operation: operation, Metadata: merged, Base: snap})
	if errors.As(err, new(*deltalake.ConflictError)) {
		return t.Refresh(ctx)
	}
	if err != nil {
		return nil, err
	}
	return r.Snapshot, nil
}

// missingFeatures adds the properties that enable the table features which a type needs.
func missingFeatures(t *deltalake.Type, have []string, properties map[string]*string) {
	need := func(feature string) {
		if !slices.Contains(have, feature) && !slices.Contains(have, feature+"-preview") {
			properties["delta.feature."+feature] = new("supported")
		}
	}
	switch {
	case t.IsVariant():
		need("variantType")
	case t.Kind == deltalake.KindTimestampNTZ:
		need("timestampNtz")
	case t.Elem != nil:
		missingFeatures(t.Elem, have, properties)
	default:
		for _, f := range t.Fields {
			missingFeatures(f.Type, have, properties)
		}
	}
}

// A putFunc commits the files of an epoch.
type putFunc func(context.Context, deltalake.Commit, []files) (*deltalake.CommitResult, error)

// despiteGrowth repeats put while it fails because writers add columns meanwhile, which max_columns bounds.
func (c *committer) despiteGrowth(put putFunc) putFunc {
	return func(ctx context.Context, tx deltalake.Commit, prepared []files) (*deltalake.CommitResult, error) {
		for {
			before := c.table.Latest()
			r, err := put(ctx, tx, prepared)
			if !errors.As(err, new(*deltalake.ConflictError)) {
				return r, err
			}
			after, failed := c.table.Refresh(ctx)
			if failed != nil {
				return nil, failed
			}
			if before.Schema().Struct().Equal(after.Schema().Struct()) && slices.Equal(before.Protocol().Features(), after.Protocol().Features()) {
				return nil, err
			}
		}
	}
}
