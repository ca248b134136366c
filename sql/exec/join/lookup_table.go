package join

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/stream"
)

// This file joins batches of left rows with a lookup table that is not in keyed state. Package external uses it for
// lookup joins (Flink's LookupJoinRunner).
//
//	SELECT * FROM orders o LEFT JOIN customers FOR SYSTEM_TIME AS OF o.proc_time c ON o.customer = c.id
//
// The pairs with equal keys come from a local copy of the table (Table.Process), or from the caller (Table.Emit). This
// file then applies the residual condition and the join kind. It keeps no state, and emits results in the order of the
// left rows. Filters and projections on the table are applied to its rows beforehand (CompileRight).

// A BatchFunc applies filters and projections to rows of a plan.LookupTable. It also returns, for each output row, its
// position in the input.
type BatchFunc func(*column.Batch) (*column.Batch, []int32, error)

// CompileRight compiles the filters and projections between a plan.LookupTable and n. It also returns the table's node.
func CompileRight(n *plan.Node) (BatchFunc, *plan.Node, error) {
	if len(n.Inputs) == 0 {
		return func(b *column.Batch) (*column.Batch, []int32, error) { return b, column.AllRows(b.Len), nil }, n, nil
	}
	below, table, err := CompileRight(n.Inputs[0])
	var terms []*operator.Term
	for _, e := range plan.Exprs(n.Op) {
		t, termErr := operator.Compile(e, n.Inputs[0].Schema)
		terms, err = append(terms, t), errors.Join(err, termErr)
	}
	_, filters := n.Op.(plan.Filter)
	return func(in *column.Batch) (*column.Batch, []int32, error) {
		in, from, err := below(in)
		if err != nil {
			return nil, nil, err
		}
		out := column.NewBatch(n.Schema)
		if filters {
			kept, err := terms[0].Program.Rows(in)
			out.Gather(in, kept)
			origins := make([]int32, len(kept))
			for i, at := range kept {
				origins[i] = from[at]
			}
			return out, origins, err
		}
		out.Len = in.Len
		for i := 0; err == nil && i < len(terms); i++ {
			out.Columns[i], err = terms[i].Eval(in, n.Schema.Fields[i])
		}
		return out, from, err
	}, table, err
}

// IsRightVolatile reports whether a BatchFunc may give another result for the same row, as with now().
func IsRightVolatile(n *plan.Node) bool {
	return len(n.Inputs) > 0 &&
		(slices.ContainsFunc(plan.Exprs(n.Op), (*expr.Expr).Volatile) || IsRightVolatile(n.Inputs[0]))
}

// encodeRight returns the function that turns rows of the table into entries of its local copy: packed right rows under
// their join keys. It leaves out rows with a null key, which match nothing.
func encodeRight(declared *column.Schema, above BatchFunc, side *joinSide) tablecopy.EncodeFunc {
	return func(batch *column.Batch, emit func(row int, key, value []byte)) error {
		batch, err := declaredColumns(batch, declared)
		if err != nil {
			return err
		}
		batch, origins, err := above(batch)
		if err != nil {
			return err
		}
		var key, value []byte
		for i, origin := range origins {
			if !rowkey.AnyNull(Row{Batch: batch, At: int32(i)}, side.nonNullKeys) {
				key = rowkey.Append(key[:0], batch.Columns, side.keys, i)
				value = side.layout.Append(value[:0], batch.Columns, i)
				emit(int(origin), key, value)
			}
		}
		return nil
	}
}

// declaredColumns selects the columns that the plan declares for the table, and casts them to the declared types.
func declaredColumns(in *column.Batch, want *column.Schema) (*column.Batch, error) {
	out := &column.Batch{Schema: want, Len: in.Len}
	for _, f := range want.Fields {
		v := in.Column(f.Name)
		if v == nil {
			return nil, fmt.Errorf("it has no column %s", f.Name)
		}
		if !v.Type.Equal(f.Type) {
			cast, err := operator.Compile(plan.Formatted(expr.CastTo(plan.Col(f.Name), f.Type)), in.Schema)
			if err == nil {
				v, err = cast.Eval(in, f)
			}
			if err != nil {
				return nil, fmt.Errorf("its column %s is not a %s: %w", f.Name, f.Type, err)
			}
		}
		out.Columns = append(out.Columns, v)
	}
	return out, nil
}

// A Table joins runs of left rows with the rows that a table has for their keys.
type Table struct {
	*matcher
	schema *column.Schema // of a pair
}

// NewTable compiles a lookup join. It also returns the function that encodes the table's rows for a local copy.
func NewTable(n *plan.Node, op plan.Join, table plan.LookupTable) (*Table, tablecopy.EncodeFunc, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return nil, nil, err
	}
	j := &Table{matcher: m, schema: n.Schema}
	above, _, err := CompileRight(n.Inputs[1])
	if op.Kind >= plan.SemiJoin { // it makes pairs only for its residual condition
		j.schema = m.pairSchema
	}
	return j, encodeRight(table.Columns, above, m.right), err
}

// KeyOf returns the binary key of a left row, and false if the row matches nothing because of a null.
func (j *Table) KeyOf(r Row) (key []byte, ok bool) {
	if rowkey.AnyNull(r, j.left.nonNullKeys) {
		return nil, false
	}
	return rowkey.Append(nil, r.Batch.Columns, j.left.keys, int(r.At)), true
}

// Process joins rows with the copy of a table, and emits the results.
func (j *Table) Process(out stream.Emitter[Row], table *tablecopy.Copy, rows []Row) error {
	size := &operator.Expansion{Reserver: out}
	return table.Read(func(v *tablecopy.View) error { return j.Join(out, v, rows, 0, size) })
}

// Join joins the rows from first on with one version of the table, and emits the results.
func (j *Table) Join(
	out stream.Emitter[Row], v *tablecopy.View, rows []Row, first int, size *operator.Expansion,
) error {
	for from, run := range record.Runs(rows[first:]) {
		m, err := j.find(v, run, size)
		if err == nil {
			err = j.Emit(out, rows, first+from, run, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Matches are pairs of a position in a run and a right row, in the order of the run.
type Matches struct {
	lefts  []int32
	rights []column.Packed
}

// NewMatches returns no pairs, with room for n.
func NewMatches(n int) Matches { return Matches{make([]int32, 0, n), make([]column.Packed, 0, n)} }

// Add adds a pair.
func (m *Matches) Add(left int32, right column.Packed) {
	m.lefts, m.rights = append(m.lefts, left), append(m.rights, right)
}

// padded returns the pairs, plus a pair with nulls for each of the n left rows that has no match.
func (m *Matches) padded(n int, nulls column.Packed) Matches {
	all, i := NewMatches(n), 0
	for left := range int32(n) {
		if i == len(m.lefts) || m.lefts[i] != left {
			all.Add(left, nulls)
		}
		for ; i < len(m.lefts) && m.lefts[i] == left; i++ {
			all.Add(left, m.rights[i])
		}
	}
	return all
}

// find returns the pairs whose keys are equal.
func (j *Table) find(v *tablecopy.View, run record.Run, size *operator.Expansion) (Matches, error) {
	m, fits := NewMatches(len(run.At)), true
	var key []byte
	for i, at := range run.At {
		key = rowkey.Append(key[:0], run.Batch.Columns, j.left.keys, int(at))
		first, repeated := len(m.lefts), int64(0)
		err := v.Get(key, func(right string) bool {
			// From its second match on, the left row is duplicated, and so counts against the memory budget too.
			if len(m.lefts) == first+1 {
				repeated = Row{Batch: run.Batch, At: at}.Bytes()
			}
			m.Add(int32(i), column.Packed(right))
			fits = size.Add(1, repeated+int64(len(right)))
			return fits
		})
		if err != nil || !fits {
			return m, cmp.Or(err, operator.ErrNoMemory)
		}
	}
	return m, nil
}

// Emit emits the results of the run that starts at rows[from], given the pairs whose keys are equal.
func (j *Table) Emit(out stream.Emitter[Row], rows []Row, from int, run record.Run, m Matches) (err error) {
	if j.residual != nil && len(m.lefts) > 0 {
		m, err = j.filter(run, m)
	}
	if err == nil && j.kind >= plan.SemiJoin {
		for i := range run.At {
			_, found := slices.BinarySearch(m.lefts, int32(i))
			if found == (j.kind == plan.SemiJoin) {
				out.For(from + i)
				out.Emit(rows[from+i])
			}
		}
		return nil
	}
	if err == nil && j.kind == plan.LeftJoin {
		m = m.padded(len(run.At), j.right.nulls)
	}
	if err != nil || len(m.lefts) == 0 {
		return err
	}
	made, err := j.pairs(run, m)
	if err != nil {
		return err
	}
	for i, left := range m.lefts {
		out.For(from + int(left))
		out.Emit(operator.Derive(rows[from+int(left)], made, i))
	}
	return nil
}

// filter returns the pairs for which the residual condition holds.
func (j *Table) filter(run record.Run, m Matches) (Matches, error) {
	all, err := j.pairs(run, m)
	if err != nil {
		return m, err
	}
	holds, err := j.residual.Program.Rows(all)
	kept := Matches{m.lefts[:0], m.rights[:0]}
	for _, i := range holds {
		kept.Add(m.lefts[i], m.rights[i])
	}
	return kept, err
}

func (j *Table) pairs(run record.Run, m Matches) (*column.Batch, error) {
	at := make([]int32, len(m.lefts))
	for i, left := range m.lefts {
		at[i] = run.At[left]
	}
	left, right := record.Run{Batch: run.Batch, At: at}.Pick(nil), column.NewBatch(j.right.schema)
	err := j.right.layout.Unpack(right.Columns, m.rights...)
	return &column.Batch{Schema: j.schema, Len: len(at), Columns: slices.Concat(left.Columns, right.Columns)}, err
}
