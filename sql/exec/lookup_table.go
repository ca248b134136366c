package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A batchFunc computes the rows of a node from those of a plan.LookupTable below it.
type batchFunc func(*column.Batch) (*column.Batch, error)

// compileAbove returns the function of the filters and projections from a plan.LookupTable up to a node, and the table.
func compileAbove(n *plan.Node) (batchFunc, *plan.Node, error) {
	if len(n.Inputs) == 0 {
		return func(b *column.Batch) (*column.Batch, error) { return b, nil }, n, nil
	}
	below, table, err := compileAbove(n.Inputs[0])
	var terms []*term
	for _, e := range plan.Exprs(n.Op) {
		t, termErr := compile(e, n.Inputs[0].Schema)
		terms, err = append(terms, t), errors.Join(err, termErr)
	}
	_, filters := n.Op.(plan.Filter)
	return func(in *column.Batch) (*column.Batch, error) {
		in, err := below(in)
		if err != nil {
			return nil, err
		}
		out := column.NewBatch(n.Schema)
		if filters {
			kept, err := terms[0].program.Rows(in)
			out.Gather(in, kept)
			return out, err
		}
		out.Len = in.Len
		for i := 0; err == nil && i < len(terms); i++ {
			out.Columns[i], err = terms[i].column(in, n.Schema.Fields[i])
		}
		return out, err
	}, table, err
}

// A loadedTable is the right input of a lookup join in memory. It does not change once it is loaded.
type loadedTable struct {
	rows  *column.Batch // with a last row of nulls
	first map[string]int32
	next  []int32 // by row: the next with its key, or -1
}

// A tableLoader loads a Delta table once for all subtasks of a process.
type tableLoader struct {
	plan.LookupTable
	lake  lakeTables
	side  *joinSide
	above batchFunc
	clock clock.Clock

	mu       sync.Mutex // guards the rest, and is held during a load
	table    *loadedTable
	version  deltalake.Fingerprint
	loadedAt time.Duration
}

// shared is the part of the TTL for which the other subtasks get a table without a look at its log.
func (l *tableLoader) shared() time.Duration { return l.Keep / 4 }

func (l *tableLoader) load(ctx context.Context) (*loadedTable, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.table != nil && l.clock.Monotonic()-l.loadedAt < l.shared() {
		return l.table, nil
	}
	latest, err := l.lake.latestVersion(ctx, l.Table)
	if err != nil {
		return nil, fmt.Errorf("the lookup table %s: %w", l.Table, err)
	}
	if l.table != nil && latest.Fingerprint() == l.version {
		l.loadedAt = l.clock.Monotonic()
		return l.table, nil
	}
	t := &loadedTable{rows: column.NewBatch(l.side.schema), first: map[string]int32{}}
	for batch, err := range latest.Scan(ctx, deltalake.ScanOptions{}) {
		if err == nil {
			batch, err = declaredColumns(batch, l.Columns)
		}
		if err == nil {
			batch, err = l.above(batch)
		}
		if err != nil {
			return nil, fmt.Errorf("the lookup table %s: %w", l.Table, err)
		}
		t.rows.Gather(batch, column.AllRows(batch.Len))
	}
	t.next = make([]int32, t.rows.Len)
	for _, r := range slices.Backward(record.All(t.rows)) {
		if anyNull(r, l.side.strict) {
			continue
		}
		key := string(appendKey(nil, t.rows.Columns, l.side.keys, int(r.At)))
		t.next[r.At], t.first[key] = t.find([]byte(key)), r.At
	}
	t.rows.Gather(nullRow(l.side.schema), []int32{0})
	l.table, l.version, l.loadedAt = t, latest.Fingerprint(), l.clock.Monotonic()
	return t, nil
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

// find returns the first row of a key, or -1.
func (t *loadedTable) find(key []byte) int32 {
	if row, ok := t.first[string(key)]; ok {
		return row
	}
	return -1
}

// A tableJoin joins runs of left rows with a loaded table.
type tableJoin struct {
	*matcher
	schema   *column.Schema
	residual *term // nil if there is none
}

// tableLookup adds the operator of a lookup join with a Delta table.
func (b *builder) tableLookup(n *plan.Node, op plan.Join, table plan.LookupTable, rows Rows) (Rows, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return rows, err
	}
	j := &tableJoin{matcher: m, schema: n.Schema}
	above, _, err := compileAbove(n.Inputs[1])
	if op.Residual != nil && err == nil {
		j.residual, err = compile(op.Residual, n.Schema)
	}
	loader := &tableLoader{LookupTable: table, lake: b.lakeTables(), side: m.right, above: above, clock: clock.Wall()}
	return stream.ProcessFresh(rows, n.Name, loader.load, table.Keep-loader.shared(), func(out stream.Emitter[Row], t *loadedTable, rows []Row) error {
		for from, run := range record.Runs(rows) {
			made, lefts, err := j.join(t, run)
			if err != nil {
				return err
			}
			for i, left := range lefts {
				out.For(from + int(left))
				out.Emit(derived(rows[from+int(left)], made, i))
			}
		}
		return nil
	}), err
}

// join returns the results of a run, and for each the position of its left row in the run.
func (j *tableJoin) join(t *loadedTable, run record.Run) (*column.Batch, []int32, error) {
	lefts, rights := make([]int32, 0, len(run.At)), make([]int32, 0, len(run.At))
	var key []byte
	for i, at := range run.At {
		key = appendKey(key[:0], run.Batch.Columns, j.left.keys, int(at))
		for row := t.find(key); row >= 0; row = t.next[row] {
			lefts, rights = append(lefts, int32(i)), append(rights, row)
		}
	}
	if j.residual != nil && len(lefts) > 0 {
		kept, err := j.residual.program.Rows(j.pairs(t, run, lefts, rights))
		if err != nil {
			return nil, nil, err
		}
		for i, at := range kept {
			lefts[i], rights[i] = lefts[at], rights[at]
		}
		lefts, rights = lefts[:len(kept)], rights[:len(kept)]
	}
	if j.kind == plan.LeftJoin {
		lefts, rights = padded(lefts, rights, len(run.At), int32(t.rows.Len-1))
	}
	if len(lefts) == 0 {
		return nil, nil, nil
	}
	return j.pairs(t, run, lefts, rights), lefts, nil
}

// padded adds a pair with the row nulls for each of n left rows that has none.
func padded(lefts, rights []int32, n int, nulls int32) (allLefts, allRights []int32) {
	for left := range int32(n) {
		if len(lefts) == 0 || lefts[0] != left {
			allLefts, allRights = append(allLefts, left), append(allRights, nulls)
		}
		for ; len(lefts) > 0 && lefts[0] == left; lefts, rights = lefts[1:], rights[1:] {
			allLefts, allRights = append(allLefts, left), append(allRights, rights[0])
		}
	}
	return allLefts, allRights
}

func (j *tableJoin) pairs(t *loadedTable, run record.Run, lefts, rights []int32) *column.Batch {
	at := make([]int32, len(lefts))
	for i, left := range lefts {
		at[i] = run.At[left]
	}
	left, right := record.Run{Batch: run.Batch, At: at}.Pick(nil), record.Run{Batch: t.rows, At: rights}.Pick(nil)
	return &column.Batch{Schema: j.schema, Len: len(at), Columns: slices.Concat(left.Columns, right.Columns)}
}

// serviceLookup adds the operators of a lookup join with an HTTP service, which has one key and no other condition. The
// key of an answer is the one that was asked for.
func (b *builder) serviceLookup(n *plan.Node, op plan.Join, service plan.LookupTable, rows Rows) (Rows, error) {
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
		made, err := above(answer)
		if err != nil {
			return nil, badRowError{err}
		}
		if made.Len == 0 {
			return nil, nil
		}
		return &Row{Batch: made}, nil
	}
	return b.lookupWith(n, n.Schema.Index(op.LeftKeys[0]), find, true, rows), err
}
