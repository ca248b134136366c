package dialect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

// Condition binds a condition on the rows of a table, in the dialect Table. One that package expr accepts may name
// further columns, such as those of a change feed, and the operation that takes it checks them.
func Condition(source string, in *column.Schema) (*expr.Expr, error) {
	x, err := parseText(source)
	if err != nil {
		return nil, err
	}
	s := Scope{Dialect: Table}
	b := s.binder(in)
	old, refusal := b.dynamicTree(x, nil)
	e, err := s.Expr(x, in)
	plain, unknown := expr.Parse(source)
	switch {
	case unknown == nil && (err != nil || refusal == nil && !b.failsSomewhere(old)):
		return plain, nil
	case err != nil:
		return nil, fmt.Errorf("deltalake: %w", err)
	case refusal != nil || unknown != nil:
		e = foldCompared(e).Strict()
	}
	if e.Volatile() { // an operation may test a row twice
		return nil, fmt.Errorf("deltalake: %.80s reads the clock or random values: write the value itself", source)
	}
	e.Text = source
	return e, nil
}

// foldCompared makes literals of the constants that a condition compares with, so that it can skip files.
func foldCompared(e *expr.Expr) *expr.Expr {
	folded := *e
	switch e.Op {
	case "and", "or", "not", "=", "!=", "<", "<=", ">", ">=":
		folded.Args = nil
		for _, a := range e.Args {
			folded.Args = append(folded.Args, foldCompared(a))
		}
	default:
		if x, ok := (value{e: e, varies: !isConstantTree(e)}).constant(); ok && x.Kind != column.OtherScalar {
			return literal(x).e
		}
	}
	return &folded
}

func parseText(source string) (syntax.Expr, error) {
	x, err := syntax.ParseExpr(source, syntax.Spark)
	if err != nil {
		_, err = expr.Parse(source) // which quotes the text
	}
	return x, err
}

// ParseRule reads an expression that a table stores. It refuses what another writer of the table could not compute, or
// would compute differently.
func ParseRule(source string) (syntax.Expr, error) {
	x, err := parseText(source)
	syntax.Walk(x, func(n syntax.Node) bool {
		if err == nil {
			err = checkPortable(n, source)
		}
		return err == nil
	})
	return x, err
}

var flinkConstructor = regex.Lazy(`^[\s(]*\w+\s*\[`) // as in ARRAY[1]

func checkPortable(n syntax.Node, source string) error {
	refuse := func(code syntax.Code, name, format string, args ...any) error {
		mistake := &syntax.Error{Code: code, Pos: n.Pos().From, Name: name, Message: fmt.Sprintf(format, args...)}
		return fmt.Errorf("deltalake: %w", mistake)
	}
	foreign := false
	switch n := n.(type) {
	case *syntax.Call:
		name := operationName(n)
		switch f := catalog().functions[name]; {
		case f != nil && f.varies, name == "unix_timestamp" && n.Args == nil:
			return refuse(expr.UnknownFunction, name,
				"function %q is not supported in the rules of a table, because the row does not determine its value", name)
		case !f.isScalar() || f.notInSpark == name:
			return refuse(expr.UnknownFunction, name,
				"function %q is not supported in the rules of a table, which can call only Spark's scalar functions", name)
		}
		foreign = n.Over != nil || flinkConstructor().MatchString(n.Of(source))
	case *syntax.Cast:
		if n.Shorthand {
			return refuse(expr.Unsupported, "::", `"::" is not supported here: write CAST(value AS type)`)
		}
		if name := n.Type.Name; name != "char" && name != "varchar" && intervalType(name) == nil || name == "varchar" &&
			n.Type.Args == nil {
			_, err := expr.Parse("CAST(NULL AS " + n.Type.Of(source) + ")")
			if mistake, ok := errors.AsType[*syntax.Error](err); ok {
				return refuse(mistake.Code, mistake.Name, "%s", mistake.Message)
			}
		}
	case *syntax.Query, *syntax.Star:
		foreign = true
	case *syntax.Is:
		foreign = strings.HasPrefix(n.What, "JSON")
	case *syntax.Like:
		foreign = n.Op == "SIMILAR TO" || n.Op == "GLOB"
	case *syntax.KeywordArg:
		foreign = n.Keyword == "TO"
	}
	if foreign {
		return refuse(expr.Unsupported, "", "%.80s is not supported in the rules of a table", n.Pos().Of(source))
	}
	return nil
}

// Rule binds a constraint, a default or a generation expression to a schema. to is the type of the column that gets
// its values, or nil for a condition.
//
// A rule has the value that Spark gives it in ANSI mode and in UTC. Where Spark fails and package expr has a value, as
// for a product of INTs that needs 64 bits, it has that one, because tables store such rows. Otherwise it fails too.
func Rule(source string, in *column.Schema, to *column.Type) (*expr.Expr, error) {
	x, err := ParseRule(source)
	if err != nil {
		return nil, err
	}
	b := Scope{Dialect: Table}.binder(in)
	old, refusal := b.dynamicTree(x, nil)
	if isMisquoted(refusal) {
		return nil, refusal
	}
	if refusal != nil {
		b = Scope{}.binder(in)
	}
	v, err := b.attempt(func() value {
		v := b.bind(x)
		if to != nil && (isText(to) || isText(v.t)) {
			v.at = x
			v = b.cast(v, to, false)
		}
		if refusal == nil && v.e.Op != "col" && !v.e.Volatile() {
			return b.orDynamic(x, v)
		}
		return v
	})
	var e *expr.Expr
	switch {
	case refusal == nil && (err != nil || v.e.Volatile() || readsVariant(old)): // JSON's null is not null here
		e = old.Strict()
	case err != nil:
		return nil, fmt.Errorf("deltalake: %w", err)
	case v.e.Volatile():
		return nil, fmt.Errorf("deltalake: %.80s cannot be a rule, because the row does not determine its value", source)
	default:
		e = v.e.Strict()
	}
	e.Text = source
	return e.Bind(in)
}

// Generated returns the condition that a generated column has the value of its rule.
func Generated(f column.Field, rule *expr.Expr) *expr.Expr {
	stored := value{e: &expr.Expr{Op: "col", Name: []string{f.Name}}, t: f.Type}
	computed := value{e: rule, t: cmp.Or(rule.Type(), variant)}
	switch {
	case f.Type.Primitive():
	case f.Type.Ordered():
		stored, computed = apply("sort_key", binary, stored), apply("sort_key", binary, cast(computed, f.Type))
	default:
		stored, computed = cast(stored, text), cast(cast(computed, f.Type), text)
	}
	return expr.Binary("<=>", stored.e, computed.e).Strict()
}

func readsVariant(e *expr.Expr) bool {
	return e.Op == "col" && e.Field.IsVariant() || slices.ContainsFunc(e.Args, readsVariant)
}

// orDynamic returns Spark's value of an expression, or in the rows in which that fails its dynamic one. Casts and
// calls within it still have Spark's values where they can.
func (b *binder) orDynamic(x syntax.Expr, v value) value {
	old, err := b.dynamicTree(x, func(part syntax.Expr) *expr.Expr {
		_, isCast := part.(*syntax.Cast)
		_, isCall := part.(*syntax.Call)
		if part == x || !isCast && !isCall {
			return nil
		}
		inner := b.bind(part)
		if plain, err := b.dynamicTree(part, nil); err != nil || plain.Type() == nil ||
			isText(plain.Type()) != isText(inner.t) {
			return nil
		}
		return b.orDynamic(part, inner).e
	})
	b.check(x, TypeMismatch, err)
	t := v.t
	if other := old.Type(); other != nil && isNumber(t) && isNumber(other) && !isFloating(t) {
		if isFloating(other) { // a string beside an integer, which may have a fraction
			other = column.DecimalOf(column.MaxPrecision, 18)
		}
		t = cmp.Or(expr.CommonType(t, other), t)
		if isDecimal(v.t) {
			t = column.DecimalOf(column.MaxPrecision, v.t.Scale)
		}
	}
	names, read := map[string]bool{}, new(column.Schema)
	old.Columns(names)
	var columns []value
	for _, f := range b.in.Fields {
		if names[strings.ToLower(f.Name)] {
			read.Fields, columns = append(read.Fields, f), append(columns, b.column(x, []string{f.Name}))
		}
	}
	var either alternatives
	either.first, err = v.e.Compile(read, expr.ANSI)
	b.check(x, TypeMismatch, err)
	either.second, err = old.Compile(read, expr.ANSI)
	b.check(x, TypeMismatch, err)
	return applyUnstored("rule", ofColumns(0, len(columns), func(c *expr.ColumnCall) (err error) {
		c.Out, err = either.column(&column.Batch{Schema: read, Len: c.Len, Columns: c.Args}, t)
		return err
	}), t, columns...)
}

// alternatives has a second program for the rows in which the first fails.
type alternatives struct{ first, second *expr.Program }

// column finds those rows by bisection.
func (a alternatives) column(b *column.Batch, t *column.Type) (*column.Vector, error) {
	out, err := a.first.Column(b, t, "result")
	switch {
	case err == nil:
		return out, nil
	case b.Len == 1:
		return a.second.Column(b, t, "result")
	}
	out = column.NewVector(t)
	for _, half := range []*column.Batch{b.Slice(0, b.Len/2), b.Slice(b.Len/2, b.Len)} {
		values, err := a.column(half, t)
		if err != nil {
			return nil, err
		}
		out.Gather(values, column.AllRows(half.Len))
	}
	return out, nil
}
