package driver

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// A changeWriter takes changes of rows: those that come go to one set of files, those that go to
// another. The commit of an epoch sums them up, so it does not matter in which order and through
// which subtasks they come.
type changeWriter struct{ come, gone *writer }

// Start has nothing to wait for.
func (w *changeWriter) Start(context.Context) error { return nil }

// NeedsCheckpoint implements spi.Idler.
func (w *changeWriter) NeedsCheckpoint() bool {
	return w.come.NeedsCheckpoint() || w.gone.NeedsCheckpoint()
}

// Write implements spi.Writer.
func (w *changeWriter) Write(b spi.Batch, from int) (consumed int, err error) {
	if err := errors.Join(w.come.filer.failed(), w.gone.filer.failed()); err != nil {
		return 0, err
	}
	for from < b.Len() && !w.come.filer.full() && !w.gone.filer.full() {
		n := min(runRows, b.Len()-from)
		if err := errors.Join(w.come.run(b, from, n), w.gone.run(b, from, n)); err != nil {
			return consumed, err
		}
		from, consumed = from+n, consumed+n
	}
	return consumed, nil
}

// Prepare implements spi.Writer.
func (w *changeWriter) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	prepareBoth(w.come, w.gone, epoch, last, done)
}

// prepareBoth prepares the two writers of a subtask. The second one keeps no rows in its state.
func prepareBoth(first, second *writer, epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	var halves [2]spi.Prepared
	var errs [2]error
	var finished atomic.Int32
	for i, w := range []*writer{first, second} {
		w.Prepare(epoch, last, func(p spi.Prepared, err error) {
			halves[i], errs[i] = p, err
			if finished.Add(1) < 2 {
				return
			}
			both := spi.Prepared{Handles: slices.Concat(halves[0].Handles, halves[1].Handles), Writer: halves[0].Writer}
			if both.Writer == nil { // it only names the table
				both.Writer = halves[1].Writer
			}
			done(both, errors.Join(errs[:]...))
		})
	}
}

// Finished needs nothing: the files are merged.
func (w *changeWriter) Finished(dataflow.Epoch) {}

// Close drops the files that were not prepared.
func (w *changeWriter) Close() error { return errors.Join(w.come.Close(), w.gone.Close()) }

// mine returns the numbers of those of n rows, from row from on, that the writer is for.
func (w *writer) mine(h *spi.Head, from, n int) []int32 {
	w.own = w.own[:0]
	for i := range n {
		if k := h.Change(from + i); (k == dataflow.Delete || k == dataflow.UpdateBefore) == w.gone {
			w.own = append(w.own, int32(i))
		}
	}
	return w.own
}

// goneColumn tells in the source of a merge which rows are to go. No column of a job is named so.
const goneColumn = "weir: gone"

// remaining sums up changes: it returns for each key the row that it has now, or one that it had if
// it has none.
func (c *committer) remaining(ctx context.Context, snap *deltalake.Snapshot, prepared []files) (*deltalake.Batch, error) {
	var all *deltalake.Batch
	var signs []int
	for _, f := range prepared {
		err := snap.ReadFiles(ctx, f.Adds, deltalake.ScanOptions{}, func(b *deltalake.Batch) error {
			if all == nil {
				all = deltalake.NewBatch(b.Schema)
			}
			all.Gather(b, column.AllRows(b.Len))
			for range b.Len {
				signs = append(signs, 1-2*btoi(f.Gone))
			}
			return c.merging.Resize(mergeBytes(all))
		})
		if err != nil {
			return nil, err
		}
	}
	if all == nil {
		return nil, nil
	}
	var columns, keys []*deltalake.Vector
	for i := range c.cols {
		columns = append(columns, all.Column(c.cols[i].Name))
	}
	for _, k := range c.cfg.key {
		keys = append(keys, all.Column(k))
	}
	times := map[string]int{} // that a row is there, by what it says
	var text []byte
	for i, sign := range signs {
		text = appendRow(text[:0], columns, i)
		times[string(text)] += sign
	}
	type result struct {
		at   int32
		gone bool
	}
	results := map[string]result{}
	for i := range int32(len(signs)) {
		text = appendRow(text[:0], columns, int(i))
		n := times[string(text)]
		times[string(text)] = 0 // this row stands for all that say the same
		key := string(appendRow(nil, keys, int(i)))
		switch r, ok := results[key]; {
		case n == 0 || n < 0 && ok:
		case n < 0:
			results[key] = result{i, true}
		case n > 1 || ok && !r.gone:
			return nil, fmt.Errorf("several rows of the result have the same key: give Key more columns, which tell them from each other: %w", spi.ErrStop)
		default:
			results[key] = result{i, false}
		}
	}
	rows := slices.SortedFunc(maps.Values(results), func(a, b result) int { return cmp.Compare(a.at, b.at) })
	out, gone := deltalake.NewBatch(all.Schema), deltalake.NewVector(deltalake.Of(deltalake.KindBoolean))
	keep := make([]int32, len(rows))
	for i, r := range rows {
		keep[i] = r.at
		gone.AppendBool(r.gone)
	}
	out.Gather(all, keep)
	schema := *all.Schema
	schema.Fields = append(slices.Clip(schema.Fields), deltalake.Col(goneColumn, gone.Type))
	return &deltalake.Batch{Schema: &schema, Len: out.Len, Columns: append(out.Columns, gone)}, nil
}

// changeClauses are what becomes of the rows that remaining returns.
func changeClauses(rows *deltalake.Batch) (clauses []deltalake.MergeClause, err error) {
	parse := func(format string, name string) *deltalake.Expr {
		e, wrong := deltalake.ParseExpr(fmt.Sprintf(format, quoted(name)))
		err = errors.Join(err, wrong)
		return e
	}
	row := map[string]*deltalake.Expr{}
	if rows != nil {
		for _, f := range rows.Schema.Fields[:len(rows.Schema.Fields)-1] {
			row[f.Name] = parse("source.%s", f.Name)
		}
	}
	return []deltalake.MergeClause{
		{Action: deltalake.MatchedDelete, If: parse("source.%s", goneColumn)}, {Action: deltalake.MatchedUpdate, Set: row},
		{Action: deltalake.NotMatchedInsert, If: parse("NOT source.%s", goneColumn), Set: row},
	}, err
}

// appendRow appends all that row i says, so that equal rows have equal texts and others have not.
func appendRow(b []byte, columns []*deltalake.Vector, i int) []byte {
	for _, v := range columns {
		b = appendValue(b, v, i)
	}
	return b
}

func appendValue(b []byte, v *deltalake.Vector, i int) []byte {
	if v.Null(i) {
		return append(b, 0)
	}
	b = append(b, 1)
	switch v.Type.Kind {
	case deltalake.KindList, deltalake.KindMap:
		b = binary.AppendUvarint(b, uint64(v.Offsets[i+1]-v.Offsets[i]))
		for j := v.Offsets[i]; j < v.Offsets[i+1]; j++ {
			b = appendRow(b, v.Children, int(j))
		}
		return b
	case deltalake.KindStruct:
		return appendRow(b, v.Children, i)
	case deltalake.KindFloat:
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(v.Floats[i]))
	case deltalake.KindDouble:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Doubles[i]))
	case deltalake.KindDecimal:
		d := v.Decimals[i]
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(d.Hi)), d.Lo)
	}
	b, _ = v.AppendKey(b, i)
	return b
}
