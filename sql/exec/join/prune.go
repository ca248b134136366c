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

// This file is an optimization of inner joins that feed a top-n, or an aggregate of only min and max. The join discards
// the pairs that cannot affect that result, before it copies their columns.
//
//	SELECT o.id, max(l.price) FROM orders AS o JOIN lines AS l ON o.id = l.order_id GROUP BY o.id
//
//	pairs in a batch:  (o1, 5) (o1, 9) (o1, 7) (o2, 3)
//	emitted:           (o1, 9) (o2, 3)
//
// A pair is dropped only if, by every criterion, n strictly better pairs of the same group are emitted. Ties are kept.
// The join's result must be insert-only, so that no better pair is retracted later. Pruning changes neither the join's
// stored state nor the plan, so a later version of the job can add other consumers of the join.

// A pruning describes which pairs a join may drop.
type pruning struct {
	side     int // the input whose rows are ranked, for each row of the other input
	rows     *joinSide
	n        int // how many of the best pairs of a group are needed
	criteria []criterion

	// acrossBatches is set if a join key has only one group, with one best score. An interval join remembers that score
	// while the key is in memory, so it also compares a pair with those of earlier batches.
	acrossBatches bool
}

// A criterion is a sort order on one column of the ranked input.
type criterion struct {
	at int // a column of the side
	column.Order
}

// planPruning returns the pruning that a join's consumer allows, or nil.
func planPruning(b *operator.Builder, join *plan.Node, op plan.Join, sides [2]*joinSide) *pruning {
	if op.Kind != plan.InnerJoin || join.Mode != plan.Append || b.TTL > 0 || b.Samples {
		return nil // with a TTL, even a pair that does not change the result keeps its group alive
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
	// All pairs of one row of the other input must fall into one group. So the only columns of the ranked input that
	// the consumer may group by are its join keys.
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

// soleConsumer returns the only consumer of a node, or nil. It looks through projections that only select columns.
// origins has, for each input column of the consumer, its position in n.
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

// bestRowsOf returns sort orders if op needs only the first n rows of each group by each order, with their ties.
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

// score maps a value to a number. A lower score means a better value, but different values may have equal scores.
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

// A pruner is the working memory with which one subtask prunes a batch of pairs.
type pruner struct {
	*pruning // nil if the join does not prune

	groups         []int // of each pair
	groupCount     int   // of groups
	groupByAddress map[*byte]int
	scores         []uint64 // of each pair
	best           []uint64 // the n lowest scores of each group, in order
	keep           []bool
}

// groupPacked groups the pairs by their row of the other input. The pairs of one row point to the same memory, so the
// address identifies the row.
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

// groupRows is like groupPacked for unpacked rows, whose pairs are adjacent.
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

// newColumns returns the columns of the ranked input: empty vectors for the criteria, and nil for the others.
func (j *pruner) newColumns() []*column.Vector {
	all := make([]*column.Vector, len(j.rows.schema.Fields))
	for _, c := range j.criteria {
		all[c.at] = column.NewVector(j.rows.schema.Fields[c.at].Type)
	}
	return all
}

// selectBest returns for each pair whether it may change the result. columns has the ranked row of each pair.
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

// compact moves the elements to keep to the front, and returns them.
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

// prune drops the useless pairs among the first n candidates, and returns how many remain.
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

// selectBestPerKey is selectBest with acrossBatches. It compares each pair with the best score of its key.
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
	// A pair that was the best so far may have been beaten by a later one of this batch.
	for i, led := range j.keep {
		j.keep[i] = led && ^j.scores[i] == o.keys.Read(int(o.candidates[i].key)).BestScore
	}
	return j.keep
}

// prune drops the useless pairs among the collected results, which are all insertions.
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
