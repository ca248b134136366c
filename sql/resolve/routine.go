package resolve

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// routine returns the SQL function that a call names, or nil.
func (r *resolver) routine(x *syntax.Call) *Routine {
	if r.Routine == nil || dialect.IsBuiltin(nameOf(x)) || r.Scope.Functions[nameOf(x)] != nil {
		return nil
	}
	f, err := r.Routine(x.Name)
	pass(err)
	return f
}

// arguments returns those of a call in the order and with the types of the parameters. With a body there is one for
// each parameter, which is nil if the default applies.
func (s *scope) arguments(x *syntax.Call, f *Routine, inFrom bool) []*Expr {
	switch {
	case f.Table != inFrom:
		invalid(x, "%s cannot be called here: a table function belongs into FROM, and a scalar one into an expression",
			x.Name)
	case x.Distinct || x.Over != nil || x.Filter != nil || x.OrderBy != nil || x.WithinGroup != nil || x.IgnoreNulls:
		invalid(x, "%s is not an aggregate or window function: give it only its arguments", x.Name)
	case len(x.Args) < f.Required || len(x.Args) > len(f.Parameters):
		invalid(x, "%s has %d parameters, of which %d need an argument, and gets %d",
			x.Name, len(f.Parameters), f.Required, len(x.Args))
	}
	args := make([]*Expr, len(x.Args))
	if f.Body != nil {
		args = make([]*Expr, len(f.Parameters))
	}
	for i, arg := range x.Args {
		if named, ok := arg.(*syntax.NamedArg); ok {
			i, arg = column.FieldIndex(f.Parameters, named.Name.Name), named.Value
		}
		if i < 0 || i >= len(args) || args[i] != nil {
			invalid(arg, "the arguments of %s must be for its first %d parameters, each once", x.Name, len(args))
		}
		args[i] = s.declaredAs(s.value(arg), f.Parameters[i].Type)
	}
	return args
}

// declaredAs casts a value to the type that a function declares for it.
func (r *resolver) declaredAs(e *Expr, t *column.Type) *Expr {
	if r.Partial != nil {
		return e
	}
	return r.cast(e, t)
}

// parameters returns the scope of a function's body. An argument replaces its parameter, unless it is volatile and so
// must be computed only once.
func (r *resolver) parameters(x *syntax.Call, f *Routine, args []*Expr) *scope {
	if f.Scope != nil {
		r.Scope = *f.Scope
	}
	var columns []*Column
	for i, e := range args {
		p, fallback := f.Parameters[i], f.Body.Parameters[i].Default
		if e == nil && fallback == nil {
			invalid(x, "%s needs an argument for its parameter %s", x.Name, p.Name)
		} else if e == nil {
			e = r.declaredAs(r.scope(nil, nil).value(relocate(fallback, x)), p.Type)
		}
		if r.Partial != nil || e.Bound.Volatile() {
			columns = append(columns, r.compute(p.Name, e))
		} else {
			columns = append(columns, r.inline(p.Name, e))
		}
	}
	return r.scope(namesOf(columns).qualify(f.Body.Name.Parts()), nil)
}

// callRoutine returns the column of a call of a scalar function.
func (s *scope) callRoutine(x *syntax.Call, f *Routine) *Column {
	args := s.arguments(x, f, false)
	if f.Body == nil {
		c := s.newColumn(Column{Name: textOf(x), Type: f.Result[0].Type, Nullable: true})
		c.Def = &RoutineCall{x, f.Handle, args}
		for _, e := range args {
			c.From = append(c.From, e.Reads...)
		}
		return c
	}
	defer s.expand(x)()
	value := s.parameters(x, f, args).value(relocate(f.Body.Value, x))
	if f.Result != nil {
		value = s.declaredAs(value, f.Result[0].Type)
	}
	return s.inline(textOf(x), value)
}

// routineTable resolves a call of a table function.
func (s *scope) routineTable(t *syntax.TableFunc, f *Routine) source {
	args := s.arguments(t.Call, f, true)
	if f.Body == nil {
		return scanOf(&Scan{Syntax: t, Handle: f.Handle, Arguments: args, Columns: s.storedColumns(f.Result)})
	}
	defer s.expand(t)()
	body := s.parameters(t.Call, f, args)
	derived := &syntax.DerivedTable{Span: t.Span, Query: relocate(f.Body.Query, t)}
	if f.Result == nil {
		return s.table(derived, body)
	}
	return s.rewriteTable(t, derived, body, func(rows source, _ *syntax.Query, x *syntax.Select) source {
		if len(rows.names) != len(f.Result) {
			invalid(t, "the query of %s has %d columns, and it returns %d", t.Call.Name, len(rows.names), len(f.Result))
		}
		for i, c := range f.Result {
			value := s.declaredAs(s.read(t, rows.names[i].Column), c.Type)
			x.Items = append(x.Items, itemOf(s.inline(c.Name, value).pin(t), ""))
		}
		return rows
	})
}
