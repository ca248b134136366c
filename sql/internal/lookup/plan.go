package lookup

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/resolve"
)

// A Plan is a Query for one schema of its table.
type Plan struct {
	Columns []result.Column

	query            *Query
	selected, sorted []int            // positions in the schema
	operands         []*column.Vector // for each key column
	localize         func([]any)      // may be nil
	values           []any
}

// Bind returns nil if the query names other columns than the schema's, or some whose values DuckDB would convert.
func (q *Query) Bind(schema *column.Schema, zone *time.Location) *Plan {
	p, ok := &Plan{query: q}, true
	find := func(name string) int {
		i := column.FieldIndex(schema.Fields, name)
		ok = ok && i >= 0 && isPlain(schema.Fields[i].Type) &&
			(q.Dialect == syntax.DuckDB || resolve.CharWidth(schema.Fields[i]) == 0)
		return max(i, 0)
	}
	add := func(name, alias string) {
		i := find(name)
		if q.Dialect == syntax.DuckDB { // Spark keeps the query's letter case
			name = schema.Fields[i].Name
		}
		p.selected = append(p.selected, i)
		p.Columns = append(p.Columns, result.Column{Name: cmp.Or(alias, name), Type: ducksql.TypeName(schema.Fields[i].Type)})
	}
	for _, item := range q.items {
		if item.column != "" {
			add(item.column, item.alias)
			continue
		}
		for _, f := range schema.Fields {
			add(f.Name, "")
		}
	}
	for _, name := range q.KeyColumns {
		p.operands = append(p.operands, column.NewVector(schema.Fields[find(name)].Type))
	}
	for _, by := range q.order {
		i := find(by.name)
		p.sorted, ok = append(p.sorted, i), ok && schema.Fields[i].Type.Primitive()
	}
	if !ok {
		return nil
	}
	p.localize, p.values = result.InZone(p.Columns, zone), make([]any, len(p.Columns))
	return p
}

// isPlain reports whether callback.ResultValue knows a type.
func isPlain(t *column.Type) bool {
	switch {
	case t.IsVariant(), t.IsInterval(), t.IsVoid():
		return false
	case t.Kind == column.KindStruct:
		return len(t.Fields) > 0 && all(t.Fields, func(f column.Field) bool { return isPlain(f.Type) })
	case t.Kind == column.KindMap:
		return t.Key.Keyed() && t.Key.Kind != column.KindBinary && isPlain(t.Key) && isPlain(t.Elem)
	}
	return t.Elem == nil || isPlain(t.Elem)
}

// ParamTypes returns what Session.ParamTypes would for some parameters, and "" where it takes DuckDB to tell.
func (p *Plan) ParamTypes(count int) []string {
	types, seen := make([]string, count), make([]bool, count)
	note := func(o operand, of string) {
		if i := o.param - 1; i >= 0 && i < count {
			if seen[i] && types[i] != of || o.cast == "DECIMAL" {
				of = ""
			}
			types[i], seen[i] = of, true
		}
	}
	first := 0
	for _, c := range p.query.conditions {
		of, suffix := "", ""
		if c.width == 1 && all(c.operands, func(o operand) bool { return o.param > 0 && o.cast == "" }) {
			of = ducksql.TypeName(p.operands[first].Type)
		}
		if c.array {
			suffix = "[]"
		}
		for _, o := range c.operands {
			note(o, cmp.Or(o.cast, of)+suffix)
		}
		first += c.width
	}
	if o := p.query.limit; o != nil {
		note(*o, cmp.Or(o.cast, "BIGINT"))
	}
	return types
}

// Arrange sorts and limits the positions of the rows that were found. It declines to sort nulls, whose place depends on
// the dialect and on settings.
func (p *Plan) Arrange(b *column.Batch, rows []int, args []Arg) ([]int, bool) {
	if len(rows) > 1 && p.sorted != nil {
		keys := make([][]byte, b.Len)
		for k, position := range p.sorted {
			v, order := b.Columns[position], column.Order{Descending: p.query.order[k].descending}
			for _, i := range rows {
				if v.Null(i) {
					return nil, false
				}
				keys[i] = v.AppendSortKey(keys[i], i, order)
			}
		}
		slices.SortFunc(rows, func(i, j int) int { return bytes.Compare(keys[i], keys[j]) })
	}
	if p.query.limit == nil {
		return rows, true
	}
	limit := p.query.limit.evaluate(args)
	n, ok := limit.integer()
	if !ok || integerBits(limit.Type) == 0 || n < 0 || !fits(n, 32) {
		return nil, false
	}
	return rows[:min(len(rows), int(n))], true
}

// Send gives the result to out.
func (p *Plan) Send(b *column.Batch, rows []int, out result.Output) error {
	if err := out.Columns(p.Columns); err != nil {
		return err
	}
	for _, i := range rows {
		for k, position := range p.selected {
			p.values[k] = callback.ResultValue(b.Columns[position], i)
		}
		if p.localize != nil {
			p.localize(p.values)
		}
		if err := out.Row(p.values); err != nil {
			return err
		}
	}
	return out.End()
}
