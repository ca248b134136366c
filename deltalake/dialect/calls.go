package dialect

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A function is a scalar function of SQL.
type function struct {
	// takes has a letter of parameters for each argument. Those after ? may be left out, and the one before + repeats.
	// L is a lambda.
	takes string
	// keywords are those that may stand among the arguments, between commas.
	keywords string
	// rewrite, if it is set, changes the arguments before they are bound. There is at least one.
	rewrite func(args []syntax.Expr) []syntax.Expr
	bind    func(c *call) value
	// reserved says that users cannot declare a function of its name. Any other function yields to theirs, so that
	// adding one breaks no job.
	reserved bool
	// bytewise says that Spark also has it for the bytes of a binary value.
	bytewise bool
}

// A call is a call whose arguments are bound and checked.
type call struct {
	*binder
	x        *syntax.Call
	name     string
	args     []value // without the lambdas
	lambdas  []*syntax.Lambda
	keywords map[string]*syntax.KeywordArg
}

type functionTable map[string]*function

// functionGroups are in the order of the manual.
func functionGroups() []func(functionTable) {
	group := func(reserved, others func(functionTable)) func(functionTable) {
		return func(all functionTable) {
			added := functionTable{}
			reserved(added)
			for name, f := range added {
				all[name], f.reserved = f, true
			}
			others(all)
		}
	}
	return []func(functionTable){
		group(conditionalFunctions, sparkConditions), group(textFunctions, sparkText), group(numberFunctions, sparkNumbers),
		group(timeFunctions, sparkTimes), group(nestedFunctions, sparkNested), higherOrderFunctions, group(jsonFunctions, sparkJSON),
	}
}

// scalarFunctions reaches a binder through its field, because its functions use the binder in turn.
var scalarFunctions = func() functionTable {
	all := functionTable{}
	for _, add := range functionGroups() {
		add(all)
	}
	return all
}()

// add defines a function, which may have several names.
func (f functionTable) add(names, takes string, bind func(*call) value) *function {
	fn := &function{takes: takes, bind: bind}
	for _, name := range strings.Fields(names) {
		f[name] = fn
	}
	return fn
}

// plain defines functions that functions.SQL has under the same names.
func (f functionTable) plain(names, takes string, returns *column.Type) {
	f.add(names, takes, func(c *call) value { return apply(c.name, returns, c.args...) })
}

// alias defines functions that functions.SQL has under another name.
func (f functionTable) alias(names, of, takes string, returns *column.Type) {
	f.add(names, takes, func(c *call) value { return apply(of, returns, c.args...) })
}

// byDialect calls a function of functions.SQL, or its variant for Flink, unless the two agree for these arguments.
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

// A parameter says which values an argument or an operand may have.
type parameter struct {
	name    string
	accepts func(*column.Type) bool
	null    *column.Type // that the literal NULL gets
	// try, if it is set, calls a function with the argument, so that an invalid constant is found before the job runs.
	try func(v value) value
}

func isKind(kinds ...column.Kind) func(*column.Type) bool {
	return func(t *column.Type) bool { return slices.Contains(kinds, t.Kind) && !t.IsVariant() }
}

var posixClass = regexp.MustCompile(`\[:[a-z]+:\]`)

var epoch = literal(column.Scalar{Kind: column.TimeScalar})

var parameters = map[byte]parameter{
	'x': {"any value", func(*column.Type) bool { return true }, column.VoidType(), nil},
	'B': {"a BOOLEAN", isBoolean, boolean, nil},
	'i': {"an integer", isInteger, integer, nil}, // a batch query casts other numbers
	'I': {"an integer", isInteger, integer, nil},
	'n': {"a number", isNumber, double, nil},
	'N': {"a number", func(t *column.Type) bool { return isNumber(t) || t.IsInterval() }, double, nil},
	's': {"a STRING", isText, text, nil},
	'c': {"a STRING", (*column.Type).Primitive, text, nil}, // others are cast
	'b': {"a STRING or BINARY", isKind(column.KindString, column.KindBinary), text, nil},
	'd': {"a DATE", isMoment, date, nil},           // a string is cast
	't': {"a TIMESTAMP", isMoment, timestamp, nil}, // a string is cast
	'a': {"an ARRAY", isKind(column.KindList), column.ListOf(text), nil},
	'm': {"a MAP", isKind(column.KindMap), column.MapOf(text, text), nil},
	'l': {"an ARRAY or a MAP", isKind(column.KindList, column.KindMap), column.ListOf(text), nil},
	'r': {"a STRING", isText, text, func(v value) value { return apply("regexp_like", boolean, textLiteral(""), v) }},
	'f': {"a STRING", isText, text, func(v value) value { return apply("date_format", text, epoch, v) }},
	'z': {"a STRING", isText, text, func(v value) value { return apply("from_utc_timestamp", timestamp, epoch, v) }},
	'p': {"a STRING", isText, text, func(v value) value { return apply("json_exists", boolean, textLiteral(""), v) }},
}

// argument checks a value against a letter of parameters.
func (b *binder) argument(of string, v value, letter byte) value {
	p := parameters[letter]
	v = b.coerced(v, letter)
	switch {
	case v.t.IsVoid():
		return cast(v, p.null)
	case isText(v.t) && isNumber(p.null) && !v.varies:
		return b.readAs(v, p.null)
	case isText(v.t) && (letter == 'd' || letter == 't') && !v.varies:
		return b.readAs(v, p.null)
	case isText(v.t) && (letter == 'd' || letter == 't'), letter == 'c' && p.accepts(v.t):
		return b.cast(v, p.null, false)
	case !p.accepts(v.t):
		b.fail(v.at, TypeMismatch, "%s needs %s here, not a value of type %s: cast it", of, p.name, typeName(v.t))
	case letter == 'r' && b.batch && v.isConstant(func(x column.Scalar) bool { return posixClass.MatchString(x.Str) }):
		b.fail(v.at, InvalidConstant, `Spark reads a class such as [:alpha:] as a list of characters: write \p{Alpha}`)
	case p.try != nil:
		b.tryConstant(v, p.try(v))
	}
	return v
}

// tryConstant stops at an argument if a call with it, and with constants for all others, has an error.
func (b *binder) tryConstant(argument, call value) {
	if call.varies {
		return
	}
	if _, err := call.evaluate(); err != nil {
		_, reason, _ := strings.Cut(err.Error(), ": ") // after the name of the function, which the user has not written
		b.fail(argument.at, InvalidConstant, "%s", reason)
	}
}

func (b *binder) call(x *syntax.Call) value {
	c := &call{binder: b, x: x, name: strings.ToLower(x.Name.String())}
	if len(x.Args) == 3 && b.declared[c.name] == nil {
		c.name = cmp.Or(unitVariants[c.name], c.name)
	}
	f := b.functions[c.name]
	if f == nil || !f.reserved {
		f = cmp.Or(b.declaredFunction(c.name), f)
	}
	switch {
	case f == nil:
		advice := "docs/reference/streaming-sql/functions.md lists the functions"
		if meant := dataflow.Misspelled(c.name, slices.Sorted(maps.Keys(b.functions))); meant != "" && meant != c.name {
			advice = "did you mean " + meant + "?"
		}
		panic(&syntax.Error{Code: expr.UnknownFunction, Pos: x.From, Name: c.name, Message: "there is no scalar function " + c.name + ": " + advice})
	case x.Distinct || x.IgnoreNulls || x.OrderBy != nil || x.WithinGroup != nil || x.Filter != nil || x.Over != nil:
		b.fail(x, expr.WrongArguments, "%s is a scalar function, and takes no DISTINCT, order, FILTER or OVER", c.name)
	}
	args := x.Args
	if f.rewrite != nil && len(args) > 0 {
		args = f.rewrite(args)
	}
	if !b.batch || !f.bytewise {
		c.bindArguments(args, f.takes, f.keywords)
		return f.bind(c)
	}
	c.bindArguments(args, strings.NewReplacer("s", "b", "c", "b").Replace(f.takes), f.keywords)
	if c.args[0].t.Kind == column.KindBinary && !slices.ContainsFunc(c.args, func(v value) bool { return isText(v.t) }) {
		return c.bytewise(f.bind)
	}
	return f.bind(c)
}

// bindArguments binds the values among the arguments in their order. A unit such as HOUR becomes a string.
func (c *call) bindArguments(written []syntax.Expr, takes, keywords string) {
	c.keywords = map[string]*syntax.KeywordArg{}
	var args []syntax.Expr
	for _, x := range written {
		if k, ok := x.(*syntax.KeywordArg); ok {
			if !slices.Contains(strings.Split(keywords, ","), k.Keyword) || c.keywords[k.Keyword] != nil {
				c.fail(k, expr.Unsupported, "%s does not support %s here", c.name, k.Keyword)
			}
			c.keywords[k.Keyword], x = k, k.Value
			if x == nil || strings.HasPrefix(k.Keyword, "DEFAULT") {
				continue
			}
		}
		if unit, ok := x.(*syntax.Keyword); ok && unit.Word != "DEFAULT" {
			x = &syntax.Literal{Span: unit.Span, Kind: syntax.String, Value: unit.Word}
		}
		args = append(args, x)
	}
	must, may, _ := strings.Cut(takes, "?")
	letters, repeats := strings.CutSuffix(must+may, "+")
	if len(args) < len(strings.TrimSuffix(must, "+")) || len(args) > len(letters) && !repeats {
		c.fail(c.x, expr.WrongArguments, "%s does not take %d arguments", c.name, len(args))
	}
	for i, x := range args {
		letter := letters[min(i, len(letters)-1)]
		switch x := x.(type) {
		case *syntax.Lambda:
			if letter == 'L' {
				c.lambdas = append(c.lambdas, x)
				continue
			}
		case *syntax.Aliased:
			v := c.argument(c.name, c.bind(x.X), letter)
			v.at = x
			c.args = append(c.args, v)
			continue
		}
		if letter == 'L' {
			c.fail(x, expr.WrongArguments, "%s needs a lambda here, such as x -> x + 1", c.name)
		}
		c.args = append(c.args, c.argument(c.name, c.bind(x), letter))
	}
}
