package frames

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// collectors has, for a function with a lambda, one that passes it the same values and returns all its results.
var collectors = map[string]string{
	"transform": "transform", "filter": "transform", "exists": "transform", "forall": "transform",
	"transform_values": "transform_values", "transform_keys": "transform_values", "map_filter": "transform_values",
	"zip_with": "zip_with", "map_zip_with": "map_zip_with",
}

func parameters(lambda *wire.Expression) (names []syntax.Ident) {
	for _, v := range lambda.LambdaFunction.Arguments {
		names = append(names, syntax.NewName(v.NameParts...)...)
	}
	return names
}

// inside returns the scope of the next argument of a call.
func (s *scope) inside(c *syntax.Call, arg *wire.Expression) *scope {
	if arg.LambdaFunction == nil {
		return s
	}
	inner, lambda := *s, &syntax.Lambda{Params: parameters(arg)}
	inner.lambdas = append(slices.Clip(s.lambdas), call(c.Name.String(), append(slices.Clip(c.Args), lambda)...))
	return &inner
}

// fieldWithin is fieldOf for an expression that may read the variables of the lambdas around it.
//
//	x.a within filter(items, x -> ..) => the element of transform(items, x -> x.a)
func (s *scope) fieldWithin(x syntax.Expr) (column.Field, error) {
	tree, err := s.probe(selecting(x))
	if err == nil {
		return tree.Items[0].Field(), nil
	}
	if len(s.lambdas) == 0 {
		return column.Field{}, err
	}
	outer, c := *s, s.lambdas[len(s.lambdas)-1]
	outer.lambdas = s.lambdas[:len(s.lambdas)-1]
	collector := collectors[c.Name.String()]
	if collector == "" {
		return column.Field{}, wire.Unsupported("withField and dropFields within "+c.Name.String(), "use struct")
	}
	c.Args[len(c.Args)-1].(*syntax.Lambda).Body = x
	all, err := outer.fieldWithin(call(collector, c.Args...))
	if err != nil {
		return column.Field{}, err
	}
	return elementOf(all.Type), nil
}
