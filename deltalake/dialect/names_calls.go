package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A label returns the column name of a call, where that is not its name in lower case with its arguments.
type label func(c namedCall) string

// A namedCall has the texts of a call's arguments, with the defaults of those that are left out.
type namedCall struct {
	namer
	x    *syntax.Call
	name string
	args []string
}

func (c namedCall) as(name string) string { return called(name, c.args...) }

func (c namedCall) has(keyword string) bool {
	return slices.ContainsFunc(c.x.Args, func(x syntax.Expr) bool {
		k, ok := x.(*syntax.KeywordArg)
		return ok && k.Keyword == keyword
	})
}

func (n namer) call(x *syntax.Call) string {
	c := namedCall{namer: n, x: x, name: strings.ToLower(x.Name.String())}
	if len(x.Args) == 3 {
		c.name = cmp.Or(unitVariants[c.name], c.name)
	}
	f := catalog().functions[c.name]
	if f == nil || n.Functions[c.name] != nil {
		f = new(function)
	}
	args, _ := f.positional(x) //nolint:errcheck // the binder reports it
	if declared := n.Functions[c.name]; isGeneric(declared) {
		c.name, args = declared.External().Name, x.Args
	}
	c.args = n.texts(args)
	for _, p := range f.params[min(len(c.args), len(f.params)):] {
		if p.byDefault == "" {
			break
		}
		c.args = append(c.args, strings.Trim(p.byDefault, "'"))
	}
	if x.Distinct && c.args != nil {
		c.args[0] = "DISTINCT " + c.args[0]
	}
	text := c.as(c.name)
	switch {
	case f.label != nil && len(c.args) >= f.least:
		text = f.label(c)
	case x.WithinGroup != nil:
		text += " WITHIN GROUP (" + n.order(x.WithinGroup) + ")"
	case x.IgnoreNulls && c.name == "nth_value":
		text += " ignore nulls"
	}
	if x.Filter != nil {
		text += " FILTER (WHERE " + n.text(x.Filter) + ")"
	}
	if x.Over != nil {
		text += " OVER " + c.window(x.Over)
	}
	return text
}

func (n namer) order(orders []*syntax.Order) string {
	var keys []string
	for _, o := range orders {
		direction := cmp.Or(o.Direction, "ASC")
		nulls := cmp.Or(o.Nulls, map[string]string{"ASC": "FIRST", "DESC": "LAST"}[direction])
		keys = append(keys, n.text(o.X)+" "+direction+" NULLS "+nulls)
	}
	return "ORDER BY " + strings.Join(keys, ", ")
}

func (c namedCall) window(w *syntax.Window) string {
	var parts []string
	if w.PartitionBy != nil {
		parts = append(parts, "PARTITION BY "+strings.Join(c.texts(w.PartitionBy), ", "))
	}
	if w.OrderBy != nil {
		parts = append(parts, c.order(w.OrderBy))
	}
	bound := func(b *syntax.Bound) string { return strings.TrimSpace(c.text(b.Offset) + " " + b.Kind) }
	unit, start, end := "ROWS", "UNBOUNDED PRECEDING", "CURRENT ROW"
	switch {
	case w.Unit != "":
		unit, start, end = w.Unit, bound(w.Start), bound(cmp.Or(w.End, &syntax.Bound{Kind: end}))
	case (c.name == "lag" || c.name == "lead") && len(c.args) > 1:
		offset := c.args[1]
		if c.name == "lag" && offset != "0" {
			offset = strings.TrimPrefix("-"+offset, "--")
		}
		start, end = offset+" FOLLOWING", offset+" FOLLOWING"
	case c.name == "row_number" || c.name == "ntile" || strings.HasSuffix(c.name, "rank"):
	case w.OrderBy != nil:
		unit = "RANGE"
	default:
		end = "UNBOUNDED FOLLOWING"
	}
	return infix(append(parts, unit, "BETWEEN", start, "AND", end)...)
}

func upperCase(c namedCall) string { return c.as(strings.ToUpper(c.name)) }

// upperCaseOf is upperCase for one of the names, with so many arguments.
func upperCaseOf(name string, args int) label {
	return func(c namedCall) string {
		if c.name == name && len(c.args) == args {
			return upperCase(c)
		}
		return c.as(c.name)
	}
}

func renamed(name string) label { return func(c namedCall) string { return c.as(name) } }

// showing leaves out all but the first arguments.
func showing(args int) label {
	return func(c namedCall) string { return called(c.name, c.args[:args]...) }
}

// template puts the arguments in place of $1, $2 and $3.
func template(form string) label {
	return func(c namedCall) string {
		a := append(c.args, "", "", "")
		return strings.NewReplacer("$1", a[0], "$2", a[1], "$3", a[2]).Replace(form)
	}
}

// completed adds the argument at a position if the call lacks it. $1 stands for the first argument.
func completed(at int, argument string) label {
	return func(c namedCall) string {
		if len(c.args) == at {
			c.args = append(c.args, template(argument)(c))
		}
		return c.as(c.name)
	}
}

func lambdaLabel(text string) string {
	return strings.ReplaceAll("lambdafunction("+text+")", "#", lambdaVariable)
}

const defaultComparator = "(IF(((# IS NULL) AND (# IS NULL)), 0, (IF((# IS NULL), 1, (IF((# IS NULL), -1, " +
	"(IF((# < #), -1, (IF((# > #), 1, 0)))))))))), #, #"

func trimLabel(c namedCall) string {
	side := "BOTH"
	switch {
	case c.name == "ltrim" || c.has("LEADING"):
		side, c.name = "LEADING", "ltrim"
	case c.name == "rtrim" || c.has("TRAILING"):
		side, c.name = "TRAILING", "rtrim"
	}
	if len(c.args) == 1 {
		return c.as(c.name)
	}
	return template("TRIM(" + side + " $1 FROM $2)")(c)
}

func locateLabel(c namedCall) string {
	if c.has("IN") {
		return c.as("locate")
	}
	return c.as(c.name)
}

func padLabel(c namedCall) string {
	if len(c.x.Args) == 2 && c.typeOf(c.x.Args[0]).Kind == column.KindBinary {
		c.args[2] = "X'00'"
	}
	return c.as(c.name)
}

func logLabel(c namedCall) string {
	if len(c.args) == 1 {
		return called("LOG", "E()", c.args[0])
	}
	return upperCase(c)
}

func toCharLabel(c namedCall) string {
	switch t, format := c.typeOf(c.x.Args[0]), strings.ToLower(c.args[1]); {
	case isMoment(t):
		return c.as("date_format")
	case t.Kind != column.KindBinary:
		return c.as("to_char")
	case format == "utf-8":
		return c.as("decode")
	default:
		return called(format, c.args[0])
	}
}

func modeLabel(c namedCall) string {
	switch {
	case len(c.args) < 2:
		return withinGroupLabel(c)
	case c.args[1] == "true":
		return template("mode() WITHIN GROUP (ORDER BY $1 DESC)")(c)
	}
	return showing(1)(c)
}

// withinGroupLabel is for percentiles and mode, whose name in Spark has the opposite direction.
func withinGroupLabel(c namedCall) string {
	if c.x.WithinGroup == nil {
		return c.as(c.name)
	}
	key := c.text(c.x.WithinGroup[0].X)
	if (c.x.WithinGroup[0].Direction == "DESC") != (c.name == "mode") {
		key += " DESC"
	}
	return c.as(c.name) + " WITHIN GROUP (ORDER BY " + key + ")"
}
