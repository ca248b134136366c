package expr

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// Expr is an expression over the columns of a table, in the part of Spark's SQL
// that predicates, constraints and generated columns use: comparisons, AND, OR,
// NOT, IS NULL, IN, BETWEEN, LIKE, arithmetic, CAST, CASE and common functions.
// An Expr is immutable and safe for concurrent use.
type Expr struct {
	Op   string  // "col", "lit", an operator, or "fn:" and a function's name
	Args []*Expr // operands
	Name []string
	Val  column.Scalar
	typ  *column.Type // of a cast, or declared with As

	Path  []int         // of a bound column: positions in the schema and in structs
	Field *column.Type  // type of a bound column
	Into  []column.Step // of a bound column: what it reads within a variant
	Maybe bool          // of a column: what is not there within a variant is null, not an error
	Text  string
	Pos   int // byte offset in the text that it was parsed from

	fn     *Function  // that is called
	known  *inference // of a bound expression
	prog   *Program   // of a bound expression
	quoted bool       // a text in double quotes, which many take for a column's name
	mode   Mode       // of Bind
	cast   Cast       // of the column that gets the values
}

// A Cast brings the values of an expression to the type of a column that gets them.
type Cast func(values *column.Vector, to column.Field) (*column.Vector, error)

// Stored returns the expression with a cast of its own for a column that gets its values. Without one
// that is Spark's. It is not asked where the types are the same, or nested.
func (e *Expr) Stored(by Cast) *Expr {
	c := *e
	c.cast = by
	return &c
}

// Cast returns what Stored was given for values of a bound expression that a column gets, or nil.
func (e *Expr) Cast(to *column.Type) Cast {
	if e.cast == nil || !to.Primitive() {
		return nil
	}
	if of := e.Type(); of == nil || of.IsVoid() || of.IsVariant() || of.Equal(to) {
		return nil
	}
	return e.cast
}

// Parse reads an expression with the builtin functions. The error says where it stops
// making sense.
func Parse(text string) (*Expr, error) { return builtin.Parse(text) }

// Parse reads an expression that can call these functions.
func (f Functions) Parse(text string) (*Expr, error) {
	return (&binder{functions: f, portable: true}).parse(text)
}

// ParseCasts is Parse for a text that may write CAST as a::int. It is not for what a table keeps: others that
// read it lack that.
func (f Functions) ParseCasts(text string) (*Expr, error) { return (&binder{functions: f}).parse(text) }

func (b *binder) parse(text string) (*Expr, error) {
	x, err := syntax.ParseExpr(text, syntax.Spark)
	if at := (*syntax.Error)(nil); errors.As(err, &at) {
		at.Line = 0 // the message names the character instead
		return nil, fmt.Errorf("deltalake: expression %.200q: %w at character %d", text, at, at.Pos+1)
	}
	if err != nil {
		return nil, err
	}
	e, err := b.expr(x)
	if err != nil {
		return nil, err
	}
	e.Text = text
	return e, nil
}

// With returns the expression with values for its parameters, which are written :name.
// They take part as values and are never read as SQL.
func (e *Expr) With(params map[string]column.Scalar) *Expr {
	c := *e
	if x, ok := params[strings.Join(e.Name, "")]; ok && e.Op == "param" {
		c.Op, c.Name, c.Val = "lit", nil, x
	}
	c.Args = make([]*Expr, len(e.Args))
	for i, a := range e.Args {
		c.Args[i] = a.With(params)
	}
	return &c
}

// Strict returns the expression for Bind by the rules of ANSI: what has no result is an error.
func (e *Expr) Strict() *Expr {
	c := *e
	c.mode = ANSI
	return &c
}

// String returns the text that the expression was read from.
func (e *Expr) String() string { return e.Text }

// And returns the conjunction of two conditions; nil stands for true.
func And(a, b *Expr) *Expr {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return &Expr{Op: "and", Args: []*Expr{a, b}, Text: "(" + a.Text + ") AND (" + b.Text + ")", mode: max(a.mode, b.mode)}
}

// Bind returns a copy of the expression whose columns are resolved in schema, so that it
// can be asked for the values that it has in batches of it, by TableRules unless it is Strict.
func (e *Expr) Bind(schema *column.Schema) (*Expr, error) {
	b, err := e.bind(schema, e.mode)
	if err != nil {
		return nil, err
	}
	b.prog = b.program(e.mode)
	return b, nil
}

// Resolve is Bind without a program: the copy only knows its columns and types.
func (e *Expr) Resolve(schema *column.Schema, mode Mode) (*Expr, error) { return e.bind(schema, mode) }

// Mode returns the mode in which Bind compiles the expression.
func (e *Expr) Mode() Mode { return e.mode }

func (e *Expr) bind(schema *column.Schema, mode Mode) (*Expr, error) {
	c := *e
	c.known, c.Into = nil, nil
	c.Args = make([]*Expr, len(e.Args))
	for i, a := range e.Args {
		b, err := a.bind(schema, mode)
		if err != nil {
			return nil, err
		}
		c.Args[i] = b
	}
	if e.Op == "param" {
		return nil, errorAt(MissingParameter, e.Pos, e.Name[0], "parameter :%s has no value", e.Name[0])
	}
	if e.Op == "col" {
		fields := schema.Fields
		c.Path = nil
		for depth, n := range e.Name {
			if depth > 0 && c.Field.IsVariant() && mode == ANSI {
				c.Into = stepsOf(e.Name[depth:])
				break
			}
			if depth > 0 && c.Field.IsVariant() {
				return nil, errorAt(Unsupported, e.Pos, e.Name[0], "column %q is a variant, into which expressions cannot look", strings.Join(e.Name[:depth], "."))
			}
			if depth > 0 && (c.Field.Kind == column.KindList || c.Field.Kind == column.KindMap) {
				c.Name = e.Name[:depth]
				return c.within(e.Name[depth:])
			}
			i := column.FieldIndex(fields, n)
			if i < 0 {
				name := strings.Join(e.Name[:depth+1], ".")
				if depth > 0 {
					return nil, errorAt(UnknownColumn, e.Pos, name, "column %q is not there: %s is a %s", name, strings.Join(e.Name[:depth], "."), c.Field)
				}
				return nil, errorAt(UnknownColumn, e.Pos, name, "column %q is not in the table", name)
			}
			c.Path, c.Field = append(c.Path, i), fields[i].Type
			fields = fields[i].Type.Fields
		}
		if !c.Field.Primitive() {
			c.Path = c.Path[:len(c.Path):len(c.Path)]
		}
		return &c, nil
	}
	if err := c.misquoted(schema); err != nil {
		return nil, err
	}
	c.coerce()
	return &c, c.check()
}

// stepsOf returns the way that names lead into a variant; [2] is the third element.
func stepsOf(names []string) (steps []column.Step) {
	for _, n := range names {
		if i, err := strconv.Atoi(strings.Trim(n, "[]")); err == nil && n[0] == '[' {
			steps = append(steps, column.Step{Index: i})
		} else {
			steps = append(steps, column.Step{Name: n})
		}
	}
	return steps
}

// misquoted refuses to compare a text in double quotes with a constant where it is the
// name of a column: the answer would be the same for all rows.
func (e *Expr) misquoted(schema *column.Schema) error {
	if len(e.Args) != 2 || e.Args[0].Op != "lit" || e.Args[1].Op != "lit" {
		return nil
	}
	for _, a := range e.Args {
		if a.quoted && schema.Index(a.Val.Str) >= 0 {
			return errorAt(BadLiteral, a.Pos, a.Val.Str, "\"%s\" is a text, as in Spark; the column of this name is written `%s`", a.Val.Str, a.Val.Str)
		}
	}
	return nil
}

// coerce turns text literals into the type of the column they are compared with.
func (e *Expr) coerce() {
	if len(e.Args) != 2 {
		return
	}
	switch e.Op {
	case "=", "!=", "<", "<=", ">", ">=", "<=>":
	default:
		return
	}
	for i, a := range e.Args {
		col := e.Args[1-i]
		if a.Op == "lit" && a.Val.Kind == column.TextScalar && col.Op == "col" && col.Field != nil && col.Field.Primitive() &&
			col.Field.Kind != column.KindString && col.Field.Kind != column.KindBinary {
			if v, ok := a.Val.Cast(col.Field); ok {
				c := *a
				c.Val, c.known = v, nil
				e.Args[i] = &c
			}
		}
	}
}

// Columns adds the names of the top-level columns that e reads.
func (e *Expr) Columns(to map[string]bool) {
	if e == nil {
		return
	}
	if e.Op == "col" {
		to[strings.ToLower(e.Name[0])] = true
	}
	for _, a := range e.Args {
		a.Columns(to)
	}
}
