package optimize

import (
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// timedJoin returns a window join or an interval join in place of a join, if its condition allows one.
func timedJoin(n *plan.Node, op plan.Join) *plan.Node {
	for i := range op.LeftKeys {
		l, left, _ := closing(n.Inputs[0], []string{compared(n.Inputs[0], op.LeftKeys[i])}, n.Inputs[1].Names())
		r, right, _ := closing(n.Inputs[1], []string{compared(n.Inputs[1], op.RightKeys[i])}, left.Names())
		if l == nil || r == nil {
			continue
		}
		op.LeftKeys, op.RightKeys = slices.Clone(op.LeftKeys), slices.Clone(op.RightKeys)
		if l.Time != op.LeftKeys[i] {
			i, op.LeftKeys, op.RightKeys = len(op.LeftKeys), append(op.LeftKeys, l.Time), append(op.RightKeys, r.Time)
			if op.NullsMatch != nil {
				op.NullsMatch = append(slices.Clip(op.NullsMatch), false)
			}
		}
		if batchedWatermark(n).Batched { // Spark emits a pair at once, and not when its window closes
			return pick(intervalJoin(with(n, op, left, right), op), n.Names())
		}
		above := liftResidual(&op)
		join := plan.WindowJoin{Join: op, End: i, Open: l.Open || r.Open, Lateness: max(l.Lateness, r.Lateness)}
		return pick(filter(with(n, join, left, right), above), n.Names())
	}
	return intervalJoin(n, op)
}

// compared returns the column that a key of a join stands for. Structs are compared by their sort keys.
func compared(in *plan.Node, key string) string {
	if op, ok := in.Op.(plan.Project); ok && op.Value(key).Op == "fn:sort_key" {
		if of := op.Value(key).Args[0]; of.Op == "col" && len(of.Name) == 1 && op.Value(of.Name[0]) != nil && sameValue(op.Value(of.Name[0]), of) {
			return of.Name[0]
		}
	}
	return key
}

// liftResidual takes the residual condition out of an inner join. A filter above it tests whole batches of pairs, and
// follows the error policy.
func liftResidual(op *plan.Join) (conditions []*expr.Expr) {
	if op.Kind == plan.InnerJoin {
		conditions, op.Residual = plan.Operands("and", op.Residual), nil
	}
	return conditions
}

// A precedence says that one column is at most another plus an offset.
type precedence struct {
	early, late string
	offset      time.Duration
	loose       bool // the comparison says more, so it must still be tested
}

// precedences returns what a comparison says about two columns.
func precedences(e *expr.Expr) []precedence {
	if !slices.Contains([]string{"=", "<", "<=", ">", ">="}, e.Op) {
		return nil
	}
	a, b, op := e.Args[0], e.Args[1], e.Op
	if op[0] == '>' {
		a, b, op = b, a, "<"+op[1:]
	}
	var offset time.Duration
	if d, ok := plan.Duration(b); ok && a.Op == "-" { // x - y <= d
		a, b, offset = a.Args[0], a.Args[1], d
	} else if d, ok := plan.Duration(a); ok && b.Op == "-" { // d <= x - y
		a, b, offset = b.Args[1], b.Args[0], -d
	}
	early, before, mostBefore := plan.Shifted(a)
	late, leastAfter, after := plan.Shifted(b)
	if early == nil || late == nil || len(early.Name) > 1 || len(late.Name) > 1 {
		return nil
	}
	slack := mostBefore - before + after - leastAfter
	p := precedence{early.Name[0], late.Name[0], offset + after - before, slack != 0}
	switch {
	case p.offset.Abs() > plan.MaxDuration:
		return nil
	case op == "<":
		p.offset -= time.Microsecond
	case op == "=":
		return []precedence{p, {p.late, p.early, slack - p.offset, p.loose}}
	}
	return []precedence{p}
}

func isTimestamp(n *plan.Node, name string) bool {
	i := n.Schema.Index(name)
	return i >= 0 && (n.Schema.Fields[i].Type.Kind == column.KindTimestamp || n.Schema.Fields[i].Type.Kind == column.KindTimestampNTZ)
}

// intervalJoin frees the rows of each input for which the condition has an upper bound on the other input's time.
func intervalJoin(n *plan.Node, op plan.Join) *plan.Node {
	if n.Inputs[0].Mode != plan.Append || n.Inputs[1].Mode != plan.Append {
		return n
	}
	var expiries [2]*plan.Expiry
	use := func(p precedence) bool {
		for side, own := range n.Inputs {
			kind := n.Inputs[1-side].TimeOf(p.early)
			if kind == plan.NotTime || !isTimestamp(own, p.late) || (kind == plan.ProcessingTime) != (own.TimeOf(p.late) == plan.ProcessingTime) {
				continue
			}
			if e := expiries[side]; e == nil || e.Time == p.early && e.Column == p.late && p.offset < e.Offset {
				expiries[side] = &plan.Expiry{Time: p.early, Column: p.late, Offset: p.offset}
			}
			return expiries[side].Time == p.early && expiries[side].Column == p.late
		}
		return false
	}
	for i, key := range op.LeftKeys {
		if op.NullsMatch == nil || !op.NullsMatch[i] {
			use(precedence{early: key, late: op.RightKeys[i]})
			use(precedence{early: op.RightKeys[i], late: key})
		}
	}
	_, residual := split(plan.Operands("and", op.Residual), func(e *expr.Expr) bool {
		all := precedences(e)
		used, _ := split(all, use)
		return all != nil && len(used) == len(all) && !all[0].loose
	})
	left, right := expiries[0], expiries[1]
	padsLeft, padsRight := op.Kind.Pads()
	byClock := left != nil && n.Inputs[1].TimeOf(left.Time) == plan.ProcessingTime || right != nil && n.Inputs[0].TimeOf(right.Time) == plan.ProcessingTime
	switch {
	case left == nil && (right == nil || padsLeft), right == nil && padsRight:
		return n
	case byClock && (left == nil || right == nil || left.Time != right.Column || right.Time != left.Column):
		return n
	}
	op.Residual = plan.Chain("and", residual...)
	above := liftResidual(&op)
	join := plan.IntervalJoin{Join: op, Left: left, Right: right, DropsLate: !byClock && batchedWatermark(n).Batched}
	return filter(with(n, join, n.Inputs...), above)
}

// pushIntoProbe is push for a temporal or lookup join. Conditions on its left rows go below it. None goes into the
// table, because an older version of a row would take the place of one that is filtered out.
func (p *pusher) pushIntoProbe(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	toLeft, above := split(conditions, n.Inputs[0].Covers)
	return filter(with(n, n.Op, p.push(n.Inputs[0], toLeft), p.push(n.Inputs[1], nil)), above)
}

// withKeys returns a join whose keys are the equalities of its condition that isKey accepts, with its inputs.
func withKeys(n *plan.Node, op plan.Join, left, right *plan.Node, isKey func(right *expr.Expr) bool) (plan.Join, []*plan.Node) {
	keys, residual := split(conjuncts(op.Residual), func(e *expr.Expr) bool {
		_, r := keyOf(left, right, e)
		return r != nil && isKey(r)
	})
	keyed := keyedJoin(n, op.Kind, &plan.Node{Schema: left.Schema}, &plan.Node{Schema: right.Schema}, keys)
	inputs := []*plan.Node{left, right}
	for side, in := range keyed.Inputs {
		if in.Op != nil { // it computes keys
			inputs[side] = add(n, in.Op, inputs[side])
		}
	}
	op = keyed.Op.(plan.Join)
	op.Residual = plan.Chain("and", residual...)
	return op, inputs
}

func lookupJoin(n *plan.Node, op plan.LookupJoin) *plan.Node {
	if n.Inputs[0].Mode != plan.Append {
		refuse(n, "a lookup join cannot take rows that are updated or deleted, because it never revises a result: "+
			"use a regular join")
	}
	var inputs []*plan.Node
	op.Join, inputs = withKeys(n, op.Join, n.Inputs[0], n.Inputs[1], func(*expr.Expr) bool { return true })
	above := liftResidual(&op.Join)
	table, _ := plan.AskedTable(inputs[1])
	queried, _ := plan.QueriedKeys(op.Join, inputs[1])
	if table.Database.Name != "" && (queried == nil || op.Join.NullsMatch != nil) {
		refuse(n, "a lookup in a database needs = with one of the table's strings, integers, decimals or dates, "+
			"and no null-safe equality: CAST the other side to the type of that column")
	}
	if table.URL != "" {
		keys := op.Join.RightKeys
		if len(keys) != 1 || op.Join.NullsMatch != nil || op.Join.Residual != nil || inputs[1].Origin(keys[0]) == "" {
			refuse(n, "a lookup in an HTTP service needs one equality with a column of that table, of the same type: put other conditions into WHERE")
		}
		if op.Join.Kind == plan.InnerJoin { // the operator emits every row
			op.Join.Kind, above = plan.LeftJoin, append(above, plan.Apply("not", plan.Apply("isnull", plan.Col(keys[0]))))
		}
	}
	return pick(filter(with(n, op, inputs...), above), n.Names())
}

// temporalJoin makes the right input of a temporal join the versions of its table, and finds the keys.
func temporalJoin(n *plan.Node, op plan.TemporalJoin) *plan.Node {
	left := n.Inputs[0]
	if left.TimeOf(op.LeftTime) != plan.EventTimeKind || left.Mode != plan.Append {
		refuse(n, "FOR SYSTEM_TIME AS OF needs a time attribute of rows that are only added: name a column that has a watermark, or a PROCTIME() column")
	}
	right := versionsOf(n.Inputs[1], slices.Concat(left.Names(), n.Inputs[1].Names()))
	if right == nil || right.Key == nil || right.EventTime() == "" {
		refuse(n, "the table of a temporal join needs a primary key and a watermark, or must be a view that keeps the last row of each key by ROW_NUMBER() over a time attribute and selects that key")
	}
	op.RightTime = right.EventTime()
	missing := names{}.with(right.Key...)
	var inputs []*plan.Node
	op.Join, inputs = withKeys(n, op.Join, left, right, func(r *expr.Expr) bool {
		if r.Op == "cast" && r.Pos == r.Args[0].Pos { // to the wider type of the left side
			r = r.Args[0]
		}
		isKey := r.Op == "col" && len(r.Name) == 1 && missing.has(r.Name[0])
		for name := range plan.Reads(r) {
			if isKey {
				delete(missing, name)
			}
		}
		return isKey
	})
	for _, key := range right.Key {
		if missing.has(key) {
			refuse(n, "the condition of a temporal join must have an equality for each column of the table's key: add one for %s", key)
		}
	}
	above := liftResidual(&op.Join)
	return pick(filter(with(n, op, inputs...), above), n.Names())
}

// versionsOf returns all versions of the rows of a table, with a time attribute if the table has one, or nil. A column
// that it adds has none of the names taken.
func versionsOf(n *plan.Node, taken []string) *plan.Node {
	switch op := n.Op.(type) {
	case plan.Filter, plan.Expect:
		if in := versionsOf(n.Inputs[0], taken); in != nil {
			return with(n, op, in)
		}
		return nil
	case plan.Project:
		in := versionsOf(n.Inputs[0], taken)
		if in == nil {
			return nil
		}
		if at := in.EventTime(); at != "" && !slices.ContainsFunc(op.Columns, func(c plan.Column) bool { return sameValue(c.Value, plan.Col(at)) }) {
			op.Columns = slices.Insert(slices.Clone(op.Columns), 0, plan.Column{Name: plan.NewName(at, slices.Concat(taken, n.Names())), Value: plan.Col(at)})
		}
		return with(n, op, in)
	case plan.TopN:
		in := n.Inputs[0]
		if op.N != 1 || op.Rank || op.Window != nil || len(op.Order) > 1 || !op.Order[0].Descending || in.Mode != plan.Append || in.EventTime() != op.Order[0].Column {
			return nil
		}
		return numbered(add(n, plan.Versions{Key: op.Partition}, in), op)
	case plan.Normalize:
		return add(n, plan.Versions(op), n.Inputs[0])
	}
	if n.Key == nil {
		return nil
	}
	return add(n, plan.Versions{Key: n.Key}, n)
}
