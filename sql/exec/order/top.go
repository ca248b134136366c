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

// This file has the entry point of top-n, the ordering of rows that all its variants share (ranking), and the window
// top-n that emits once, when the watermark closes the window (Flink's WindowRank).
//
//	SELECT * FROM (
//	  SELECT *, row_number() OVER (PARTITION BY window_start, window_end ORDER BY price DESC) AS n
//	  FROM TABLE(TUMBLE(TABLE bids, ...))
//	) WHERE n <= 2
//
//	prices 5, 9, 7, then the window closes  =>  (9, 1) (7, 2)
//
// The accumulator of a window always contains its top n rows so far, and usually fewer than 2n rows. With rank(), all
// rows that tie with the n-th stay too. Otherwise ties are broken by the rows' bytes, so that the result does not
// depend on the order of arrival, unless plan.TopN.Ties asks for that order.
//
// Top-n without windows is in top_changing.go, and in windows with updating results in top_window_updating.go.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A ranking is a plan.TopN that is compiled for its input.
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

// beats reports whether r ranks before a row that arrived earlier.
func (k *ranking) beats(r, earlier rankedRow) bool {
	if k.Ties != plan.ByValues && r.Sort == earlier.Sort {
		return k.Ties == plan.LastArrival
	}
	return r.compare(earlier) < 0
}

// keepFirst reduces rows, which are in the order of arrival, to the one that ranks first.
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

// ranked packs a row, and copies it with its sort key into one new allocation.
func (k *ranking) ranked(sort []byte, r Row) rankedRow {
	both := string(k.layout.Append(append(make([]byte, 0, 512), sort...), r.Batch.Columns, int(r.At)))
	return rankedRow{both[:len(sort)], column.Packed(both[len(sort):])}
}

// bestRows is the accumulator of an insert-only top-n. It collects rows, and sorts and truncates them when there are n,
// and then whenever their number has doubled. That spreads the cost of sorting over many rows.
//
// Stored: schemas have the name bestRows and its exported fields. Never rename them.
type bestRows struct {
	Rows  []rankedRow
	Kept  int    // how many rows the last truncation kept
	Bound string // the sort key of the n-th row at that time; rows after it cannot be in the result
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
	// Ties by arrival are for a top-1. They are resolved before the sort loses the order of arrival.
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

// numbered yields the result rows with their ranks. It does not change the accumulator.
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

// A place is a result row of a top-n, with its rank and its window.
//
// Stored: schemas have the name place and its exported fields. Never rename them.
type place struct {
	Row        column.Packed
	Number     int64
	Start, End int64
}

// unpackResults appends results to the output columns: the input's columns, then the window's start and end, and then
// the rank. The last two parts are optional.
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
