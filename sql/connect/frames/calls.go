package frames

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// clientCall returns the SQL for a function that the client names. Its arguments are translated.
func (s *scope) clientCall(c *syntax.Call) syntax.Expr { return c }

func (s *scope) udf(m *wire.UDF) syntax.Expr {
	c := &syntax.Call{Args: s.exprs(m.Arguments), Distinct: m.IsDistinct}
	var types []*column.Type
	for _, x := range c.Args {
		if arg, ok := x.(*syntax.NamedArg); ok {
			x = arg.Value
		}
		types = append(types, s.fieldOf(x).Type)
	}
	c.Name = must(s.env.Function(m, types))
	return c
}
