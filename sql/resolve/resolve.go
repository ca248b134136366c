package resolve

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// Query resolves a query. A mistake in it is a *syntax.Error without line and column.
func Query(q *syntax.Query, o Options) (*Select, error) {
	return run(o, func(s *scope) *Select { return s.query(q, s) })
}

// Value resolves an expression over Options.Rows. It may have subqueries, but no aggregate or window function.
func Value(x syntax.Expr, o Options) (*Expr, error) {
	return run(o, func(s *scope) *Expr { return s.value(x) })
}

// Condition is Value for the conjuncts of a condition.
func Condition(x syntax.Expr, o Options) ([]*Conjunct, error) {
	return run(o, func(s *scope) []*Conjunct { return s.conjuncts(x) })
}

func run[T any](o Options, resolve func(*scope) T) (result T, err error) {
	r := &resolver{environment: environment{Options: o}}
	var around names
	for _, row := range o.Rows {
		around = append(around, namesOf(r.storedColumns(row.Columns)).qualify(row.Name)...)
	}
	err = r.try(func() { result = resolve(r.scope(around, nil)) })
	return result, err
}

// A resolver resolves one text. Its methods stop at the first mistake by a panic, which try recovers.
type resolver struct {
	environment
	columns    []*Column // by id - 1
	expansions int       // of views and functions so far
}

// An environment is the part of the resolver that nested queries change and restore.
type environment struct {
	Options
	ctes    []*cte    // innermost last
	blocks  []*Select // that are being resolved, innermost last
	nesting int       // of views and functions
}

type stopped struct{ err error }

// try runs f, and returns the error at which it stopped.
func (r *resolver) try(f func()) (err error) {
	before := r.environment
	defer func() {
		switch p := recover().(type) {
		case nil:
		case stopped:
			r.environment, err = before, p.err
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

func mistake(at syntax.Node, code syntax.Code, format string, args ...any) *syntax.Error {
	return &syntax.Error{Code: code, Pos: at.Pos().From, Message: fmt.Sprintf(format, args...)}
}

func fail(at syntax.Node, code syntax.Code, format string, args ...any) {
	panic(stopped{mistake(at, code, format, args...)})
}

// invalid stops at SQL that has no meaning.
func invalid(at syntax.Node, format string, args ...any) { fail(at, Invalid, format, args...) }

// unsupported stops at valid SQL that no back end can run.
func unsupported(at syntax.Node, format string, args ...any) {
	fail(at, expr.Unsupported, format, args...)
}

// check stops at an error of the expression binder.
func check(at syntax.Node, err error) { pass(Locate(at, err)) }

// pass stops at an error, and leaves it as it is.
func pass(err error) {
	if err != nil {
		panic(stopped{err})
	}
}

// Locate returns an error as a *syntax.Error, with the position of a node unless it has one. err may be nil.
func Locate(at syntax.Node, err error) error {
	if err == nil {
		return nil
	}
	known, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return mistake(at, Invalid, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	}
	located := *known
	located.Pos = cmp.Or(located.Pos, at.Pos().From)
	return &located
}

var (
	boolean, tinyint = column.Of(column.KindBoolean), column.Of(column.KindByte)
	integer, bigint  = column.Of(column.KindInteger), column.Of(column.KindLong)
	double, text     = column.Of(column.KindDouble), column.Of(column.KindString)
)

// newColumn gives a column its id. It belongs to the innermost block.
func (r *resolver) newColumn(c Column) *Column {
	c.ID, c.depth = ColumnID(len(r.columns)+1), len(r.blocks)
	r.columns = append(r.columns, &c)
	return &c
}

// compute returns a column with the values of an expression.
func (r *resolver) compute(name string, e *Expr) *Column {
	c := r.newColumn(Column{Name: name, Type: e.Type, Nullable: e.Nullable, Def: e, From: e.Reads, marked: e.marked})
	if e.Column != nil {
		c.Width = e.Column.Width
	}
	c.Open = r.Partial != nil && name == OpenName
	return c
}

// copyColumns returns new columns for the result of a query.
func (r *resolver) copyColumns(result []*Column) []*Column {
	copies := make([]*Column, len(result))
	for i, c := range result {
		copies[i] = r.newColumn(Column{
			Name: c.Name, Type: c.Type, Nullable: c.Nullable, Width: c.Width, Open: c.Open, From: []*Column{c},
			marked: c.marked, unnamed: c.unnamed,
		})
	}
	copyTwins(copies, result)
	return copies
}

// storedColumns returns the columns of a table.
func (r *resolver) storedColumns(fields []column.Field) []*Column {
	columns := make([]*Column, len(fields))
	for i, f := range fields {
		c := r.newColumn(Column{Name: f.Name, Type: f.Type, Nullable: f.Nullable})
		if r.Partial != nil {
			c.Type, c.Open = column.VoidType(), f.Name == OpenName
		}
		if r.PadChars {
			c.Width = CharWidth(f)
		}
		columns[i] = c
	}
	return columns
}

// noteReads adds columns to Select.Outer of the open blocks to which they are foreign.
func (r *resolver) noteReads(columns []*Column) {
	for _, c := range columns {
		for _, b := range r.blocks[min(c.depth, len(r.blocks)):] {
			if !slices.Contains(b.Outer, c) {
				b.Outer = append(b.Outer, c)
			}
		}
	}
}
