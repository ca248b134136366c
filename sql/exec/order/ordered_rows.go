package order

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the input side that OVER and MATCH_RECOGNIZE share. Before the shuffle, an ordering evaluates the
// arguments of all functions over whole columns, and packs each row with its partition key and sort key:
//
//	rows => compute arguments => pack (arrival) => shuffle by partition => sorted list (orderedRows)
//
// A partition sorts its rows by sort key, then by their packed bytes, and then by arrival. Rows are addressed by
// position, counted from the first row that the partition ever had. Dropping old rows from the front does not change
// the positions of the others, so frames and partial matches can store them.

// An orderedRow is a row of a partition of a plan.Over or a plan.Match.
//
// Stored: schemas have the name orderedRow and its exported fields. Never rename them.
type orderedRow struct {
	Sort  string         // the ORDER BY columns, encoded to compare as bytes
	Row   column.Packed  // the input row, where the operator needs it
	Args  column.Packed  // the arguments of the operator's functions
	Place column.Decimal // the first sort key as a number, where distances matter; see axis
	Seq   int64          // the row's arrival number in its partition

	Out   column.Packed // the results last emitted for the row, in over_changing.go
	Dense int64         // its dense_rank
}

func (r *orderedRow) compare(other *orderedRow) int {
	c := cmp.Compare(r.Sort, other.Sort)
	if c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(r.Row, other.Row), cmp.Compare(r.Seq, other.Seq))
}

// time returns the first sort key of a row that is ordered by time, in microseconds.
func (r *orderedRow) time() int64 { return int64(r.Place.Lo) }

// orderedRows is the sorted list of a partition's rows.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type orderedRows struct {
	List stream.Sorted[*orderedRow]
	Base int   // rows that were dropped from the front
	Seq  int64 // the last arrival number
}

func (l *orderedRows) at(i int) *orderedRow { return l.List.At(i - l.Base) }

func (l *orderedRows) end() int { return l.Base + l.List.Len() }

// search returns the position of the first row for which f is true, or end.
func (l *orderedRows) search(f func(*orderedRow) bool) int { return l.Base + l.List.Search(f) }

// find returns the position of a row, or the one at which it belongs.
func (l *orderedRows) find(r *orderedRow) int { return l.Base + indexIn(&l.List, r) }

func indexIn(list *stream.Sorted[*orderedRow], r *orderedRow) int {
	n := list.Len()
	// Rows mostly arrive in order, so the end is checked first.
	if n == 0 || list.At(n-1).compare(r) < 0 {
		return n
	}
	return list.Search(func(other *orderedRow) bool { return other.compare(r) >= 0 })
}

// insert adds a copy of a row, in memory of its own, and returns its position.
func (l *orderedRows) insert(r orderedRow) int {
	// One allocation holds all three strings, so that the row does not keep the buffer of its input batch alive.
	all, row, args := r.Sort+string(r.Row)+string(r.Args), len(r.Sort), len(r.Sort)+len(r.Row)
	l.Seq++
	r.Sort, r.Row, r.Args, r.Seq = all[:row], column.Packed(all[row:args]), column.Packed(all[args:]), l.Seq
	i := l.find(&r)
	l.List.Insert(i-l.Base, &r)
	return i
}

func (l *orderedRows) dropFirst() {
	l.List.Delete(0)
	l.Base++
}

// An arrival is a row on its way to its partition. Gone marks a retraction.
//
// Stored: schemas have the name arrival and its exported fields. Never rename them.
type arrival struct {
	Key  string
	Gone bool
	Row  orderedRow

	// Where the row was read, for its dead letter.
	Source, Split string
	Offset        int64
}

func keyOfArrival(a arrival) string { return a.Key }

// An ordering is the compiled PARTITION BY and ORDER BY of a plan.Over or plan.Match, with its functions' arguments.
type ordering struct {
	name      string
	in        *plan.Node
	time      plan.TimeKind // of the first sort key, if rows are processed as that advances
	lag       int64         // the event time of a row minus that key, in microseconds
	partition []int
	order     []plan.SortKey
	sorted    []int // the columns of order
	axis      *axis // nil: rows need no Place
	late      operator.LateRows
	ttl       time.Duration // after which a partition without new rows is freed; 0: never

	arguments  column.Schema
	terms      []*operator.Term
	rows, args *column.Layout
}

func newOrdering(
	b *operator.Builder, n *plan.Node, partition []string, order []plan.SortKey, kind plan.TimeKind,
) (o *ordering, err error) {
	in := n.Inputs[0]
	o = &ordering{name: n.Name, in: in, time: kind, order: order, late: b.LateRows(n.Name, in.Schema),
		rows: column.NewLayout(in.Schema)}
	for _, k := range order {
		o.sorted = append(o.sorted, in.Schema.Index(k.Column))
	}
	if n.State().Expires {
		o.ttl = b.TTL
	}
	if kind == plan.EventTimeKind {
		o.enableAxis()
	}
	o.partition, err = in.Indexes(partition)
	return o, err
}

// enableAxis makes each row carry its first sort key as a number (orderedRow.Place).
func (o *ordering) enableAxis() *axis {
	o.axis = &axis{o.in.Schema.Fields[o.sorted[0]].Type, o.order[0].Order}
	return o.axis
}

// argument registers an expression as an argument, and returns its position in Args. Equal expressions share one. For a
// row that fails filter, which may be nil, the argument is null and is not evaluated.
func (o *ordering) argument(value, filter *expr.Expr) (int, error) {
	t, err := plan.TypeOf(value, o.in.Schema)
	if err != nil {
		return 0, err
	}
	if filter != nil {
		value = plan.Apply("case", filter, value, plan.Null(t))
	}
	text := value.Format()
	i := slices.IndexFunc(o.arguments.Fields, func(f column.Field) bool { return f.Name == text })
	if i >= 0 {
		return i, nil
	}
	compiled, err := operator.Compile(value, o.in.Schema)
	o.terms, o.arguments.Fields = append(o.terms, compiled), append(o.arguments.Fields, column.Col(text, t))
	return len(o.terms) - 1, err
}

// stateSignature describes what the operator's state depends on. State is restored only if it is unchanged.
func (o *ordering) stateSignature(op plan.Signed) string {
	return fmt.Sprint(op.Signature(), ", time: ", int(o.time), ", ", rowkey.LayoutOf(o.in.Schema))
}

// addInput adds the operators before the shuffle. All arguments must be registered by then. needsRow says whether the
// keyed operator needs the whole input row. Rows whose arguments fail filter, which may be nil, are dropped.
func (o *ordering) addInput(
	b *operator.Builder, rows Rows, needsRow bool, filter func(args []*column.Vector, i int) bool,
) stream.Keyed[string, arrival] {
	width := len(o.in.Schema.Fields)
	o.args = column.NewLayout(&o.arguments)
	schema := &column.Schema{Fields: slices.Clone(o.in.Schema.Fields)}
	for i, f := range o.arguments.Fields {
		schema.Fields = append(schema.Fields, column.Col(fmt.Sprint("*argument ", i), f.Type))
	}
	if o.time == plan.EventTimeKind {
		var lag time.Duration
		rows, lag = b.AssignTime(rows, o.name, o.in, o.order[0].Column)
		o.lag = lag.Microseconds()
	}
	rows = b.Compute(rows, o.name+" values", func(run record.Run) (*column.Batch, error) {
		in := run.Pick(nil)
		made := &column.Batch{Schema: schema, Len: in.Len, Columns: slices.Clip(in.Columns)}
		for i, t := range o.terms {
			v, err := t.Eval(in, o.arguments.Fields[i])
			if err != nil {
				return nil, err
			}
			made.Columns = append(made.Columns, v)
		}
		return made, nil
	})
	// A late row that becomes a dead letter needs all its columns and its origin.
	deadLetters := o.time == plan.EventTimeKind && o.late.AreDeadLetters()
	return stream.KeyBy(operator.Pack(rows, o.name+" packed", func(p *operator.RowPacker, r Row) (a arrival, ok bool) {
		args, i := r.Batch.Columns[width:], int(r.At)
		if filter != nil && !filter(args, i) {
			return a, false
		}
		a.Key, a.Gone = p.Key(r, o.partition), r.Gone()
		p.Buf = p.Buf[:0]
		for k, c := range o.sorted {
			p.Buf = r.Batch.Columns[c].AppendSortKey(p.Buf, i, o.order[k].Order)
		}
		a.Row.Sort = p.Keep(p.Buf)
		p.Buf = o.args.Append(p.Buf[:0], args, i)
		a.Row.Args = column.Packed(p.Keep(p.Buf))
		if needsRow || deadLetters {
			a.Row.Row = p.Row(r, o.rows)
		}
		if o.axis != nil {
			a.Row.Place = o.axis.placeOf(r.Batch.Columns[o.sorted[0]], i)
		}
		if deadLetters && r.From != nil {
			a.Source, a.Split, a.Offset = r.From.Source, r.From.Split, r.From.Offset
		}
		return a, true
	}), keyOfArrival)
}

// An argumentCache unpacks the arguments of single rows. It remembers the last two rows, because several functions tend
// to ask for the same row that enters their frames, and the same row that leaves them.
type argumentCache struct {
	layout  *column.Layout
	packed  [2]column.Packed
	batches [2]*column.Batch
	last    int
}

func (o *ordering) newArgumentCache() argumentCache {
	return argumentCache{layout: o.args, batches: [2]*column.Batch{column.NewBatch(&o.arguments), column.NewBatch(&o.arguments)}}
}

// column returns argument i as a vector of one value, which is valid until the next call.
func (c *argumentCache) column(args column.Packed, i int) *column.Vector {
	if c.packed[c.last] != args {
		c.last = 1 - c.last
	}
	b := c.batches[c.last]
	if c.packed[c.last] != args {
		b.Reset()
		operator.Must(c.layout.Unpack(b.Columns, args))
		c.packed[c.last] = args
	}
	return b.Columns[i]
}

// mustCompute fails the job if the function of a result column has failed.
func mustCompute(column string, err error) {
	if err != nil {
		operator.Must(fmt.Errorf("%s: %w", column, err))
	}
}
