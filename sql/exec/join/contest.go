package join

import (
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
)

// A contest is the first phase of a top-n, or of an aggregate of min and max, within the join that it reads.
//
//	SELECT o.id, max(l.price) FROM orders AS o JOIN lines AS l ON o.id = l.order_id GROUP BY o.id
//
// The pairs of one order are in one group, so only those with its best lines can change the result. The join drops the
// others of each batch before it copies their columns. Its state and the plan stay as they are, so further readers can be
// added later.
type contest struct {
	side     int // whose rows compete for each row of the other
	rows     *joinSide
	n        int // a pair loses if so many are better by each criterion
	criteria []criterion

	// lasting says that a key has one group, with one best score. An interval join remembers that score while the key
	// is in memory, so a pair also loses to those of earlier batches.
	lasting bool
}

type criterion struct {
	at int // a column of the side
	column.Order
}

// contestOf returns that of a join whose pairs all pass its condition, or nil.
func contestOf(b *operator.Builder, join *plan.Node, op plan.Join, sides [2]*joinSide) *contest {
	if op.Kind != plan.InnerJoin || join.Mode != plan.Append || b.TTL > 0 || b.Samples {
		return nil // with a TTL, a pair that loses still keeps its group alive
	}
	reader, origins := readerBehindPicks(b, join)
	if reader == nil {
		return nil
	}
	groups, orders, n := bestRowsOf(reader.Op)
	if len(orders) == 0 {
		return nil
	}
	locate := func(name string) (side, at int) {
		at = origins[reader.Inputs[0].Schema.Index(name)]
		split := len(sides[0].schema.Fields)
		if at >= split {
			return 1, at - split
		}
		return 0, at
	}
	side, _ := locate(orders[0].Column)
	c := &contest{side: side, rows: sides[side], n: n, lasting: op.Unique.Is(1-side) && n == 1 && len(orders) == 1}
	for _, name := range groups {
		of, at := locate(name)
		if of == side && !slices.Contains(c.rows.keys, at) {
			return nil
		}
	}
	for _, o := range orders {
		of, at := locate(o.Column)
		if of != side || !c.rows.schema.Fields[at].Type.Primitive() {
			return nil
		}
		c.criteria = append(c.criteria, criterion{at, o.Order})
	}
	return c
}

// readerBehindPicks returns the only reader of a node, behind projections that compute nothing, or nil. origins has the
// position in n of each column that reaches it.
func readerBehindPicks(b *operator.Builder, n *plan.Node) (reader *plan.Node, origins []int) {
	for origins = rowkey.FirstColumns(len(n.Schema.Fields)); ; n = reader {
		readers := operator.ReadersOf(b.Plan, n)
		if len(readers) != 1 || b.Taps[n] != "" {
			return nil, nil
		}
		reader = readers[0]
		op, projects := reader.Op.(plan.Project)
		if !projects {
			return reader, origins
		}
		var picked []int
		for _, c := range op.Columns {
			if !isWholeColumn(c.Value) {
				return nil, nil
			}
			picked = append(picked, origins[n.Schema.Index(c.Value.Name[0])])
		}
		origins = picked
	}
}

func isWholeColumn(e *expr.Expr) bool { return e.Op == "col" && len(e.Name) == 1 }

// bestRowsOf returns some orders if an operator needs only the first n rows of each group by each, with their ties.
func bestRowsOf(op plan.Op) (groups []string, orders []plan.SortKey, n int) {
	if top, ok := op.(plan.TopN); ok && top.Window == nil {
		return top.Partition, top.Order[:1], top.N
	}
	a, ok := op.(plan.Aggregate)
	if !ok || a.Window != nil {
		return nil, nil, 0
	}
	for _, c := range a.Calls {
		if c.Function != "min" && c.Function != "max" || c.Filter != nil || !isWholeColumn(c.Argument) {
			return nil, nil, 0
		}
		order := column.Order{Descending: c.Function == "max", NullsLast: true}
		orders = append(orders, plan.SortKey{Column: c.Argument.Name[0], Order: order})
	}
	return a.Keys, orders, 1
}

// score returns a number that is lower only for a better value.
func (c criterion) score(v *column.Vector, i int) uint64 {
	switch {
	case v.Null(i) && c.NullsLast:
		return math.MaxUint64
	case v.Null(i):
		return 0
	case c.Descending:
		return ^rowkey.SortPrefix(v, i)
	}
	return rowkey.SortPrefix(v, i)
}

// A judge holds a contest among the pairs that one subtask is about to emit.
type judge struct {
	*contest // nil if there is none

	groups  []int // of each pair
	count   int   // of groups
	numbers map[*byte]int
	scores  []uint64 // of each pair
	best    []uint64 // the n lowest scores of each group, in order
	wins    []bool
}

// groupPacked groups the pairs by their rows of the other side. The pairs of a row share its memory.
func (j *judge) groupPacked(rows []column.Packed) {
	if j.numbers == nil {
		j.numbers = map[*byte]int{}
	}
	j.groups = j.groups[:0]
	for _, row := range rows {
		address := unsafe.StringData(string(row))
		group, ok := j.numbers[address]
		if !ok {
			group = len(j.numbers)
			j.numbers[address] = group
		}
		j.groups = append(j.groups, group)
	}
	j.count = len(j.numbers)
	clear(j.numbers)
}

// rowkey.GroupRows is groupPacked for rows whose pairs follow each other.
func (j *judge) groupRows(rows []Row) {
	j.groups, j.count = j.groups[:0], 0
	for i, r := range rows {
		if i == 0 || r.Batch != rows[i-1].Batch || r.At != rows[i-1].At {
			j.count++
		}
		j.groups = append(j.groups, j.count-1)
	}
}

// worthwhile reports whether the groups are large enough for a gain.
func (j *judge) worthwhile() bool { return j.n < len(j.groups) && j.count*j.n < len(j.groups) }

// columns returns empty columns for the criteria among those of the side.
func (j *judge) columns() []*column.Vector {
	all := make([]*column.Vector, len(j.rows.schema.Fields))
	for _, c := range j.criteria {
		all[c.at] = column.NewVector(j.rows.schema.Fields[c.at].Type)
	}
	return all
}

// decide returns for each pair whether it may change the result, given those columns with the competing rows.
func (j *judge) decide(columns []*column.Vector) []bool {
	j.wins = append(j.wins[:0], make([]bool, len(j.groups))...)
	for _, c := range j.criteria {
		j.scores, j.best = j.scores[:0], j.best[:0]
		for range j.count * j.n {
			j.best = append(j.best, math.MaxUint64)
		}
		for i, group := range j.groups {
			score, best := c.score(columns[c.at], i), j.best[group*j.n:][:j.n]
			j.scores = append(j.scores, score)
			if score < best[j.n-1] {
				at, _ := slices.BinarySearch(best, score)
				copy(best[at+1:], best[at:])
				best[at] = score
			}
		}
		for i, group := range j.groups {
			j.wins[i] = j.wins[i] || j.scores[i] <= j.best[(group+1)*j.n-1]
		}
	}
	return j.wins
}

// winners moves those that win to the front, and returns them.
func winners[T any](all []T, wins []bool) []T {
	kept := all[:0]
	for i, won := range wins {
		if won {
			kept = append(kept, all[i])
		}
	}
	clear(all[len(kept):])
	return kept
}

// dropLosers holds the contest among the first n candidates, and returns how many remain.
func (o *pairOutput) dropLosers(n int) (int, error) {
	j := &o.judge
	if j.contest == nil {
		return n, nil
	}
	decide := o.decideByKeys
	if !j.lasting {
		decide = j.decide
		j.groupPacked(o.rows[1-j.side][:n])
		if !j.worthwhile() {
			return n, nil
		}
	}
	columns := j.columns()
	if err := j.rows.layout.Unpack(columns, o.rows[j.side][:n]...); err != nil {
		return 0, err
	}
	wins := decide(columns)
	o.rows[0], o.rows[1], o.candidates = winners(o.rows[0], wins), winners(o.rows[1], wins), winners(o.candidates, wins)
	return len(o.candidates), nil
}

// decideByKeys is decide for a lasting contest.
func (o *pairOutput) decideByKeys(columns []*column.Vector) []bool {
	j, c := &o.judge, o.judge.criteria[0]
	j.scores, j.wins = j.scores[:0], j.wins[:0]
	for i := range columns[c.at].Len {
		key, score := int(o.candidates[i].key), c.score(columns[c.at], i)
		leads := ^score >= o.keys.Read(key).BestScore
		if leads {
			o.keys.Change(key).BestScore = ^score
		}
		j.scores, j.wins = append(j.scores, score), append(j.wins, leads)
	}
	for i, led := range j.wins {
		j.wins[i] = led && ^j.scores[i] == o.keys.Read(int(o.candidates[i].key)).BestScore
	}
	return j.wins
}

// dropLosers holds the contest among the collected results, which are all insertions.
func (o *joinOutput) dropLosers() error {
	j := &o.judge
	switch {
	case j.contest == nil:
		return nil
	case j.side == o.side:
		j.groupPacked(o.stored)
	default:
		j.groupRows(o.rows)
	}
	if !j.worthwhile() {
		return nil
	}
	columns := j.columns()
	if j.side == o.side {
		operator.Gather(columns, o.rows)
	} else if err := j.rows.layout.Unpack(columns, o.stored...); err != nil {
		return err
	}
	wins := j.decide(columns)
	o.rows, o.stored, o.kinds = winners(o.rows, wins), winners(o.stored, wins), winners(o.kinds, wins)
	return nil
}
