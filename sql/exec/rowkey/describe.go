package rowkey

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file makes the binary keys of SQL operators readable for the commands weir state and weir why. A binary key does
// not say which types it has. So each keyed operator is registered in the graph with its key columns, and with a
// function that prints a key as an SQL literal, such as (7, 'anna').
//
// The columns that are registered here must be those from which the operator makes its key, in the same order.

// DescribeNode registers the key columns of a node's keyed operators. It skips the text keys of flows.
func DescribeNode(g *stream.Graph, n *plan.Node) {
	by := func(names []string) { Describe(g, n.Name, Fields(n.Inputs[0], names)) }
	on := func(j plan.Join) {
		key := Fields(n.Inputs[0], j.LeftKeys)
		for i, right := range Fields(n.Inputs[1], j.RightKeys) { // numbers of different widths have equal keys
			both := plan.ComparedAs(key[i].Type, right.Type)
			if both != nil && plan.SameKeys(both, right.Type) {
				key[i].Type = both
			}
		}
		Describe(g, n.Name, key)
	}
	switch op := n.Op.(type) {
	case plan.Aggregate:
		if !op.TextKeys {
			by(op.Keys)
		}
	case plan.Deduplicate:
		if !op.TextKeys {
			by(op.Keys)
		}
	case plan.Normalize:
		by(op.Key)
	case plan.Upserts:
		by(op.Key)
	case plan.TopN:
		by(op.Partition)
	case plan.FirstRow:
		by(op.Partition)
	case plan.Over:
		by(op.Partition)
	case plan.Match:
		by(op.Partition)
	case plan.Windows:
		by(op.Partition)
	case plan.Join:
		on(op)
	case plan.WindowJoin:
		on(op.Join)
	case plan.IntervalJoin:
		on(op.Join)
	case plan.TemporalJoin:
		on(op.Join)
	case plan.LookupJoin:
		on(op.Join)
	}
	ends, _ := n.Firing()
	if ends != nil && n.Key != nil { // see window.HoldUntilDue
		Describe(g, n.Name+" due", Fields(n, slices.Concat(ends, n.Key)))
	}
}

// Fields returns the named columns of a node. A column that is repeated gets a new name.
func Fields(n *plan.Node, names []string) (fields []column.Field) {
	var taken []string
	for _, name := range names {
		t := n.Schema.Fields[n.Schema.Index(name)].Type
		if column.ContainsFold(taken, name) {
			name = plan.NewName(name, taken)
		}
		fields, taken = append(fields, column.Col(name, t)), append(taken, name)
	}
	return fields
}

// Describe registers the columns of an operator's binary keys. It does nothing if one of the types has no order.
func Describe(g *stream.Graph, operator string, fields []column.Field) {
	t := column.StructOf(fields...)
	if t.Ordered() {
		g.DescribeSQLKey(operator, keyTypeOf("", t), func(key any) string { return keyText(fields, key) })
	}
}

func keyTypeOf(name string, t *column.Type) dataflow.KeyType {
	d := dataflow.KeyType{Name: name}
	switch t.Kind {
	case column.KindStruct:
		d.Kind = dataflow.KeyStruct
		for _, f := range t.Fields {
			d.Fields = append(d.Fields, keyTypeOf(f.Name, f.Type))
		}
	case column.KindList:
		d.Kind, d.Fields = dataflow.KeyArray, []dataflow.KeyType{keyTypeOf("", t.Elem)}
	case column.KindDecimal:
		d.Kind = t.String()
	default:
		d.Kind = t.Kind.String() // an interval is described as the number that stores it
	}
	return d
}

// keyText returns a binary key or a Long in the SQL syntax that weir state get accepts: 7, or (7, 'anna') for two
// columns. A key that cannot be decoded is shown in hexadecimal.
func keyText(fields []column.Field, key any) string {
	values := column.NewBatch(column.NewSchema(fields...)).Columns
	var err error
	switch key := key.(type) {
	case Long:
		err = UnpackLong(values, key)
	case string:
		if key != "" && key[0] > 1 { // a real key begins with 0 or 1; see Unmatchable
			return "NULL"
		}
		err = Unpack(values, key)
	}
	switch {
	case err != nil:
		return fmt.Sprintf("0x%x", key)
	case len(values) == 1:
		return literal(values[0], 0)
	}
	return rowLiteral(values, 0)
}

func rowLiteral(columns []*column.Vector, i int) string {
	var parts []string
	for _, v := range columns {
		parts = append(parts, literal(v, i))
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

// literal returns a value as an SQL literal on one line. A text with unprintable characters is shown in hexadecimal.
func literal(v *column.Vector, i int) string {
	if v.Null(i) {
		return "NULL"
	}
	s := column.ScalarAt(v, i)
	unprintable := func(r rune) bool { return r == utf8.RuneError || !strconv.IsPrint(r) }
	switch kind := v.Type.Kind; {
	case kind == column.KindStruct:
		return "ROW" + rowLiteral(v.Children, i)
	case kind == column.KindList:
		var parts []string
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			parts = append(parts, literal(v.Children[0], int(k)))
		}
		return "ARRAY[" + strings.Join(parts, ", ") + "]"
	case kind == column.KindLong:
		return strconv.FormatInt(v.Longs[i], 10)
	case kind == column.KindBinary, strings.ContainsFunc(s.Str, unprintable):
		return fmt.Sprintf("X'%x'", s.Str)
	case kind == column.KindString, math.IsNaN(s.Real), math.IsInf(s.Real, 0):
		return syntax.QuoteString(s.Text(), syntax.Flink)
	case kind == column.KindDate:
		return "DATE '" + s.Text() + "'"
	case s.Kind == column.TimeScalar:
		return "TIMESTAMP '" + s.Text() + "'"
	}
	return s.Text()
}
