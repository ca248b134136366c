package frames

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

var joinKinds = map[wire.JoinType]string{
	wire.JoinInner: "INNER", wire.JoinCross: "INNER", wire.JoinLeftOuter: "LEFT", wire.JoinRightOuter: "RIGHT",
	wire.JoinFullOuter: "FULL", wire.JoinLeftSemi: "SEMI", wire.JoinLeftAnti: "ANTI",
}

func (t *Translator) join(m *wire.Join) *dataset {
	left := t.relation(m.Left)
	return t.joined(left, t.relation(m.Right), m)
}

func (t *Translator) lateralJoin(m *wire.LateralJoin) *dataset {
	if kind := joinKinds[m.JoinType]; kind != "INNER" && kind != "LEFT" {
		mistake("UNSUPPORTED_JOIN_TYPE", "a lateral join must be inner, left or cross")
	}
	left := t.relation(m.Left)
	left.side()
	inner := t.within(left.scope(), m.Right)
	inner.order = nil
	q := placeIn(t, left.block, inner.query())
	right := inner.successor(&syntax.DerivedTable{Lateral: true, Query: q}, inner.fields())
	right.instance = inner.instance
	return t.joined(left, right, &wire.Join{JoinCondition: m.JoinCondition, JoinType: m.JoinType})
}

// side returns the rows as an item of FROM.
func (d *dataset) side() syntax.Table {
	if b := d.block; b.computes || b.Where != nil || b.From == nil {
		d.wrap()
	}
	return d.block.From[0]
}

func (t *Translator) joined(left, right *dataset, m *wire.Join) *dataset {
	j := &syntax.Join{Kind: joinKinds[m.JoinType], Left: left.side(), Right: right.side()}
	require(j.Kind != "", "the type of a join")
	d := t.newDataset(j)
	for _, side := range []*dataset{left, right} {
		side.block.parent, side.block.merged = d.block, true
		d.columns, d.hidden = append(d.columns, side.columns...), append(d.hidden, side.hidden...)
		d.streaming = d.streaming || side.streaming
	}
	var on syntax.Expr
	if m.JoinCondition != nil {
		s := d.scope()
		s.inputs = []*instance{left.instance, right.instance}
		on = s.expr(m.JoinCondition)
	}
	leftKeys, rightKeys := left.joinKeys(m.UsingColumns, "left"), right.joinKeys(m.UsingColumns, "right")
	for i, key := range leftKeys {
		on = infix(on, "AND", infix(key.ref(), "=", rightKeys[i].ref()))
	}
	switch {
	case on != nil:
		t.checkCondition(on)
		j.On = d.place(on)
	case j.Kind == "INNER":
		j.Kind = "CROSS"
	default:
		j.On = boolean(true)
	}
	switch j.Kind {
	case "SEMI", "ANTI":
		d.columns, d.hidden, rightKeys = left.columns, left.hidden, nil
	case "LEFT":
		right.padWithNulls()
	case "RIGHT":
		left.padWithNulls()
		leftKeys, rightKeys = rightKeys, leftKeys
	case "FULL":
		left.padWithNulls()
		right.padWithNulls()
	}
	d.mergeKeys(leftKeys, rightKeys, j.Kind == "FULL")
	return d
}

func (d *dataset) joinKeys(names []string, side string) (keys []named) {
	for _, name := range names {
		i := slices.IndexFunc(d.columns, hasName(name))
		if i < 0 {
			mistake("UNRESOLVED_USING_COLUMN_FOR_JOIN", "the %s side of the join has no column %s", side, name)
		}
		keys = append(keys, d.columns[i])
	}
	return keys
}

func (d *dataset) padWithNulls() {
	for _, c := range slices.Concat(d.columns, d.hidden) {
		c.Nullable = true
	}
}

// mergeKeys puts the keys of one side first, and hides those of the other. A full join takes a value from either.
func (d *dataset) mergeKeys(shown, hidden []named, full bool) {
	keys := slices.Concat(shown, hidden)
	if full {
		for i, c := range shown {
			shown[i] = d.compute(as(call("coalesce", c.ref(), hidden[i].ref()), c.name))
		}
		hidden = keys
	}
	d.columns, d.hidden = slices.Concat(shown, without(d.columns, keys)), slices.Concat(hidden, d.hidden)
}

// nearestByJoin ranks all pairs, so its result is exact in both modes.
func (t *Translator) nearestByJoin(m *wire.NearestByJoin) *dataset {
	left, right := t.relation(m.Left), t.relation(m.Right)
	row := left.rowNumber(nil)
	ranked := &wire.Function{FunctionName: "isnotnull", Arguments: []*wire.Expression{m.RankingExpression}}
	join := &wire.Join{JoinType: wire.JoinInner, JoinCondition: &wire.Expression{UnresolvedFunction: ranked}}
	if strings.HasPrefix(strings.ToLower(m.JoinType), "left") {
		join.JoinType = wire.JoinLeftOuter
	}
	d := t.joined(left, right, join)
	d.needBatch("nearestByJoin")
	s := d.scope()
	s.inputs = []*instance{left.instance, right.instance}
	d.sortBy(d.compute(as(s.expr(m.RankingExpression), "rank")))
	if strings.EqualFold(m.Direction, "similarity") {
		d.order[0].Direction = "DESC"
	}
	d.where(infix(d.rowNumber([]named{row}).ref(), "<=", rowCount(m.NumResults)))
	d.order = nil
	return d
}
