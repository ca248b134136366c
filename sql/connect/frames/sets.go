package frames

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

var setOperators = map[wire.SetOpType]string{
	wire.SetUnion: "UNION", wire.SetIntersect: "INTERSECT", wire.SetExcept: "EXCEPT",
}

func (t *Translator) setOperation(m *wire.SetOperation) *dataset {
	left, right := t.relation(m.LeftInput), t.relation(m.RightInput)
	op := &syntax.SetOp{Op: setOperators[m.SetOpType], All: m.IsAll}
	require(op.Op != "", "the type of a set operation")
	if m.ByName {
		alignByName(left, right, m.AllowMissingColumns)
	}
	if len(left.columns) != len(right.columns) {
		mistake("NUM_COLUMNS_MISMATCH", "%s needs equally many columns on both sides, and they have %d and %d",
			op.Op, len(left.columns), len(right.columns))
	}
	if op.Op == "UNION" && left.streaming != right.streaming {
		mistake("", "a union needs two streams or two batches")
	}
	var fields []column.Field
	if len(left.columns) > 0 {
		tables := stubs{}
		op.Left, op.Right = sqltext.SelectAll(tables.add(left.fields())), sqltext.SelectAll(tables.add(right.fields()))
		fields = fieldsOf(must(resolve.Query(&syntax.Query{Body: op}, t.options(tables))))
	}
	op.Left, op.Right = left.operand(), right.operand()
	unchanged := func(c named, f column.Field) bool { return c.value == nil && c.Type.Equal(f.Type) }
	if m.LeftInput.SetOp != nil && slices.EqualFunc(left.columns, fields, unchanged) { // a long chain stays flat
		op.Left = left.block.From[0].(*syntax.DerivedTable).Query.Body
	}
	left.streaming = left.streaming || right.streaming
	return left.successor(&syntax.DerivedTable{Query: &syntax.Query{Body: op}}, fields)
}

func (d *dataset) operand() syntax.QueryBody {
	q := d.query()
	if q.OrderBy == nil {
		return q.Body
	}
	return q
}

// alignByName gives both sides the same columns, and the same fields within them.
func alignByName(left, right *dataset, allowMissing bool) {
	checkDistinctNames(left.columns)
	checkDistinctNames(right.columns)
	fields := mergeFields(left.fields(), right.fields(), allowMissing)
	for _, d := range []*dataset{left, right} {
		columns := make([]named, len(fields))
		for i, f := range fields {
			columns[i] = d.columnLike(f)
		}
		d.show(columns)
	}
}

// mergeFields returns the fields of a, and then those that only b has. The resolver chooses the common types later.
func mergeFields(a, b []column.Field, allowMissing bool) []column.Field {
	all := slices.Clone(a)
	for _, f := range b {
		if i := column.FieldIndex(a, f.Name); i >= 0 {
			all[i].Type = mergeShapes(a[i].Type, f.Type, allowMissing)
		} else {
			all = append(all, f)
		}
	}
	for i, f := range all {
		class := "UNRESOLVED_COLUMN_AMONG_FIELD_NAMES"
		if i >= len(a) {
			class = "NUM_COLUMNS_MISMATCH"
		}
		if !allowMissing && (i >= len(a) || column.FieldIndex(b, f.Name) < 0) {
			mistake(class, "only one side of unionByName has %s: pass allowMissingColumns=True", f.Name)
		}
	}
	return all
}

func mergeShapes(a, b *column.Type, allowMissing bool) *column.Type {
	switch {
	case isStruct(a) && isStruct(b):
		return column.StructOf(mergeFields(a.Fields, b.Fields, allowMissing)...)
	case a.Kind == column.KindList && b.Kind == column.KindList:
		return column.ListOf(mergeShapes(a.Elem, b.Elem, allowMissing))
	}
	return a
}
