// Package record has rows whose type is known only when a job starts: those of a flow.
//
// A Row is a small handle, a row of an immutable batch of columns. Streams carry such
// handles in batches like any other type's, so that windows and sinks take them; what
// computes over columns looks at all rows of a batch at once (Runs, Pick).
//
// Concurrency: a Row and what it points to never change. Durability: AppendRows and
// ReadRows encode rows with their schema, as docs/internals/format/flow.md says.
package record

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// Rest is the name of a column that holds what a JSON object has beside the other columns:
// its members as text, or the object itself as a variant.
const Rest = "*"

// A Row is row At of a batch, which nobody changes any more.
type Row struct {
	Batch  *column.Batch
	At     int32
	Change dataflow.ChangeKind // of a result that changes; otherwise Insert
	// Excluded marks a change that is not part of the result, such as a tombstone or an update that a filter rejected. It
	// travels on only so that keyed sinks delete the row of its key.
	Excluded bool
	From     *Origin   // nil: nobody asked for it, or it is made of several
	Envelope *Envelope // nil unless the record had one and a sink can use it
}

// Value returns the value of column i, also where that is a variant.
func (r Row) Value(i int) column.Scalar {
	v := r.Batch.Columns[i]
	if !v.Type.IsVariant() || v.Null(int(r.At)) {
		return column.ScalarAt(v, int(r.At))
	}
	x, _, err := v.VariantAt(int(r.At))
	if err != nil {
		return column.Scalar{Kind: column.OtherScalar}
	}
	s, err := x.Scalar()
	if err != nil {
		return column.Scalar{Kind: column.OtherScalar}
	}
	return s
}

// String returns the row as a JSON object, for people.
func (r Row) String() string {
	if r.Batch == nil {
		return "{}"
	}
	var b strings.Builder
	for i, f := range r.Batch.Schema.Fields {
		switch v := r.Batch.Columns[i]; {
		case v == nil:
		case f.Name != Rest || v.Type.Kind != column.KindString:
			fmt.Fprintf(&b, ", %s: %s", quoted(f.Name), r.text(v))
		case len(v.Bytes(int(r.At))) > 0:
			fmt.Fprintf(&b, ", %s", v.Bytes(int(r.At)))
		}
	}
	return "{" + strings.TrimPrefix(b.String(), ", ") + "}"
}

func (r Row) text(v *column.Vector) string {
	if v.Null(int(r.At)) {
		return "null"
	}
	if v.Type.IsVariant() {
		x, _, err := v.VariantAt(int(r.At))
		if err != nil {
			return quoted(err.Error())
		}
		return x.String()
	}
	switch s := column.ScalarAt(v, int(r.At)); s.Kind {
	case column.IntScalar, column.DecimalScalar, column.BoolScalar:
		return s.Text()
	default:
		return quoted(s.Text())
	}
}

func quoted(s string) string {
	text, err := json.Marshal(s)
	if err != nil || !utf8.ValidString(s) { // keeps the bytes, as in \xe9
		return strconv.Quote(s)
	}
	return string(text)
}

// All returns the rows of a batch.
func All(b *column.Batch) []Row {
	rows := make([]Row, b.Len)
	for i := range rows {
		rows[i] = Row{Batch: b, At: int32(i)}
	}
	return rows
}

// Runs yields the rows batch by batch: the number of the first row of each run, the batch
// that holds the run, and the places in it, which are valid until the next and must not be changed.
func Runs(rows []Row) iter.Seq2[int, Run] {
	return func(yield func(int, Run) bool) {
		var buf []int32
		for from := 0; from < len(rows); {
			run := firstRun(rows[from:], &buf)
			if !yield(from, run) {
				return
			}
			from += len(run.At)
		}
	}
}

// ascending has the places of all runs without gaps in batches of a usual size.
var ascending = column.AllRows(8192)

// firstRun returns the run that rows begin with. Its places are in ascending or in buf.
func firstRun(rows []Row, buf *[]int32) Run {
	b, first := rows[0].Batch, rows[0].At
	n, gaps := 0, int32(0)
	for ; n < len(rows) && rows[n].Batch == b; n++ {
		gaps |= rows[n].At - first - int32(n)
	}
	if end := int(first) + n; gaps == 0 && end <= len(ascending) {
		return Run{b, ascending[first:end:end]}
	}
	at := slices.Grow((*buf)[:0], n)[:n]
	for i := range at {
		at[i] = rows[i].At
	}
	*buf = at
	return Run{b, at}
}

// A Run is some rows of one batch.
type Run struct {
	Batch *column.Batch
	At    []int32
}

// dense reports whether the rows follow each other without gaps.
func (r Run) dense() bool {
	first := r.At[0]
	if int(first) < len(ascending) && &r.At[0] == &ascending[first] {
		return true
	}
	for i, at := range r.At {
		if at != first+int32(i) {
			return false
		}
	}
	return true
}

// Pick returns a batch of just these rows with the columns that need names, nil for all;
// others are nil. It copies only what it must.
func (r Run) Pick(need []bool) *column.Batch {
	n, dense := len(r.At), r.dense()
	if dense && n == r.Batch.Len {
		return r.Batch
	}
	out := &column.Batch{Schema: r.Batch.Schema, Len: n, Columns: make([]*column.Vector, len(r.Batch.Columns))}
	for i, c := range r.Batch.Columns {
		switch {
		case need != nil && !need[i]:
		case dense:
			out.Columns[i] = c.Slice(int(r.At[0]), int(r.At[0])+n)
		default:
			v := column.NewVector(c.Type)
			v.Gather(c, r.At)
			out.Columns[i] = v
		}
	}
	return out
}

// Gather returns one batch with all rows, which have the same columns.
func Gather(rows []Row) *column.Batch {
	var out *column.Batch
	for from, run := range Runs(rows) {
		if from == 0 && len(run.At) == len(rows) {
			return run.Pick(nil)
		}
		if out == nil {
			out = column.NewBatch(run.Batch.Schema)
			makeRoom(out, rows)
		}
		out.Gather(run.Batch, run.At)
	}
	return out
}

// makeRoom lets the texts of rows come into a batch without moving those before them.
func makeRoom(to *column.Batch, rows []Row) {
	for i, v := range to.Columns {
		if v.Offsets == nil || v.Children != nil {
			continue
		}
		size := 0
		for _, r := range rows {
			c := r.Batch.Columns[i]
			size += int(c.Offsets[r.At+1] - c.Offsets[r.At])
		}
		v.Data, v.Offsets = slices.Grow(v.Data, size), slices.Grow(v.Offsets, len(rows)+1)
	}
}
