package lower

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// A groupJoin is a rel.GroupJoin that is compiled. It folds right rows into accumulators of type A, and emits Out.
type groupJoin[A, Out any] struct {
	lifetimes
	add  func(acc *A, r Row)
	emit func(ctx stream.Context[Out], left column.Packed, acc *A)
}

// lifetimes says which right rows belong to a left row.
type lifetimes struct {
	left, right *joinSide
	from, until int // columns of the left rows
	at          int // the column of the right rows
}

func (b *builder) groupJoin(n *rel.Node, op rel.GroupJoin, in []Rows) (Rows, error) {
	left, right, err := joinSides(n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	l := lifetimes{left, right, left.schema.Index(op.Join.LeftTime), left.schema.Index(op.Until), right.schema.Index(op.Join.RightTime)}
	switch then := op.Then.(type) {
	case rel.Aggregate:
		return l.aggregate(n, then, in)
	case rel.TopN:
		return l.topN(n, then, in)
	default:
		return Rows{}, fmt.Errorf("the operator %T cannot be fused with a join", then)
	}
}

// A groupTotals is a left row with the accumulator of its right rows.
type groupTotals struct {
	Left column.Packed
	Acc  slots
}

func (l lifetimes) aggregate(n *rel.Node, op rel.Aggregate, in []Rows) (Rows, error) {
	keys, err := n.Inputs[0].Indexes(op.Keys)
	if err != nil {
		return Rows{}, err
	}
	a := new(aggregation)
	if a.calls, err = compileCalls(op.Calls, n.Inputs[1]); err != nil {
		return Rows{}, err
	}
	present := &column.Vector{Type: column.Of(column.KindBoolean)} // the argument of count(*), which is never null
	g := &groupJoin[slots, groupTotals]{l,
		func(s *slots, r Row) {
			arguments := make([]*column.Vector, 0, 8)
			for i := range a.calls {
				if t := a.calls[i].argument; t != nil {
					arguments = append(arguments, r.Batch.Columns[t.col])
				} else {
					arguments = append(arguments, present)
				}
			}
			must(s.update(a, arguments, int(r.At), false))
		},
		func(ctx stream.Context[groupTotals], left column.Packed, s *slots) { ctx.Emit(groupTotals{left, *s}) },
	}
	return unpack(g.operator(n.Name, in, ""), n.Name, n.Schema, nil, func(to []*column.Vector, groups []groupTotals) error {
		left := column.NewBatch(l.left.schema).Columns
		for i, c := range keys {
			left[c] = to[i]
		}
		err := unpackEach(left, l.left.layout, groups, func(g *groupTotals) column.Packed { return g.Left })
		for i := 0; err == nil && i < len(groups); i++ {
			err = groups[i].Acc.results(a, to[len(keys):])
		}
		return err
	}), nil
}

func (l lifetimes) topN(n *rel.Node, op rel.TopN, in []Rows) (Rows, error) {
	k, err := newRanking(op, n.Inputs[1])
	if err != nil {
		return Rows{}, err
	}
	g := &groupJoin[bestRows, place]{l,
		func(best *bestRows, r Row) { best.add(k, r) },
		func(ctx stream.Context[place], left column.Packed, best *bestRows) {
			rows := *best
			emit := func() {
				for number, row := range rows.numbered(k) {
					ctx.Emit(place{Left: left, Row: row, Number: number})
				}
			}
			if len(rows.Rows) > fewRows {
				ctx.InPortions(emit)
			} else {
				emit()
			}
		},
	}
	split := len(l.left.schema.Fields)
	return unpack(g.operator(n.Name, in, ", "+k.keeps), n.Name, n.Schema, nil, func(to []*column.Vector, places []place) error {
		return cmp.Or(unpackEach(to[:split], l.left.layout, places, func(p *place) column.Packed { return p.Left }), k.fill(to[split:], places))
	}), nil
}

func (g *groupJoin[A, Out]) operator(name string, in []Rows, keeps string) stream.Stream[Out] {
	var out stream.Stream[Out]
	init := func() *group[A, Out] { return &group[A, Out]{of: g} }
	if l, r := g.left, g.right; isLongKey(l.schema, l.keys) && isLongKey(r.schema, r.keys) {
		out = stream.Connect(stream.KeyBy(in[0], longKeyOf(l.keys[0])), stream.KeyBy(in[1], longKeyOf(r.keys[0])), name, init)
	} else {
		out = stream.Connect(stream.KeyBy(in[0], binaryKeyOf(l.keys)), stream.KeyBy(in[1], binaryKeyOf(r.keys)), name, init)
	}
	return out.Keeps(fmt.Sprint(g.left.keeps(), ", ", g.right.keeps(), ", times ", []int{g.from, g.until, g.at}, keeps)).AwaitsTime()
}

// A group is the actor of a join key.
type group[A, Out any] struct {
	Left        column.Packed // "": it has not come yet
	From, Until int64
	Matched     bool
	Acc         A
	Early       []earlyRow // right rows that came before the left one

	of *groupJoin[A, Out] `state:"-"`
}

type earlyRow struct {
	At  int64
	Row column.Packed
}

// waitPast sets the timer for when no row of that time can come any more.
func waitPast[Out any](ctx stream.Context[Out], at int64) {
	ctx.SetTimer("end", time.UnixMicro(at).Add(time.Microsecond))
}

// ReceiveLeft implements stream.Actor2.
func (g *group[A, Out]) ReceiveLeft(ctx stream.Context[Out], r Row) {
	of := g.of
	switch {
	case anyNull(r, of.left.keys) || anyNull(r, []int{of.from, of.until}):
		g.forgetIfEmpty(ctx)
		return
	case g.Left != "":
		must(fmt.Errorf("the left input of the join has a second row with the key of %s, although that key is declared as unique", r))
	}
	g.Left = column.Packed(of.left.layout.Append(make([]byte, 0, 1024), r.Batch.Columns, int(r.At)))
	g.From, g.Until = r.Batch.Columns[of.from].Longs[r.At], r.Batch.Columns[of.until].Longs[r.At]
	if early := slices.DeleteFunc(g.Early, func(e earlyRow) bool { return e.At < g.From || e.At > g.Until }); len(early) > 0 {
		rows := column.NewBatch(of.right.schema)
		rows.Len, g.Matched = len(early), true
		must(unpackEach(rows.Columns, of.right.layout, early, func(e *earlyRow) column.Packed { return e.Row }))
		for _, r := range record.All(rows) {
			of.add(&g.Acc, r)
		}
	}
	g.Early = nil
	waitPast(ctx, g.Until)
}

// ReceiveRight implements stream.Actor2.
func (g *group[A, Out]) ReceiveRight(ctx stream.Context[Out], r Row) {
	of := g.of
	times := r.Batch.Columns[of.at]
	switch at := times.Longs[r.At]; {
	case times.Null(int(r.At)) || g.Left == "" && anyNull(r, of.right.keys):
		g.forgetIfEmpty(ctx)
	case g.Left != "":
		if at >= g.From && at <= g.Until {
			g.Matched = true
			of.add(&g.Acc, r)
		}
	case at < ctx.Watermark().UnixMicro(): // its left row is gone, or would be late too
		ctx.Count(lateDroppedMetric, 1)
		g.forgetIfEmpty(ctx)
	default:
		if len(g.Early) == 0 {
			waitPast(ctx, at)
		}
		g.Early = append(g.Early, earlyRow{at, column.Packed(of.right.layout.Append(make([]byte, 0, 512), r.Batch.Columns, int(r.At)))})
	}
}

func (g *group[A, Out]) forgetIfEmpty(ctx stream.Context[Out]) {
	if g.Left == "" && len(g.Early) == 0 {
		ctx.Clear()
	}
}

// OnTimer implements stream.Timed.
func (g *group[A, Out]) OnTimer(ctx stream.Context[Out], _ string, _ time.Time) {
	if g.Matched {
		g.of.emit(ctx, g.Left, &g.Acc)
	}
	now := ctx.Watermark().UnixMicro()
	if g.Early = slices.DeleteFunc(g.Early, func(e earlyRow) bool { return e.At < now }); len(g.Early) == 0 || ctx.Ended() {
		ctx.Clear()
		return
	}
	waitPast(ctx, slices.MaxFunc(g.Early, func(a, b earlyRow) int { return cmp.Compare(a.At, b.At) }).At)
}
