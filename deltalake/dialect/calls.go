package dialect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A call is a call whose arguments are bound and checked.
type call struct {
	*binder
	f        *function
	x        *syntax.Call
	name     string
	args     []value // without the lambdas
	lambdas  []*syntax.Lambda
	bodies   []value // of the lambdas that have been bound
	keywords map[string]*syntax.KeywordArg
	bareNull bool // an argument is a NULL that got the type of its parameter
}

func (b *binder) call(x *syntax.Call) value {
	c := &call{binder: b, x: x, name: strings.ToLower(x.Name.String())}
	if len(x.Args) == 3 && b.declared[c.name] == nil {
		c.name = cmp.Or(unitVariants[c.name], c.name)
	}
	c.f = catalog().functions[c.name]
	if !c.f.isScalar() || !IsBuiltin(c.name) {
		c.f = cmp.Or(b.declaredFunction(c.name), c.f)
	}
	switch {
	case !c.f.isScalar():
		kind := "function "
		if c.f != nil {
			kind = "scalar function "
		}
		message := "there is no " + kind + c.name + ": " + adviceFor(c.name)
		panic(&syntax.Error{Code: expr.UnknownFunction, Pos: x.From, Name: c.name, Message: message})
	case x.Distinct || x.IgnoreNulls || x.OrderBy != nil || x.WithinGroup != nil || x.Filter != nil || x.Over != nil:
		b.fail(x, expr.WrongArguments, "%s is a scalar function, and takes no DISTINCT, order, FILTER or OVER", c.name)
	}
	args, err := c.f.positional(x)
	b.check(x, expr.WrongArguments, err)
	if c.f.rewrite != nil && len(args) > 0 {
		args = c.f.rewrite(args)
	}
	c.bindArguments(args)
	given := slices.Clone(c.args)
	if n := c.f.needsFirst; n > 0 {
		c.args[n] = c.unlessNull(c.args[n], c.args[:n]...)
	}
	v := c.value()
	v.nulls = c.resultNulls(given, v.t)
	return v
}

func (c *call) value() value {
	switch {
	case c.f.bytewise && c.takesBytes():
		return c.bytewise()
	case c.f.bind == nil:
		return apply(c.name, c.f.returns, c.args...)
	}
	return c.f.bind(c)
}

// takesBytes reports whether a bytewise function has only binary values in place of strings.
func (c *call) takesBytes() bool {
	return c.args[0].t.Kind == column.KindBinary &&
		!slices.ContainsFunc(c.args, func(v value) bool { return isText(v.t) })
}

// callKernel binds a function whose kernel has another name.
func callKernel(name string) func(*call) value {
	return func(c *call) value { return apply(name, c.f.returns, c.args...) }
}

// sameAs binds a function as Spark's function of another name.
func sameAs(name string) func(*call) value {
	return func(c *call) value { return c.as(name, c.args...) }
}

// sameType binds a function whose result has the type of its first argument.
func (c *call) sameType() value { return apply(c.name, c.args[0].t, c.args...) }

// triedByFormat is tried for a function whose second argument is a constant format. A null one never fails.
func (c *call) triedByFormat() value {
	if len(c.args) == 2 && c.isNullConstant(1) {
		return c.as(strings.TrimPrefix(c.name, "try_"), c.args...)
	}
	return c.tried()
}

// tried binds try_f, which is null where f fails.
func (c *call) tried() value {
	name := strings.TrimPrefix(c.name, "try_")
	return c.orNull(func(args []value) value { return c.as(name, args...) }, c.args...)
}

// bindArguments binds the values among the arguments in their order. A unit such as HOUR becomes a string.
func (c *call) bindArguments(written []syntax.Expr) {
	c.keywords = map[string]*syntax.KeywordArg{}
	var args []syntax.Expr
	for _, x := range written {
		if k, ok := x.(*syntax.KeywordArg); ok {
			if !slices.Contains(strings.Split(c.f.keywords, ","), k.Keyword) || c.keywords[k.Keyword] != nil {
				c.fail(k, expr.Unsupported, "%s does not support %s here", c.name, k.Keyword)
			}
			c.keywords[k.Keyword], x = k, k.Value
			if x == nil || strings.HasPrefix(k.Keyword, "DEFAULT") || k.Keyword == rowKeyword {
				continue
			}
		}
		if unit, ok := x.(*syntax.Keyword); ok && unit.Word != "DEFAULT" {
			x = &syntax.Literal{Span: unit.Span, Kind: syntax.String, Value: unit.Word}
		}
		args = append(args, x)
	}
	params := c.f.params
	if len(args) < c.f.least || len(args) > len(params) && !c.f.repeats {
		takes := fmt.Sprint(c.f.least)
		if c.f.repeats {
			takes += " or more"
		} else if len(params) > c.f.least {
			takes += fmt.Sprint(" to ", len(params))
		}
		c.fail(c.x, expr.WrongArguments, "%s does not take %d arguments: call it with %s", c.name, len(args), takes)
	}
	for i, x := range args {
		c.bindArgument(x, params[min(i, len(params)-1)].letter)
	}
}

func (c *call) bindArgument(x syntax.Expr, letter byte) {
	if letter == 'L' {
		lambda, ok := x.(*syntax.Lambda)
		if !ok { // It stands for a lambda that ignores its parameters.
			lambda = &syntax.Lambda{Span: x.Pos(), Body: x}
		}
		if ok && c.bareNull {
			c.sparkRefuses(c.x, "%s cannot find the types of a lambda's parameters in NULL: cast it", c.name)
		}
		c.lambdas = append(c.lambdas, lambda)
		return
	}
	inner := x
	if aliased, ok := x.(*syntax.Aliased); ok {
		inner = aliased.X
	}
	given := c.bind(inner)
	if letter == 'T' && given.t.Primitive() && !isText(given.t) && !given.t.IsVoid() {
		c.sparkRefuses(x, "%s needs a STRING, not a value of type %s: cast it", c.name, typeName(given.t))
	}
	c.bareNull = c.bareNull || given.t.IsVoid() && letter != 'x'
	v := c.argument(c.name, c.exactVariant(given), letter)
	v.at, v.nulls = x, given.nullsAs(v.t)
	if letter == 'd' {
		v.nulls = given.nullsAs(date)
	}
	c.args = append(c.args, v)
}

// byDialect calls a kernel, or its variant for Flink, unless the two agree for these arguments.
func (c *call) byDialect(name string, returns *column.Type, d *difference, agree bool) value {
	if !agree && c.asFlink(c.x, d) {
		name = "flink_" + name
	}
	return apply(name, returns, c.args...)
}

// orElse gives the call further arguments, as far as it lacks them. The first of them has the given position.
func (c *call) orElse(from int, defaults ...value) {
	c.args = append(c.args, defaults[min(len(c.args)-from, len(defaults)):]...)
}

// word returns a constant string argument, such as a unit.
func (c *call) word(i int) string {
	x, ok := c.args[i].constant()
	if !ok {
		c.fail(c.args[i].at, expr.WrongArguments, "argument %d of %s must be a constant", i+1, c.name)
	}
	return x.Text()
}

// as binds the call as one of another function, with arguments that are checked already.
func (c *call) as(name string, args ...value) value {
	for i := range args {
		if args[i].at == nil {
			args[i].at = c.x
		}
	}
	return (&call{binder: c.spark(), f: catalog().functions[name], x: c.x, name: name, args: args}).value()
}

// bytewise applies a function of characters to the bytes of binary arguments.
func (c *call) bytewise() value {
	latin := textLiteral("ISO-8859-1")
	for i, v := range c.args {
		if v.t.Kind == column.KindBinary {
			c.args[i] = apply("decode", text, v, latin)
		}
	}
	if strings.HasSuffix(c.name, "pad") {
		c.orElse(2, textLiteral("\x00"))
	}
	return apply("encode", binary, c.value(), latin)
}

// isNullConstant reports whether an argument is null in all rows.
func (c *call) isNullConstant(i int) bool {
	return isNull(c.args[i]).isConstant(func(x column.Scalar) bool { return x == column.BoolOf(true) })
}
