package order

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A ranking is a plan.TopN that is compiled for the rows that it orders.
type ranking struct {
	plan.TopN
	layout         *column.Layout
	order          []int // the columns of Order
	stateSignature string
}

func newRanking(op plan.TopN, in *plan.Node) (*ranking, error) {
	var names []string
	for _, k := range op.Order {
		names = append(names, k.Column)
	}
	order, err := in.Indexes(names)
	keeps := fmt.Sprint(op.Signature(), ", ", rowkey.LayoutOf(in.Schema))
	return &ranking{op, column.NewLayout(in.Schema), order, keeps}, err
}

// A rankedRow is a packed row with its sort key.
//
// Stored: schemas have the name rankedRow and its exported fields. Never rename them.
type rankedRow struct {
	Sort string
	Row  column.Packed
}

func (r rankedRow) compare(other rankedRow) int {
	return cmp.Or(cmp.Compare(r.Sort, other.Sort), cmp.Compare(r.Row, other.Row))
}

// beats reports whether a row comes before one that has arrived earlier.
func (k *ranking) beats(r, earlier rankedRow) bool {
	if k.Ties != plan.ByValues && r.Sort == earlier.Sort {
		return k.Ties == plan.LastArrival
	}
	return r.compare(earlier) < 0
}

// keepFirst returns the first in order of some rows, which are in the order of their arrival.
func (k *ranking) keepFirst(rows []rankedRow) []rankedRow {
	for _, r := range rows {
		if k.beats(r, rows[0]) {
			rows[0] = r
		}
	}
	return slices.Delete(rows, 1, len(rows))
}

func (k *ranking) appendSortKey(key []byte, r Row) []byte {
	for i, c := range k.order {
		key = r.Batch.Columns[c].AppendSortKey(key, int(r.At), k.Order[i].Order)
	}
	return key
}

// ranked returns a row with its sort key, in memory of their own.
func (k *ranking) ranked(sort []byte, r Row) rankedRow {
	both := string(k.layout.Append(append(make([]byte, 0, 512), sort...), r.Batch.Columns, int(r.At)))
	return rankedRow{both[:len(sort)], column.Packed(both[len(sort):])}
}

// bestRows is the accumulator of a top-n whose rows only come. It collects rows, and sorts and cuts them when
// there are n, and then whenever their number has doubled.
//
// Stored: schemas have the name bestRows and its exported fields. Never rename them.
type bestRows struct {
	Rows  []rankedRow
	Kept  int    // by the last cut
	Bound string // the sort key of row n at that time; rows behind it cannot be in the result
}

func (b *bestRows) add(k *ranking, r Row) {
	sort := k.appendSortKey(make([]byte, 0, 64), r)
	if b.Bound == "" || string(sort) <= b.Bound {
		b.keep(k, k.ranked(sort, r))
	}
}

func (b *bestRows) keep(k *ranking, rows ...rankedRow) {
	b.Rows = append(b.Rows, rows...)
	if len(b.Rows) >= max(2*b.Kept, k.N) {
		b.truncate(k)
	}
}

func (b *bestRows) truncate(k *ranking) {
	if k.Ties != plan.ByValues {
		b.Rows = k.keepFirst(b.Rows)
	}
	slices.SortFunc(b.Rows, rankedRow.compare)
	n := k.N
	if len(b.Rows) >= n {
		b.Bound = b.Rows[n-1].Sort
		for k.Rank && n < len(b.Rows) && b.Rows[n].Sort == b.Bound {
			n++
		}
		b.Rows = slices.Delete(b.Rows, n, len(b.Rows))
	}
	b.Kept = len(b.Rows)
}

// numbered yields the result. It leaves the accumulator as it is.
func (b bestRows) numbered(k *ranking) iter.Seq2[int64, column.Packed] {
	return func(yield func(int64, column.Packed) bool) {
		if len(b.Rows) > b.Kept {
			b.Rows = slices.Clone(b.Rows)
			b.truncate(k)
		}
		number := 0
		for i, r := range b.Rows {
			if !k.Rank || i == 0 || r.Sort != b.Rows[i-1].Sort {
				number = i + 1
			}
			if !yield(int64(number), r.Row) {
				return
			}
		}
	}
}

// A place is a result of a top-n.
//
// Stored: schemas have the name place and its exported fields. Never rename them.
type place struct {
	Row        column.Packed
	Number     int64
	Start, End int64
}

// unpackResults adds places to the columns of the ranked rows and to those that follow them.
func (k *ranking) unpackResults(to []*column.Vector, places []place) error {
	if k.Number != "" {
		for _, p := range places {
			appendRank(to[len(to)-1], p.Number)
		}
		to = to[:len(to)-1]
	}
	if k.Window != nil && k.Window.Start != "" {
		for _, p := range places {
			to[len(to)-2].AppendLong(p.Start)
			to[len(to)-1].AppendLong(p.End)
		}
	}
	return operator.UnpackEach(to, k.layout, places, func(p *place) column.Packed { return p.Row })
}

// AddTopN adds the operators of a top-n, with or without windows.
func AddTopN(b *operator.Builder, n *plan.Node, op plan.TopN, rows Rows) (Rows, error) {
	in := n.Inputs[0]
	k, err := newRanking(op, in)
	if err != nil {
		return rows, err
	}
	partition, err := in.Indexes(op.Partition)
	if err != nil {
		return rows, err
	}
	if op.Window == nil {
		return addChangingTopN(b, n, k, rows, partition), nil
	}
	late := b.LateRows(n.Name, in.Schema)
	w := window.NewAssigner(in, op.Window)
	rows = window.ExcludeRejected(b, w, window.AssignTimes(b, n, w, rows))
	partitions := stream.KeyBy(rows, rowkey.BinaryOf(partition))
	if op.Window.Changes() {
		return k.addUpdatingWindows(n, partitions, late), nil
	}
	panes := stream.Windowed(partitions, n.Name, w.Window,
		func(best *bestRows, r Row) { best.add(k, r) },
		func(best *bestRows, other bestRows) { best.keep(k, other.Rows...) },
		window.PaneOf[string, bestRows], late.OnLate()).Keeps(k.stateSignature)
	operator.CollectLate(late, panes)
	places := stream.FlatMap(panes, n.Name+" places", func(p window.Pane[string, bestRows]) iter.Seq[place] {
		return func(yield func(place) bool) {
			for number, row := range p.Acc.numbered(k) {
				if !yield(place{Row: row, Number: number, Start: p.Start, End: p.End}) {
					return
				}
			}
		}
	})
	return operator.Unpack(places, n.Name, n.Schema, nil, k.unpackResults), nil
}
