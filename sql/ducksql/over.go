package ducksql

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// over prints a call of a window function, whose result has the type t.
func (b *block) over(x *resolve.WindowCall, t *column.Type) value {
	var partition []value
	for _, key := range x.Partition {
		partition = append(partition, b.windowKey(key))
	}
	var order []sortKey
	for _, key := range x.OrderBy {
		order = append(order, sortKey{value: b.sortable(b.windowKey(key.Value)), Order: key.Order})
	}
	if x.Function == "row_number" && b.versions.takes(partition, order) {
		one, _ := literal(column.Scalar{Kind: column.IntScalar, Int: 1}, t)
		return one
	}
	b.overs++
	v := value{traits: readsRows}
	switch x.Function {
	case "row_number":
		v = b.rank(partition, order)
	case "rank", "dense_rank", "percent_rank", "cume_dist":
		v.text = x.Function + "() OVER (" + windowText(partition, order) + ")"
	default:
		frame := b.frame(x, order)
		if x.Frame != nil && x.Frame.Rows || x.Frame == nil && x.Aggregate == nil {
			frame = b.breakTies(b.identifying(), order) + frame
		}
		over := " OVER (" + windowText(partition, order) + frame + ")"
		if x.Aggregate != nil {
			return b.combine(x.Aggregate, b.basicCalls(x.Aggregate, over))
		}
		v.text = b.positionalCall(x) + over
	}
	if t.Kind != column.KindLong {
		v.text = castText(v.text, t)
	}
	v.typ = t
	return v
}

func (b *block) windowKey(e *resolve.Expr) value {
	if id, ok := b.drawn[e]; ok {
		return b.values[id]
	}
	return b.expr(e)
}

func (b *block) positionalCall(x *resolve.WindowCall) string {
	var args []string
	if x.Argument != nil {
		args = append(args, b.expr(x.Argument).text)
	}
	if x.Function != "first_value" && x.Function != "last_value" {
		args = append(args, strconv.Itoa(x.N))
	}
	if x.Default != nil {
		args = append(args, b.expr(x.Default).text)
	}
	if x.IgnoreNulls {
		args[len(args)-1] += " IGNORE NULLS"
	}
	return x.Function + "(" + strings.Join(args, ", ") + ")"
}

func windowText(partition []value, order []sortKey) string {
	return clause("PARTITION BY ", texts(partition), ", ") + clause(" ORDER BY ", sortTexts(order), ", ")
}

// frame prints the frame of a window. For a RANGE with offsets it changes the sort key to one that fits them.
func (b *block) frame(x *resolve.WindowCall, order []sortKey) string {
	f, unit := x.Frame, "RANGE"
	switch {
	case f == nil:
		return ""
	case f.Rows:
		unit = "ROWS"
	case f.Groups:
		unit = "GROUPS"
	}
	bounds, offsets := []plan.Bound{f.Start, f.End}, make([]value, 2)
	for i, bound := range bounds {
		if bound.Offset != nil {
			offsets[i] = b.finish(x.Syntax, b.inputs(), bound.Offset)
		}
	}
	if unit == "RANGE" && cmp.Or(f.Start.Offset, f.End.Offset) != nil {
		order[0].value = b.alignRange(x.Syntax, order[0].value, offsets)
	}
	text := " " + unit + " BETWEEN " + boundText(f.Start, offsets[0]) + " AND " + boundText(f.End, offsets[1])
	if f.Exclude != "" {
		text += " EXCLUDE " + f.Exclude
	}
	return text
}

func boundText(b plan.Bound, offset value) string {
	switch {
	case b.Offset == nil && !b.Unbounded:
		return "CURRENT ROW"
	case b.Following:
		return cmp.Or(offset.text, "UNBOUNDED") + " FOLLOWING"
	}
	return cmp.Or(offset.text, "UNBOUNDED") + " PRECEDING"
}

// alignRange converts the offsets of a RANGE, of which one may be missing, and returns the sort key that fits them.
func (p *printer) alignRange(at syntax.Node, key value, offsets []value) value {
	common, aligned := key.typ, key
	for _, offset := range offsets {
		if offset.typ != nil && isNumber(common) {
			common = p.Scope.CommonType(common, offset.typ)
		}
	}
	for i, offset := range offsets {
		switch {
		case offset.typ == nil || key.typ.IsInterval():
		case isNumber(key.typ):
			aligned, offsets[i] = p.cast(at, key, common), p.cast(at, offset, common)
		case offset.typ.CountsMonths():
			aligned.text = "make_timestamp(" + micros(key.text) + ")"
			offsets[i].text = "to_months(" + castText(offset.text, integer) + ")"
		case isInteger(offset.typ):
			aligned.text, offsets[i].text = micros(key.text), fmt.Sprint("(", offset.text, " * ", plan.MicrosPerDay, ")")
		default:
			aligned.text = micros(key.text)
		}
	}
	return aligned
}
