package sql

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/streaming"
)

// withConstants replaces the parameters of a statement by their values. It also computes the expressions that choose
// versions and partitions, because those must be known before the statement is planned.
func (t *translator) withConstants(
	ctx context.Context, f *stmt.Fragment, statement syntax.Statement,
) (_ syntax.Statement, err error) {
	compute := func(x *syntax.Expr) {
		if _, known := (*x).(*syntax.Literal); !known && *x != nil && err == nil {
			*x, err = t.literal(ctx, f, *x)
		}
	}
	partition := func(values []*syntax.Assignment) {
		for _, a := range values {
			if number, ok := a.Value.(*syntax.Literal); ok && number.Kind == syntax.Number { // 01 is the partition 1
				a.Value = &syntax.Cast{Span: number.Span, X: number, Type: &syntax.Type{Name: "string"}}
			}
			compute(&a.Value)
		}
	}
	statement = syntax.Rewrite(statement, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Param:
			value, failure := parameterValue(f, n)
			if err = cmp.Or(err, failure); err == nil {
				return value
			}
		case *syntax.AsOf:
			if n.Kind != "SYSTEM_TIME" {
				compute(&n.Value)
			}
		case *syntax.Insert:
			partition(n.Partition)
		case *syntax.Truncate:
			partition(n.Partition)
		case *syntax.PartitionSpec:
			partition(n.Values)
		case *syntax.TableFunc:
			for i := 0; stmt.IsFeedFunction(n.Call.Name.String()) && i < len(n.Call.Args); i++ {
				compute(&n.Call.Args[i])
			}
		}
		return n
	})
	return statement, err
}

// literal computes an expression, and returns its value as a string or as NULL.
func (t *translator) literal(ctx context.Context, f *stmt.Fragment, x syntax.Expr) (syntax.Expr, error) {
	row, err := t.evaluate(ctx, f, selectValues(sqltext.CastNode(x, "string"), x))
	if err != nil {
		return x, err
	}
	value := row[0].X.(*syntax.Literal)
	if row[1].Type.Name == "timestamp" && value.Kind == syntax.String {
		instant, zone := row[1].X.(*syntax.Literal), spark.NewLocalTime(f.Settings.Location())
		at, err := sqltext.ParseTime(instant.Value)
		if err == nil && zone.Instant(zone.Local(at.UnixMicro())) != at.UnixMicro() {
			value = instant // The local time is repeated, and would be read as its first occurrence.
		}
	}
	value.Span = x.Pos()
	return value, nil
}

// parameterValue returns the value of a parameter as a constant of its type.
func parameterValue(f *stmt.Fragment, p *syntax.Param) (syntax.Expr, error) {
	value, ok := f.Args[p.Name]
	if !ok {
		return nil, f.Located(&syntax.Error{Code: expr.MissingParameter, Pos: p.From, Message: stmt.NoValue(p.Name).Error()})
	}
	var x syntax.Expr = &syntax.Literal{Span: p.Span, Kind: syntax.String, Value: fmt.Sprint(value)}
	as := &syntax.Type{}
	switch v := value.(type) {
	case nil:
		return &syntax.Literal{Span: p.Span}, nil
	case string:
		return x, nil
	case bool:
		as.Name = "boolean"
	case int16:
		as.Name = "smallint"
	case int32:
		as.Name = "int"
	case int, int64:
		as.Name = "bigint"
	case float32:
		as.Name = "float"
	case float64:
		as.Name = "double"
	case []byte:
		x, as.Name = bytesNode(v), "binary"
	case time.Time:
		x, as.Name = sqltext.InstantNode(v), "timestamp"
	case List:
		return listParameter(p, v)
	default:
		return nil, f.ErrorAt(p.Span, "the parameter :%s is a %T, which this dialect does not take: pass a string, and cast it", p.Name, v)
	}
	return &syntax.Cast{Span: p.Span, X: x, Type: as}, nil
}

func listParameter(p *syntax.Param, l List) (syntax.Expr, error) {
	of, err := syntax.ParseType(l.Of, syntax.DuckDB)
	array := &syntax.Call{Span: p.Span, Name: syntax.NewName("array")}
	for _, text := range l.Values {
		element := &syntax.Literal{}
		if text != nil {
			element = sqltext.StringNode(*text)
		}
		array.Args = append(array.Args, &syntax.Cast{Span: p.Span, X: element, Type: of})
	}
	return &syntax.Cast{Span: p.Span, X: array, Type: &syntax.Type{Name: "array", Elem: of}}, err
}

// warnOfReferences warns of '${name}' for a parameter of the statement. Spark's dialect refuses it instead.
func (s *Session) warnOfReferences(f *stmt.Fragment) {
	warn := s.opts.External.Warn
	if warn == nil || s.grammar() == syntax.Spark || !strings.Contains(f.Src, "${") || declarationIn(f) != nil {
		return
	}
	for _, t := range f.Toks {
		for _, e := range streaming.ReferencesIn(t.Text, t.From) {
			if _, given := f.Args[e.Name]; given {
				warn(e.Message)
			}
		}
	}
}
