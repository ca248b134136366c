package aggregate

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the first stages of DISTINCT without windows, which work like Trino's MarkDistinct. A stage has the
// valueSet of one argument. It passes every row on, but makes the argument null unless the row is the first with its
// value, or retracts the last. The aggregate behind it has no DISTINCT left, and so is pre-aggregated:
//
//	SELECT site, count(DISTINCT visitor), count(*) FROM visits GROUP BY site
//
//	+(a, 7), +(a, 7), -(a, 7), -(a, 7)  =>  +(a, 7), +(a, NULL), -(a, NULL), -(a, 7)
//
// With several arguments, a row passes one stage after the other. In a later exchange, a repeat may then overtake the
// first row with its value. The group would have rows but no distinct value, and a query that divides by their number
// would fail. So each call of an earlier stage has a "witness", a further call that counts its arguments before they
// are removed. A group has no result while a witness has counted something and its call has not.

// withWitnesses returns a balanced aggregate with its witnesses as further calls, and the call that each belongs to.
func withWitnesses(op plan.Aggregate) (_ plan.Aggregate, witnessed []int) {
	stages := op.DistinctStages()
	witnessed = slices.Concat(stages[:max(len(stages)-1, 0)]...)
	for _, k := range witnessed {
		c := op.Calls[k]
		c.Name, c.Function, c.Distinct = "*witness of "+c.Name, "count", false
		op.Calls = append(slices.Clip(op.Calls), c)
	}
	return op, witnessed
}

// awaitsValue reports whether a group has got a repeat of a value, but no value yet.
func (u *updating) awaitsValue(s *groupState) bool {
	for i, k := range u.witnessed {
		if s.Slots[u.visible()+i].Count > 0 && s.Slots[k].Count <= 0 {
			return true
		}
	}
	return false
}

// addDistinctStages adds the first stages of a balanced aggregate, and returns the output of each.
func (b *Builder) addDistinctStages(n *plan.Node, u *updating, values Rows) (outputs []Rows, err error) {
	whole, err := newUpdating(n, false)
	if err != nil {
		return nil, err
	}
	for i, name := range n.BalancingOperators() {
		own := *whole // the aggregate was balanced because its sets are exactly those of the stages
		own.sets = whole.sets[i : i+1]
		spec := stream.KeyedSpec[groupState, Row, Row]{Uses: []stream.Use{btree.Pages}}
		spec.New = func() stream.KeyedProcessor[groupState, Row, Row] {
			return &distinctStage{rowGrouper{grouper: own.newGrouper()}, u.values}
		}
		by := rowkey.Column{Columns: rowkey.FirstColumns(len(u.keys) + 1)}
		values, by.In = b.addBuckets(u.aggregation, values, u.values, name, own.sets[0].calls)
		spec.NewSorter = operator.SorterFor(b.Builder, n, by.Columns, operator.NewRowCodec)
		keeps := fmt.Sprint(own.callsSignature(), ", retractions: ", own.retracts, own.setsSignature())
		values = stream.ProcessKeyed(name, spec, by.KeyBy(values, name+" keys")).Keeps(keeps)
		outputs = append(outputs, values)
	}
	return outputs, nil
}

// seedStages lets a changed query take over the state of a balanced aggregate, whose values are in its first stages.
func seedStages(result Rows, stages []Rows) func(seed *plan.Node) Rows {
	return func(seed *plan.Node) Rows {
		part := operator.SeedPart(seed)
		all := []Rows{stream.Seed(result, seed.Name, part)}
		for i := 0; part == plan.SeedAccumulators && i < len(stages); i++ {
			all = append(all, stream.Seed(stages[i], seed.Name, part))
		}
		return operator.Union(all)
	}
}

// A distinctStage is the processor of a first stage. The state of a bucket has one tree, and neither rows nor slots.
type distinctStage struct {
	rowGrouper
	output *column.Schema
}

// Process implements stream.KeyedProcessor. The rows have keys, a bucket, the arguments and the key column.
func (g *distinctStage) Process(keys groupKeys, _ int, rows []Row) error {
	g.begin(keys)
	in, set, forest := record.Gather(rows), &g.sets[0], &g.forests[0]
	out := &column.Batch{Schema: g.output, Len: in.Len}
	out.Columns = slices.Concat(in.Columns[:len(g.keys)], in.Columns[len(g.keys)+1:len(in.Columns)-1])
	arguments, passed := out.Columns[len(g.keys):], make([][]int32, len(set.calls))
	var emptied []int
	for i := range rows {
		first := slices.IndexFunc(set.calls, func(k int) bool { return !arguments[k].Null(i) })
		if first < 0 {
			continue
		}
		g.key = arguments[set.calls[first]].AppendSortKey(g.key[:0], i, column.Order{})
		s := keys.Read(i)
		if s != nil && !g.retracts && g.seen(forest.Find(&s.Values[0], g.key), set.calls, arguments, i) {
			continue // a change would put the bucket into the next checkpoint
		}
		if s = keys.Change(i); len(s.Values) == 0 {
			s.Values = make([]btree.Tree, 1)
		}
		entry := forest.Put(&s.Values[0], g.key)
		for c, k := range set.calls {
			if !arguments[k].Null(i) && g.updateCounter(entry, &g.folds[k], operator.SignOf(rows[i])) {
				passed[c] = append(passed[c], int32(i))
			}
		}
		if g.retracts && set.isUnused(entry) {
			forest.Remove(&s.Values[0], g.key)
			emptied = append(emptied, i)
		}
	}
	for _, i := range emptied {
		if s := keys.Read(i); s != nil && s.Values[0].Empty() {
			keys.Drop()
		}
	}
	for c, k := range set.calls {
		arguments[k] = nullExcept(arguments[k], passed[c])
	}
	for i := range rows {
		keys.Emit(Row{Batch: out, At: int32(i), Change: rows[i].Change})
	}
	return nil
}
