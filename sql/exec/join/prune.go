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

// A pruning is the first phase of a top-n, or of an aggregate of min and max, within the join that it reads.
//
//	SELECT o.id, max(l.price) FROM orders AS o JOIN lines AS l ON o.id = l.order_id GROUP BY o.id
//
// The pairs of one order are in one group, so only those with its best lines can change the result. The join drops the
// others of each batch before it copies their columns. Its state and the plan stay as they are, so further readers can be
// added later.
type pruning struct {
	side     int // whose rows compete for each row of the other
	rows     *joinSide
	n        int // a pair loses if so many are better by each criterion
	criteria []criterion

	// acrossBatches says that a key has one group, with one best score. An interval join remembers that score while the key
	// is in memory, so a pair also loses to those of earlier batches.
	acrossBatches bool
}

type criterion struct {
	at int // a column of the side
	column.Order
}

// planPruning returns that of a join whose pairs all pass its condition, or nil.
func planPruning(b *operator.Builder, join *plan.Node, op plan.Join, sides [2]*joinSide) *pruning {
	if op.Kind != plan.InnerJoin || join.Mode != plan.Append || b.TTL > 0 || b.Samples {
		return nil // with a TTL, a pair that loses still keeps its group alive
	}
	reader, origins := soleConsumer(b, join)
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
	c := &pruning{side: side, rows: sides[side], n: n, acrossBatches: op.Unique.Is(1-side) && n == 1 && len(orders) == 1}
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

// soleConsumer returns the only reader of a node, behind projections that compute nothing, or nil. origins has the
// position in n of each column that reaches it.
func soleConsumer(b *operator.Builder, n *plan.Node) (reader *plan.Node, origins []int) {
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

// A pruner holds a contest among the pairs that one subtask is about to emit.
type pruner struct {
	*pruning // nil if there is none

	groups         []int // of each pair
	groupCount     int   // of groups
	groupByAddress map[*byte]int
	scores         []uint64 // of each pair
	best           []uint64 // the n lowest scores of each group, in order
	keep           []bool
}

// groupPacked groups the pairs by their rows of the other side. The pairs of a row share its memory.
func (j *pruner) groupPacked(rows []column.Packed) {
	if j.groupByAddress == nil {
		j.groupByAddress = map[*byte]int{}
	}
	j.groups = j.groups[:0]
	for _, row := range rows {
		address := unsafe.StringData(string(row))
		group, ok := j.groupByAddress[address]
		if !ok {
			group = len(j.groupByAddress)
			j.groupByAddress[address] = group
		}
		j.groups = append(j.groups, group)
	}
	j.groupCount = len(j.groupByAddress)
	clear(j.groupByAddress)
}

// rowkey.GroupRows is groupPacked for rows whose pairs follow each other.
func (j *pruner) groupRows(rows []Row) {
	j.groups, j.groupCount = j.groups[:0], 0
	for i, r := range rows {
		if i == 0 || r.Batch != rows[i-1].Batch || r.At != rows[i-1].At {
			j.groupCount++
		}
		j.groups = append(j.groups, j.groupCount-1)
	}
}

// isWorthwhile reports whether the groups are large enough for a gain.
func (j *pruner) isWorthwhile() bool { return j.n < len(j.groups) && j.groupCount*j.n < len(j.groups) }

// newColumns returns empty columns for the criteria among those of the side.
func (j *pruner) newColumns() []*column.Vector {
	all := make([]*column.Vector, len(j.rows.schema.Fields))
	for _, c := range j.criteria {
		all[c.at] = column.NewVector(j.rows.schema.Fields[c.at].Type)
	}
	return all
}

// selectBest returns for each pair whether it may change the result, given those columns with the competing rows.
func (j *pruner) selectBest(columns []*column.Vector) []bool {
	j.keep = append(j.keep[:0], make([]bool, len(j.groups))...)
	for _, c := range j.criteria {
		j.scores, j.best = j.scores[:0], j.best[:0]
		for range j.groupCount * j.n {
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
			j.keep[i] = j.keep[i] || j.scores[i] <= j.best[(group+1)*j.n-1]
		}
	}
	return j.keep
}

// compact moves those that win to the front, and returns them.
func compact[T any](all []T, keep []bool) []T {
	kept := all[:0]
	for i, won := range keep {
		if won {
			kept = append(kept, all[i])
		}
	}
	clear(all[len(kept):])
	return kept
}

// prune holds the contest among the first n candidates, and returns how many remain.
func (o *pairOutput) prune(n int) (int, error) {
	j := &o.pruner
	if j.pruning == nil {
		return n, nil
	}
	selectBest := o.selectBestPerKey
	if !j.acrossBatches {
		selectBest = j.selectBest
		j.groupPacked(o.rows[1-j.side][:n])
		if !j.isWorthwhile() {
			return n, nil
		}
	}
	columns := j.newColumns()
	if err := j.rows.layout.Unpack(columns, o.rows[j.side][:n]...); err != nil {
		return 0, err
	}
	keep := selectBest(columns)
	o.rows[0], o.rows[1], o.candidates = compact(o.rows[0], keep), compact(o.rows[1], keep), compact(o.candidates, keep)
	return len(o.candidates), nil
}

// selectBestPerKey is decide for a lasting contest.
func (o *pairOutput) selectBestPerKey(columns []*column.Vector) []bool {
	j, c := &o.pruner, o.pruner.criteria[0]
	j.scores, j.keep = j.scores[:0], j.keep[:0]
	for i := range columns[c.at].Len {
		key, score := int(o.candidates[i].key), c.score(columns[c.at], i)
		leads := ^score >= o.keys.Read(key).BestScore
		if leads {
			o.keys.Change(key).BestScore = ^score
		}
		j.scores, j.keep = append(j.scores, score), append(j.keep, leads)
	}
	for i, led := range j.keep {
		j.keep[i] = led && ^j.scores[i] == o.keys.Read(int(o.candidates[i].key)).BestScore
	}
	return j.keep
}

// prune holds the contest among the collected results, which are all insertions.
func (o *joinOutput) prune() error {
	j := &o.pruner
	switch {
	case j.pruning == nil:
		return nil
	case j.side == o.side:
		j.groupPacked(o.stored)
	default:
		j.groupRows(o.rows)
	}
	if !j.isWorthwhile() {
		return nil
	}
	columns := j.newColumns()
	if j.side == o.side {
		operator.Gather(columns, o.rows)
	} else if err := j.rows.layout.Unpack(columns, o.stored...); err != nil {
		return err
	}
	keep := j.selectBest(columns)
	o.rows, o.stored, o.kinds = compact(o.rows, keep), compact(o.stored, keep), compact(o.kinds, keep)
	return nil
}
