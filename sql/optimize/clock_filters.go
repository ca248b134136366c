package optimize

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// Follow returns a logical node with the rows of a query, in which conditions on the current time follow the clock.
//
//	WHERE ts > now() - d          =>  During(Filter(t, Periods(ts > *now - d AS t)))
//	count_if(ts > now() - d)      =>  Aggregate(count_if(t), During(Periods(ts > *now - d AS t)))
//
// unclosed are the aggregations whose windows no longer close, because their rows can now be retracted.
func (u *ClockUses) Follow(root *plan.Node) (rows *plan.Node, unclosed []*plan.Node, err error) {
	defer recoverRefusal(&err)
	f := &follower{ClockUses: u}
	root = u.rewrite(root, func(was *plan.Node, inputs []*plan.Node) *plan.Node {
		n := was
		f.at = was
		if !slices.Equal(inputs, was.Inputs) {
			f.checkTakesChanges(was)
			n = with(was, was.Op, inputs...)
		}
		n = f.withoutConstantRow(n)
		if u.filters(n) {
			n = f.follow(n)
		}
		if closesWindows(was) && !closesWindows(n) {
			unclosed = append(unclosed, was)
		}
		return pick(n, was.Names())
	})
	return u.withoutUnusedCalls(root), unclosed, nil
}

// rewrite is graph.replace for the nodes of one query.
func (u *ClockUses) rewrite(root *plan.Node, f func(was *plan.Node, inputs []*plan.Node) *plan.Node) *plan.Node {
	replaced := map[*plan.Node]*plan.Node{root: root}
	for _, was := range u.nodes(root) {
		inputs := slices.Clone(was.Inputs)
		for i, in := range u.inputsOf(was) {
			inputs[i] = cmp.Or(replaced[in], in)
		}
		replaced[was] = f(was, inputs)
	}
	return replaced[root]
}

func closesWindows(n *plan.Node) bool {
	op, ok := n.Op.(plan.Aggregate)
	if !ok {
		return false
	}
	w, _, _ := closing(n.Inputs[0], op.Keys, n.Names())
	return w != nil
}

// A follower rewrites the conditions of one query. The nodes that its methods return may have further columns.
type follower struct {
	*ClockUses
	at    *plan.Node // with the condition in hand
	added int        // columns
}

func (f *follower) newName(what string) string {
	f.added++
	return fmt.Sprint(what, "#", f.added)
}

func (f *follower) refuse(format string, args ...any) {
	refuse(f.at, "a condition on the current time cannot be kept up to date, because "+format, args...)
}

func (f *follower) checkTakesChanges(n *plan.Node) {
	switch n.Op.(type) {
	case plan.LookupJoin, plan.TemporalJoin, plan.Match, plan.CurrentWatermark:
		f.refuse("FOR SYSTEM_TIME AS OF, MATCH_RECOGNIZE and CURRENT_WATERMARK cannot take a row back: " +
			"put the condition into a WHERE after them")
	}
}

func (f *follower) follow(n *plan.Node) *plan.Node {
	f.checkTakesChanges(n)
	uses := f.below(n)
	usesClock := func(e *expr.Expr) bool { return uses.useOf(e) != noClock }
	switch op := n.Op.(type) {
	case plan.Filter:
		timed, stable := split(factored(op.Condition), usesClock)
		return f.where(filter(n.Inputs[0], stable), timed)
	case plan.Join:
		timed, stable := split(factored(op.Residual), usesClock)
		op.Residual = plan.Chain("and", stable...)
		if op.Kind == plan.InnerJoin {
			return f.where(with(n, op, n.Inputs...), timed)
		}
		return f.outerJoin(n, op, timed)
	}
	inputs, tests := slices.Clone(n.Inputs), make([][]plan.Column, 1)
	op := mapValues(n.Op, func(e, guard *expr.Expr) *expr.Expr {
		if uses.useOf(e) != comparesClock {
			return e
		}
		_, guards := split(plan.Operands("and", guard), usesClock)
		return f.extract(f.inline(e, inputs), guards, inputs, tests)
	})
	if uses.useOf(plan.Exprs(op)...) == comparesClock {
		f.refuse(notCompared)
	}
	return with(n, op, f.during(inputs[0], tests[0], nil))
}

// factored is conjuncts for a condition that calls the clock, which has one value in all branches of an OR.
func factored(e *expr.Expr) (all []*expr.Expr) {
	for _, c := range conjuncts(e) {
		if c.Op == "or" && c.Volatile() && !timefilter.ReplaceClock(c, plan.ClockColumn).Volatile() {
			all = append(all, factor(c)...)
		} else {
			all = append(all, c)
		}
	}
	return all
}

// where returns the rows of a node for which conditions are true now.
func (f *follower) where(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	if conditions == nil {
		return n
	}
	inputs := []*plan.Node{n}
	conditions = plan.Operands("and", f.inline(plan.Chain("and", conditions...), inputs))
	if joinsInTime(inputs[0]) { // such a join frees its own state, and could not if its rows were retracted
		return f.filter(inputs[0], conditions)
	}
	return f.push(inputs[0], conditions)
}

func joinsInTime(n *plan.Node) bool {
	planned := newGraph([]*plan.Node{n}).pushFilters().rewrite(chooseTopN).rewrite(useTime)
	return slices.ContainsFunc(planned.nodes, func(n *plan.Node) bool {
		_, interval := n.Op.(plan.IntervalJoin)
		_, window := n.Op.(plan.WindowJoin)
		return interval || window
	})
}

// push moves conditions below joins, so that the rows which leave are freed there too.
func (f *follower) push(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	inputs := slices.Clone(n.Inputs)
	for side, in := range inputs {
		var below []*expr.Expr
		below, conditions = split(conditions, func(e *expr.Expr) bool { return f.moved(n, side, e) != nil })
		for i, e := range below {
			below[i] = f.moved(n, side, e)
		}
		if below != nil {
			inputs[side] = f.push(in, below)
		}
	}
	if !slices.Equal(inputs, n.Inputs) {
		n = with(n, n.Op, inputs...)
	}
	return f.filter(n, conditions)
}

// moved returns a condition as one on an input of a node, if that leads it below a join. Otherwise it returns nil.
func (f *follower) moved(n *plan.Node, side int, e *expr.Expr) *expr.Expr {
	in := n.Inputs[side]
	if f.isInput(n) || slices.ContainsFunc(plan.Exprs(n.Op), (*expr.Expr).Volatile) {
		return nil
	}
	switch op := n.Op.(type) {
	case plan.Join:
		if in.Covers(e) && !isOptional(op.Kind, side) {
			return e
		}
		return nil
	case plan.Project:
		e = plan.Substitute(e, func(name string) *expr.Expr { return source(n, name) })
	case plan.Filter:
	default:
		return nil
	}
	for next := range in.Inputs {
		if e != nil && f.moved(in, next, e) != nil {
			return e
		}
	}
	return nil
}

// isOptional reports whether a row of a join may lack the values of one input.
func isOptional(kind plan.JoinKind, side int) bool {
	return kind == plan.FullJoin || kind != plan.InnerJoin && (kind == plan.RightJoin) == (side == 0)
}

// outerJoin adds conditions to a join that is no inner join. Those on its optional input filter that input. The join
// gets the tests of the others as columns.
func (f *follower) outerJoin(n *plan.Node, op plan.Join, conditions []*expr.Expr) *plan.Node {
	inputs, tests := slices.Clone(n.Inputs), make([][]plan.Column, 2)
	for side, in := range inputs {
		if op.Kind != plan.FullJoin && isOptional(op.Kind, side) {
			var own []*expr.Expr
			own, conditions = split(conditions, in.Covers)
			inputs[side] = f.where(in, own)
		}
	}
	residual := plan.Operands("and", op.Residual)
	for _, e := range conditions {
		residual = append(residual, f.condition(f.inline(e, inputs), plan.Operands("and", op.Residual), inputs, tests))
	}
	op.Residual = plan.Chain("and", residual...)
	return with(n, op, f.during(inputs[0], tests[0], nil), f.during(inputs[1], tests[1], nil))
}

// filter returns exactly the columns of a node, in the rows for which conditions are true now.
func (f *follower) filter(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	if conditions == nil {
		return n
	}
	tests := make([][]plan.Column, 1)
	condition := f.condition(plan.Chain("and", conditions...), nil, []*plan.Node{n}, tests)
	return pick(f.during(n, tests[0], []*expr.Expr{condition}), n.Names())
}

// during returns the rows of a node with the current values of some tests, as long as conditions on those are true.
func (f *follower) during(n *plan.Node, tests []plan.Column, conditions []*expr.Expr) *plan.Node {
	if tests == nil {
		return filter(n, conditions)
	}
	op := plan.During{From: f.newName("period_start"), Until: f.newName("period_end")}
	return add(f.at, op, filter(add(f.at, plan.Periods{Tests: tests, From: op.From, Until: op.Until}, n), conditions))
}

const notCompared = "the time is used in a lambda or outside of a comparison: compare it with <, =, > or BETWEEN"

// condition is extract for an expression that must have the clock only in comparisons.
func (f *follower) condition(e *expr.Expr, guards []*expr.Expr, inputs []*plan.Node, tests [][]plan.Column) *expr.Expr {
	if e = f.extract(e, guards, inputs, tests); timefilter.CallsClock(e) {
		f.refuse(notCompared)
	}
	return e
}

// extract replaces the comparisons with the clock by columns. It adds each to the tests of the input that it reads.
func (f *follower) extract(e *expr.Expr, guards []*expr.Expr, inputs []*plan.Node, tests [][]plan.Column) *expr.Expr {
	all := new(column.Schema)
	for _, in := range inputs {
		all.Fields = append(all.Fields, in.Schema.Fields...)
	}
	e, err := timefilter.Extract(e, all, guards, func(test *expr.Expr, guards []*expr.Expr) string {
		side := slices.IndexFunc(inputs, func(in *plan.Node) bool {
			return (&plan.Node{Schema: plan.WithClock(in.Schema)}).Covers(test)
		})
		if side < 0 {
			f.refuse("one comparison reads both sides of an outer join or a subquery: move it to an inner join")
		}
		guards, _ = split(guards, inputs[side].Covers)
		test = timefilter.Guarded(test, guards)
		i := slices.IndexFunc(tests[side], func(c plan.Column) bool { return sameValue(c.Value, test) })
		if i < 0 {
			i, tests[side] = len(tests[side]), append(tests[side], plan.Column{Name: f.newName("time_test"), Value: test})
		}
		return tests[side][i].Name
	})
	if err != nil {
		f.refuse("%v", err)
	}
	return e
}

// mapValues returns a projection, an aggregation or an Over with other expressions, and nil for any other operator.
// guard is the FILTER of an argument, or nil.
func mapValues(op plan.Op, f func(e, guard *expr.Expr) *expr.Expr) plan.Op {
	replace := func(e **expr.Expr, guard *expr.Expr) {
		if *e != nil {
			*e = f(*e, guard)
		}
	}
	call := func(c *plan.Call) {
		replace(&c.Argument, c.Filter)
		replace(&c.Filter, nil)
	}
	switch op := op.(type) {
	case plan.Project:
		op.Columns = slices.Clone(op.Columns)
		for i := range op.Columns {
			replace(&op.Columns[i].Value, nil)
		}
		return op
	case plan.Aggregate:
		op.Calls = slices.Clone(op.Calls)
		for i := range op.Calls {
			call(&op.Calls[i])
		}
		return op
	case plan.Over:
		op.Calls = slices.Clone(op.Calls)
		for i := range op.Calls {
			call(&op.Calls[i].Call)
			replace(&op.Calls[i].Default, nil)
		}
		return op
	}
	return nil
}
