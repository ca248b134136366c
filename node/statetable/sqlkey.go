package statetable

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A sqlKey is the keyCodec with which people see the keys of an SQL operator: as records of their columns. Tables have
// the stored keys instead, because a join also has keys that are no values.
type sqlKey struct {
	t       *valueType
	columns *column.Schema
	stored  keyCodec // of a string with the sort keys of the columns, or of a struct of a long and whether it is null
}

// showSQLKeys gives the operator that codec, if its graph describes the columns.
func (o *operator) showSQLKeys() error {
	if o.def.Layout == nil || o.def.Layout.SQLKey == nil {
		return nil
	}
	t, c, err := sqlKeyType(*o.def.Layout.SQLKey)
	if err != nil {
		return fmt.Errorf("the key of operator %q: %w", o.def.Name, err)
	}
	o.key = sqlKey{t, column.NewSchema(c.Fields...), o.key}
	return nil
}

// hasOpaqueKeys reports whether an operator of a graph has binary keys of SQL that the graph does not describe.
func (o *operator) hasOpaqueKeys(g *dataflow.Graph) bool {
	hasRows := func(op dataflow.Operator) bool { return op.Elem == "record.Row" } // as stored graphs name it
	return o.key.valueType().kind == kindString && slices.ContainsFunc(g.Operators, hasRows)
}

// sqlKeyType returns the type of the values of a description, and that of a column with their keys.
func sqlKeyType(d dataflow.KeyType) (*valueType, *column.Type, error) {
	t, c := recordOf(), column.StructOf()
	for _, f := range d.Fields {
		part, of, err := sqlKeyType(f)
		if err != nil {
			return nil, nil, err
		}
		t.fields = append(t.fields, field{name: f.Name, typ: optional(part)})
		c.Fields = append(c.Fields, column.Col(f.Name, of))
	}
	switch {
	case d.Kind == dataflow.KeyStruct:
		return t, c, nil
	case d.Kind == dataflow.KeyArray && len(d.Fields) == 1:
		return arrayOf(t.fields[0].typ, unbounded), column.ListOf(c.Fields[0].Type), nil
	}
	c, err := column.ParsePrimitive(d.Kind)
	if err != nil {
		return nil, nil, err
	}
	t = typeOfColumn(c)
	if t.kind == kindInt { // all sizes have the same keys
		c = column.Of(column.KindLong)
	}
	return t, c, nil
}

func (k sqlKey) valueType() *valueType { return k.t }

func (k sqlKey) encode(key any) ([]byte, error) {
	values := column.NewBatch(k.columns).Columns
	for i, v := range key.([]any) {
		formOf(k.t.fields[i].typ, nil).append(values[i], v)
	}
	b := k.bytesOf(values)
	kept, err := k.decode(b)
	if err != nil || !bytes.Equal(appendJSON(nil, k.t, normalize(kept)), appendJSON(nil, k.t, normalize(key))) {
		return nil, errors.New("its columns cannot hold these values exactly")
	}
	return b, nil
}

func (k sqlKey) isLong() bool { return k.stored.valueType().kind == kindRecord }

// bytesOf returns the stored key of columns with one row.
func (k sqlKey) bytesOf(values []*column.Vector) (b []byte) {
	switch {
	case k.isLong() && values[0].Null(0):
		return append(make([]byte, 8), 1)
	case k.isLong():
		return append(binary.BigEndian.AppendUint64(nil, uint64(values[0].Longs[0])), 0)
	}
	for _, v := range values {
		b = v.AppendSortKey(b, 0, column.Order{})
	}
	return b
}

func (k sqlKey) decode(b []byte) (_ any, err error) {
	if k.isLong() {
		pair, err := k.stored.decode(b)
		if err != nil || pair.([]any)[1] == true {
			return []any{nil}, err
		}
		return pair.([]any)[:1], nil
	}
	values, rest, cells := column.NewBatch(k.columns).Columns, string(b), []any{}
	for _, v := range values {
		if rest, err = v.AppendFromKey(rest); err != nil {
			return nil, errKeyType
		}
		cells = append(cells, cell(v, 0))
	}
	if !bytes.Equal(k.bytesOf(values), b) {
		return nil, errKeyType
	}
	return coerce(k.t, cells)
}

// parse reads SQL values or JSON. The value of a single column needs no brackets, and a string or a time no quotes.
func (k sqlKey) parse(text string) (any, error) {
	if text == "" && len(k.t.fields) == 0 {
		return coerce(k.t, []any{})
	}
	v, err := parseJSON(text)
	if err != nil {
		v, err = parseSQL(text)
	}
	if len(k.t.fields) != 1 {
		if err != nil {
			return nil, err
		}
		return coerce(k.t, v)
	}
	if err == nil {
		if key, err := coerce(k.t, []any{v}); err == nil {
			return key, nil
		}
		if key, err := coerce(k.t, v); err == nil {
			return key, nil
		}
	}
	return coerce(k.t, []any{text})
}

var errNoValues = errors.New(`write its values as SQL or as JSON, such as (7, 'anna') or [7, "anna"]`)

// parseSQL reads a literal or a row of them for coerce.
func parseSQL(text string) (any, error) {
	if text == "()" {
		return []any{}, nil
	}
	e, err := syntax.ParseExpr(text, syntax.Flink)
	if err != nil {
		return nil, errNoValues
	}
	return valueOf(e)
}

func valueOf(e syntax.Expr) (any, error) {
	switch e := e.(type) {
	case *syntax.Literal:
		return map[syntax.LiteralKind]any{
			syntax.Null: nil, syntax.Bool: e.Value == "TRUE", syntax.Number: json.Number(e.Value), syntax.String: e.Value,
		}[e.Kind], nil
	case *syntax.TypedLiteral:
		if e.Type.Name == "x" {
			return hex.DecodeString(e.Value)
		}
		return e.Value, nil
	case *syntax.Unary:
		if x, ok := e.X.(*syntax.Literal); ok && e.Op == "-" && x.Kind == syntax.Number {
			return json.Number("-" + x.Value), nil
		}
	case *syntax.Row:
		return mapItems(e.Items, valueOf)
	case *syntax.Call:
		if len(e.Name) == 1 && column.ContainsFold([]string{"row", "array"}, syntax.Names(e.Name)[0]) {
			return mapItems(e.Args, valueOf)
		}
	}
	return nil, errNoValues
}
