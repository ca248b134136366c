package plantest

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// Calls over the column av.
var (
	SumOfV = plan.Call{Name: "sum", Function: "sum", Argument: plan.Col("av")}
	MaxOfV = plan.Call{Name: "max", Function: "max", Argument: plan.Col("av")}
)

// Calls returns the first n of the calls that CallResults computes.
func Calls(p *Plan, n int) []plan.Call {
	v := plan.Col("av")
	return []plan.Call{
		{Name: "rows", Function: "count"},
		{Name: "sum", Function: "sum", Argument: v},
		{Name: "min", Function: "min", Argument: v},
		{Name: "rests", Function: "sum", Argument: p.Expr("7 % av"), Filter: p.Expr("av <> 0")},
		{Name: "distinct", Function: "count", Argument: v, Distinct: true},
		{Name: "big", Function: "count", Filter: p.Expr("av > 2")},
	}[:n]
}

// CallResults computes the results of the first n of Calls for some rows.
func CallResults(rows []Fact, n int) []int64 {
	sum, least, rests, big, seen := int64(-1), int64(-1), int64(-1), int64(0), map[int64]bool{}
	for _, f := range rows {
		if f.V < 0 {
			continue
		}
		sum, seen[f.V] = max(sum, 0)+f.V, true
		if least < 0 || f.V < least {
			least = f.V
		}
		if f.V != 0 {
			rests = max(rests, 0) + 7%f.V
		}
		if f.V > 2 {
			big++
		}
	}
	return []int64{int64(len(rows)), sum, least, rests, int64(len(seen)), big}[:n]
}

// NestedLoops returns the lines of a join by K, with a further condition.
func NestedLoops(kind plan.JoinKind, left, right []Fact, on func(l, r Fact) bool) (rows []string) {
	matched := map[int]bool{}
	for _, l := range left {
		found := false
		for i, r := range right {
			if l.K >= 0 && l.K == r.K && on(l, r) {
				if found, matched[i] = true, true; kind < plan.SemiJoin {
					rows = append(rows, Line(l.K, l.V, l.At, r.K, r.V, r.At))
				}
			}
		}
		if kind == plan.SemiJoin && found || kind == plan.AntiJoin && !found {
			rows = append(rows, Line(l.K, l.V, l.At))
		} else if !found && (kind == plan.LeftJoin || kind == plan.FullJoin) {
			rows = append(rows, Line(l.K, l.V, l.At, -1, -1, -1))
		}
	}
	for i, r := range right {
		if !matched[i] && (kind == plan.RightJoin || kind == plan.FullJoin) {
			rows = append(rows, Line(-1, -1, -1, r.K, r.V, r.At))
		}
	}
	return rows
}

// RandomTopN returns a top-n by k, and its order. Rows that tie under row_number are equal.
func RandomTopN(rng *rand.Rand) (plan.TopN, func(a, b Fact) int) {
	order := column.Order{Descending: rng.IntN(2) == 0, NullsLast: rng.IntN(2) == 0}
	op := plan.TopN{Partition: []string{"ak"}, Order: []plan.SortKey{{Column: "av", Order: order}}, N: 1 + rng.IntN(5), Rank: rng.IntN(2) == 0}
	if !op.Rank {
		op.Order = append(op.Order, plan.SortKey{Column: "aat"})
	}
	if rng.IntN(2) == 0 {
		op.Number = "number"
	}
	return op, func(a, b Fact) int {
		c := cmp.Compare(a.V, b.V)
		if null := a.V < 0 || b.V < 0; null && order.NullsLast || !null && order.Descending {
			c = -c
		}
		if op.Rank {
			return c
		}
		return cmp.Or(c, cmp.Compare(a.At, b.At))
	}
}

// TopOf returns the result for some rows, with the given values before the number.
func TopOf(op plan.TopN, order func(a, b Fact) int, all []Fact, window ...int64) (result []string) {
	for k := int64(-1); k < 3; k++ {
		rows := slices.DeleteFunc(slices.Clone(all), func(f Fact) bool { return f.K != k })
		slices.SortFunc(rows, order)
		for i, f := range rows {
			if op.Rank {
				i = slices.IndexFunc(rows, func(o Fact) bool { return order(o, f) == 0 })
			}
			values := append([]int64{f.K, f.V, f.At}, window...)
			if op.Number != "" {
				values = append(values, int64(i+1))
			}
			if i < op.N {
				result = append(result, Line(values...))
			}
		}
	}
	return result
}
