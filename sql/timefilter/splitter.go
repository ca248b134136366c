package timefilter

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// Forever is the end of the last period of a row. The first one begins at 0.
const Forever = math.MaxInt64

// A Splitter computes a plan.Periods.
type Splitter struct {
	out   *column.Schema
	tests []*test
}

// NewSplitter compiles a node with that operator.
func NewSplitter(n *plan.Node) (*Splitter, error) {
	s := &Splitter{out: n.Schema}
	for _, c := range n.Op.(plan.Periods).Tests {
		t, err := compileTest(c.Value, n.Inputs[0].Schema)
		if err != nil {
			return nil, err
		}
		s.tests = append(s.tests, t)
	}
	return s, nil
}

// A change is one of the test with an index.
type change struct {
	span
	test int
}

// Split returns the periods of some rows, by row and time, and for each period the position of its row.
func (s *Splitter) Split(in *column.Batch) (out *column.Batch, rows []int32, err error) {
	truths := make([][]int8, len(s.tests))
	changes := make([]change, 0, len(s.tests)*in.Len)
	for i, t := range s.tests {
		var spans []span
		if truths[i], spans, err = t.search(in); err != nil {
			return nil, nil, err
		}
		for _, at := range spans {
			changes = append(changes, change{at, i})
		}
	}
	slices.SortFunc(changes, func(a, b change) int { return cmp.Or(cmp.Compare(a.row, b.row), cmp.Compare(a.to, b.to)) })
	out = column.NewBatch(s.out)
	width := len(out.Columns) - len(s.tests) - 2
	rows = make([]int32, 0, in.Len+len(changes))
	for _, v := range out.Columns[width:] {
		v.Reserve(cap(rows))
	}
	add := func(row int32, from, until int64) {
		added := out.Columns[width:]
		for i, v := range added[:len(truths)] {
			if truths[i][row] == expr.Unknown {
				v.AppendNull()
			} else {
				v.AppendBool(truths[i][row] == expr.True)
			}
		}
		added[len(truths)].AppendLong(from)
		added[len(truths)+1].AppendLong(until)
		rows = append(rows, row)
	}
	for row := range int32(in.Len) {
		var from int64
		for ; len(changes) > 0 && changes[0].row == row; changes = changes[1:] {
			c := changes[0]
			if at := c.to * 1000; at > from {
				add(row, from, at)
				from = at
			}
			truths[c.test][row] = c.after
		}
		add(row, from, Forever)
	}
	for c, v := range out.Columns[:width] {
		v.Gather(in.Columns[c], rows)
	}
	out.Len = len(rows)
	return out, rows, nil
}
