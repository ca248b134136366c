package ducksql

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// A Statement prints texts that may meet in one query of DuckDB's, such as the expressions of a MERGE, or a query and
// its views. They share one list of callbacks. The zero value is ready for use.
//
// The functions in Options may print further texts with the same Statement.
type Statement struct{ p printer }

// Callbacks returns those of all texts so far, by their position.
func (st *Statement) Callbacks() []*Callback { return st.p.callbacks }

// Call adds a callback, and returns SQL that calls it with some arguments.
func (st *Statement) Call(c *Callback, arguments []string) string {
	position := fmt.Sprint(len(st.p.callbacks))
	st.p.callbacks = append(st.p.callbacks, c)
	return quote(c.Function()) + "(" + strings.Join(append([]string{position}, arguments...), ", ") + ")"
}

// run calls print with a printer that has only the callbacks and aliases of the earlier ones.
func (st *Statement) run(o Options, print func(p *printer)) (err error) {
	p, outer := &st.p, st.p
	if outer.known == nil {
		outer.known = map[string]int{}
	}
	*p = printer{Options: o, known: outer.known, callbacks: outer.callbacks, aliases: outer.aliases}
	p.ctes = map[*resolve.CTE]cte{}
	defer func() {
		outer.callbacks, outer.aliases = p.callbacks, p.aliases
		*p = outer
		switch stop := recover().(type) {
		case nil:
		case stopped:
			err = stop.err
		default:
			panic(stop)
		}
	}()
	print(p)
	return nil
}

// Print is the function Print for a query of the statement.
func (st *Statement) Print(q *syntax.Query, o Options) (out *Query, err error) {
	err = st.run(o, func(p *printer) { out = p.result(q) })
	return out, err
}

// A Row is a set of values that the caller provides around a printed text: the columns of a table that is changed, or
// the parameters of a function.
type Row struct {
	Name    []string // may qualify its columns
	Columns []column.Field
	SQL     func(column string) string // returns how DuckDB reads one
}

// rows returns the scope of Options.Rows.
func (p *printer) rows() *scope {
	s := p.scope(nil)
	for _, row := range p.Rows {
		for _, f := range row.Columns {
			s.values[resolve.ColumnID(len(s.values)+1)] = p.stored(row.SQL(f.Name), f)
		}
	}
	return s
}

// value prints an expression over Options.Rows.
func (p *printer) value(x syntax.Expr) value {
	return p.rows().expr(resolved(resolve.Value(x, p.Names())))
}

// Condition prints an expression as WHERE evaluates it: the text is true exactly where the expression is.
func (st *Statement) Condition(x syntax.Expr, o Options) (text string, err error) {
	err = st.run(o, func(p *printer) {
		text = strings.Join(filter(p.rows().conjuncts(resolved(resolve.Condition(x, p.Names())))), " AND ")
	})
	return text, err
}

// Value prints an expression, and returns its type too.
func (st *Statement) Value(x syntax.Expr, o Options) (text string, t *column.Type, err error) {
	err = st.run(o, func(p *printer) {
		v := p.value(x)
		text, t = v.text, v.typ
	})
	return text, t, err
}
