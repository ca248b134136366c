package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/stream"
)

// A batchFunc computes the rows of a node from those of a plan.LookupTable below it. It also returns the position in
// its input of each row.
type batchFunc func(*column.Batch) (*column.Batch, []int32, error)

// compileAbove returns the function of the filters and projections from a plan.LookupTable up to a node, and the table.
func compileAbove(n *plan.Node) (batchFunc, *plan.Node, error) {
	if len(n.Inputs) == 0 {
		return func(b *column.Batch) (*column.Batch, []int32, error) { return b, column.AllRows(b.Len), nil }, n, nil
	}
	below, table, err := compileAbove(n.Inputs[0])
	var terms []*term
	for _, e := range plan.Exprs(n.Op) {
		t, termErr := compile(e, n.Inputs[0].Schema)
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
			kept, err := terms[0].program.Rows(in)
			out.Gather(in, kept)
			origins := make([]int32, len(kept))
			for i, at := range kept {
				origins[i] = from[at]
			}
			return out, origins, err
		}
		out.Len = in.Len
		for i := 0; err == nil && i < len(terms); i++ {
			out.Columns[i], err = terms[i].column(in, n.Schema.Fields[i])
		}
		return out, from, err
	}, table, err
}

// volatileAbove reports whether a batchFunc may give another result for the same row, as with now().
func volatileAbove(n *plan.Node) bool {
	return len(n.Inputs) > 0 &&
		(slices.ContainsFunc(plan.Exprs(n.Op), (*expr.Expr).Volatile) || volatileAbove(n.Inputs[0]))
}

// encodeRight makes the entries of a lookup table's copy: the packed right rows of the join, by their keys.
func encodeRight(declared *column.Schema, above batchFunc, side *joinSide) tablecopy.EncodeFunc {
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
			if !anyNull(Row{Batch: batch, At: int32(i)}, side.strict) {
				key, value = appendKey(key[:0], batch.Columns, side.keys, i), side.layout.Append(value[:0], batch.Columns, i)
				emit(int(origin), key, value)
			}
		}
		return nil
	}
}

// declaredColumns returns the columns of a table's rows that a plan reads.
func declaredColumns(in *column.Batch, want *column.Schema) (*column.Batch, error) {
	out := &column.Batch{Schema: want, Len: in.Len}
	for _, f := range want.Fields {
		v := in.Column(f.Name)
		if v == nil {
			return nil, fmt.Errorf("it has no column %s", f.Name)
		}
		if !v.Type.Equal(f.Type) {
			cast, err := compile(plan.Formatted(expr.CastTo(plan.Col(f.Name), f.Type)), in.Schema)
			if err == nil {
				v, err = cast.column(in, f)
			}
			if err != nil {
				return nil, fmt.Errorf("its column %s is not a %s: %w", f.Name, f.Type, err)
			}
		}
		out.Columns = append(out.Columns, v)
	}
	return out, nil
}

// A tableJoin joins runs of left rows with the rows that a table has for their keys.
type tableJoin struct {
	*matcher
	schema *column.Schema // of a pair
}

// newTableJoin also returns the function that makes right rows of those of the table.
func newTableJoin(n *plan.Node, op plan.Join, table plan.LookupTable) (*tableJoin, tablecopy.EncodeFunc, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return nil, nil, err
	}
	j := &tableJoin{matcher: m, schema: n.Schema}
	above, _, err := compileAbove(n.Inputs[1])
	if op.Kind >= plan.SemiJoin { // it makes pairs only for its residual condition
		j.schema = m.both
	}
	return j, encodeRight(table.Columns, above, m.right), err
}

// tableLookup adds the operator of a lookup join with a Delta table.
func (b *extBuilder) tableLookup(n *plan.Node, op plan.Join, table plan.LookupTable, rows Rows) (Rows, error) {
	j, encode, err := newTableJoin(n, op, table)
	if err != nil {
		return rows, err
	}
	// A subtask takes over an update that is at most a quarter of the TTL old, and keeps it for the rest.
	shared := b.copyOf(table.Table, table.Columns.Fields, table.Keep/4, tablecopy.Options{
		Encode: encode, Volatile: volatileAbove(n.Inputs[1]),
	})
	if table.Keep == 0 {
		shared.fresh = plan.MaxDuration
	}
	load := func(ctx context.Context) (*tablecopy.Copy, error) {
		c, err := shared.update(ctx)
		if err != nil {
			return nil, fmt.Errorf("the lookup table %s: %w", table.Table, err)
		}
		return c, nil
	}
	return stream.ProcessFresh(rows, n.Name, load, table.Keep-table.Keep/4, j.process), nil
}

func (j *tableJoin) process(out stream.Emitter[Row], table *tablecopy.Copy, rows []Row) error {
	size := &expansion{out: out}
	return table.Read(func(v *tablecopy.View) error {
		for from, run := range record.Runs(rows) {
			m, err := j.find(v, run, size)
			if err == nil {
				err = j.emit(out, rows, from, run, m)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// matches are pairs of a position in a run and a right row, in the order of the run.
type matches struct {
	lefts  []int32
	rights []column.Packed
}

func newMatches(n int) matches { return matches{make([]int32, 0, n), make([]column.Packed, 0, n)} }

func (m *matches) add(left int32, right column.Packed) {
	m.lefts, m.rights = append(m.lefts, left), append(m.rights, right)
}

// padded adds a pair with the row nulls for each of n left rows that has none.
func (m *matches) padded(n int, nulls column.Packed) matches {
	all, i := newMatches(n), 0
	for left := range int32(n) {
		if i == len(m.lefts) || m.lefts[i] != left {
			all.add(left, nulls)
		}
		for ; i < len(m.lefts) && m.lefts[i] == left; i++ {
			all.add(left, m.rights[i])
		}
	}
	return all
}

// find returns the pairs whose keys are equal.
func (j *tableJoin) find(v *tablecopy.View, run record.Run, size *expansion) (matches, error) {
	m, fits := newMatches(len(run.At)), true
	var key []byte
	for i, at := range run.At {
		key = appendKey(key[:0], run.Batch.Columns, j.left.keys, int(at))
		first, repeated := len(m.lefts), int64(0)
		err := v.Get(key, func(right string) bool {
			if len(m.lefts) == first+1 {
				repeated = Row{Batch: run.Batch, At: at}.Bytes()
			}
			m.add(int32(i), column.Packed(right))
			fits = size.add(1, repeated+int64(len(right)))
			return fits
		})
		if err != nil || !fits {
			return m, cmp.Or(err, errNoMemory)
		}
	}
	return m, nil
}

// emit emits the results of the run that starts at rows[from], given the pairs whose keys are equal.
func (j *tableJoin) emit(out stream.Emitter[Row], rows []Row, from int, run record.Run, m matches) (err error) {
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
		out.Emit(derived(rows[from+int(left)], made, i))
	}
	return nil
}

// filter returns the pairs for which the residual condition holds.
func (j *tableJoin) filter(run record.Run, m matches) (matches, error) {
	all, err := j.pairs(run, m)
	if err != nil {
		return m, err
	}
	holds, err := j.residual.program.Rows(all)
	kept := matches{m.lefts[:0], m.rights[:0]}
	for _, i := range holds {
		kept.add(m.lefts[i], m.rights[i])
	}
	return kept, err
}

func (j *tableJoin) pairs(run record.Run, m matches) (*column.Batch, error) {
	at := make([]int32, len(m.lefts))
	for i, left := range m.lefts {
		at[i] = run.At[left]
	}
	left, right := record.Run{Batch: run.Batch, At: at}.Pick(nil), column.NewBatch(j.right.schema)
	err := j.right.layout.Unpack(right.Columns, m.rights...)
	return &column.Batch{Schema: j.schema, Len: len(at), Columns: slices.Concat(left.Columns, right.Columns)}, err
}

// serviceLookup adds the operators of a lookup join with an HTTP service, which has one key and no other condition. The
// key of an answer is the one that was asked for.
func (b *extBuilder) serviceLookup(n *plan.Node, op plan.Join, service plan.LookupTable, rows Rows) (Rows, error) {
	above, table, err := compileAbove(n.Inputs[1])
	key := table.Schema.Index(n.Inputs[1].Origin(op.RightKeys[0]))
	ask := b.finder(n.Name, plan.Lookup{Key: service.Parameter, Add: table.Schema.Fields, URL: service.URL, Bearer: service.Bearer, Keep: service.Keep})
	find := func(ctx context.Context, value string) (*Row, error) {
		keys := column.NewVector(table.Schema.Fields[key].Type)
		if x, ok := column.TextOf(value).Cast(keys.Type); !ok || !keys.AppendScalar(x) {
			return nil, nil // no key of that type equals it
		}
		found, err := ask(ctx, value)
		if found == nil {
			return nil, err
		}
		answer := &column.Batch{Schema: table.Schema, Len: 1, Columns: slices.Clone(found.Batch.Columns)}
		answer.Columns[key] = keys
		made, _, err := above(answer)
		if err != nil {
			return nil, badRowError{err}
		}
		if made.Len == 0 {
			return nil, nil
		}
		return &Row{Batch: made}, nil
	}
	return b.lookupWith(n, n.Schema.Index(op.LeftKeys[0]), find, true, askTimeout, rows), err
}

// lookupJoin adds the operators of a lookup join that asks a service, a database or a Delta table for its right rows.
func (b *extBuilder) lookupJoin(n *plan.Node, op plan.Join, table plan.LookupTable, rows Rows) (Rows, error) {
	switch {
	case table.URL != "":
		return b.serviceLookup(n, op, table, rows)
	case table.Database.Name != "":
		return b.databaseLookup(n, op, table, rows)
	}
	return b.tableLookup(n, op, table, rows)
}
