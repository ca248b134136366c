package sql

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// variables are those of DECLARE VARIABLE. Each is a constant, cast to the variable's type.
type variables struct {
	t               *translator
	values, initial map[string]*syntax.Cast // by variableKey
}

func variableKey(name syntax.Name) string {
	return strings.TrimPrefix(strings.TrimPrefix(sqltext.NameKey(name), "system."), "session.")
}

// find returns the value of the variable that a name means, or of a field of it, or else nil.
func (v *variables) find(name syntax.Name) syntax.Expr {
	if value := v.values[variableKey(name)]; value != nil {
		return value
	}
	if last := len(name) - 1; last > 0 {
		if whole := v.find(name[:last]); whole != nil {
			return &syntax.Field{Span: name[last].Span, X: whole, Name: name[last]}
		}
	}
	return nil
}

func (v *variables) declare(ctx context.Context, f *stmt.Fragment, n *syntax.DeclareVariable, out Output) error {
	key, value := variableKey(n.Name), n.Default
	if v.values[key] != nil && !n.Replace {
		return f.ErrorAt(n.Name[0].Span, "the variable %s exists: DECLARE OR REPLACE replaces it", n.Name)
	}
	if value == nil {
		value = &syntax.Literal{}
	}
	if n.Type != nil {
		value = &syntax.Cast{Span: value.Pos(), X: value, Type: n.Type}
	}
	row, err := v.t.evaluate(ctx, f, selectValues(value))
	if err != nil {
		return err
	}
	v.values[key], v.initial[key] = row[0], row[0]
	return out.Done(key+" is a variable of this session", 0)
}

// set computes all new values before it assigns any.
func (v *variables) set(ctx context.Context, f *stmt.Fragment, n *syntax.SetVariables, out Output) (err error) {
	var row []*syntax.Cast
	if n.Query != nil {
		if row, err = v.t.evaluate(ctx, f, n.Query); err != nil {
			return err
		}
		if len(row) != len(n.Set) {
			return f.ErrorAt(n.Query.Span, "the query has %d columns for %d variables", len(row), len(n.Set))
		}
	}
	values := make([]syntax.Expr, len(n.Set))
	for i, a := range n.Set {
		initial, value := v.initial[variableKey(a.Column)], a.Value
		switch {
		case initial == nil:
			return f.ErrorAt(a.Span, "there is no variable %s: DECLARE VARIABLE creates it", a.Column)
		case row != nil:
			value = row[i]
		case sqltext.IsDefault(value):
			value = initial
		}
		values[i] = &syntax.Cast{Span: a.Span, X: value, Type: initial.Type}
	}
	if row, err = v.t.evaluate(ctx, f, selectValues(values...)); err != nil {
		return err
	}
	for i, a := range n.Set {
		v.values[variableKey(a.Column)] = row[i]
	}
	return out.Done("done", 0)
}

func (v *variables) drop(f *stmt.Fragment, n *syntax.Drop, out Output) error {
	key := variableKey(n.Name)
	if v.values[key] == nil && !n.IfExists {
		return f.ErrorAt(n.Name[0].Span, "there is no variable %s: IF EXISTS ignores that", n.Name)
	}
	delete(v.values, key)
	delete(v.initial, key)
	return out.Done(key+" is dropped", 0)
}

func selectValues(values ...syntax.Expr) *syntax.Query {
	s := &syntax.Select{}
	for i, x := range values {
		s.Items = append(s.Items, &syntax.SelectItem{Span: x.Pos(), X: x, Alias: syntax.Ident{Name: fmt.Sprint("value", i+1)}})
	}
	return &syntax.Query{Body: s}
}

// evaluate returns the one row of a query as constants. Without a row they are null.
func (t *translator) evaluate(ctx context.Context, f *stmt.Fragment, q *syntax.Query) (row []*syntax.Cast, err error) {
	rows, err := t.selection(ctx, f, q, t.options(ctx, f))
	if err == nil {
		err = coldef.Storable(rows.Columns)
	}
	if err != nil {
		return nil, err
	}
	answer := &result.OneRow{}
	if err := t.s.answer(ctx, duck.Query{Text: "SELECT *, count(*) OVER () > 1 FROM (FROM (" + rows.Text + ") LIMIT 2)"},
		answer); err != nil {
		return nil, err
	}
	if answer.Values == nil {
		answer.Values = make([]any, len(rows.Columns))
	} else if answer.Values[len(rows.Columns)] == true {
		return nil, f.ErrorAt(q.Span, "the query has more than one row: aggregate them, or add LIMIT 1")
	}
	for i, c := range rows.Columns {
		v := column.NewVector(c.Type)
		if err := callback.Append(v, answer.Values[i]); err != nil {
			return nil, err
		}
		row = append(row, constantAt(v, 0))
	}
	return row, nil
}

// constantAt returns a value as an expression in Spark's dialect.
func constantAt(v *column.Vector, i int) *syntax.Cast {
	call := &syntax.Call{}
	typed := &syntax.Cast{X: call, Type: sqltext.TypeNode(v.Type)}
	switch t := v.Type; {
	case v.Null(i):
		typed.X = &syntax.Literal{}
	case t.Kind == column.KindBinary:
		typed.X = bytesNode(v.Bytes(i))
	case t.Kind == column.KindTimestamp:
		typed.X = sqltext.InstantNode(time.UnixMicro(v.Longs[i]))
	case t.Primitive():
		typed.X = sqltext.StringNode(column.ScalarAt(v, i).Text())
	case t.IsVariant():
		whole, _, _ := v.VariantAt(i) // a damaged one is no JSON either
		call.Name, call.Args = syntax.NewName("parse_json"), []syntax.Expr{sqltext.StringNode(whole.String())}
	case t.Kind == column.KindStruct:
		call.Name = syntax.NewName("named_struct")
		for k, f := range t.Fields {
			call.Args = append(call.Args, sqltext.StringNode(f.Name), constantAt(v.Children[k], i))
		}
	default:
		call.Name = syntax.NewName(typed.Type.Name)
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			for _, part := range v.Children {
				call.Args = append(call.Args, constantAt(part, int(k)))
			}
		}
	}
	return typed
}

func bytesNode(b []byte) syntax.Expr {
	return &syntax.TypedLiteral{Type: &syntax.Type{Name: "x"}, Value: hex.EncodeToString(b)}
}
