package ducksql

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// A Routine is an SQL function. The caller makes it known to DuckDB.
type Routine struct {
	SQL        string // its name for DuckDB
	Parameters []column.Field
	Required   int            // the other parameters have defaults
	Result     []column.Field // one, unless Table is set
	Table      bool
}

// routine returns the SQL function that a call names, or nil.
func (p *printer) routine(x *syntax.Call) *Routine {
	if p.Routine == nil || dialect.IsBuiltin(nameOf(x)) || p.Functions[nameOf(x)] != nil {
		return nil
	}
	r, err := p.Routine(x.Name)
	if err != nil {
		panic(stopped{err})
	}
	return r
}

// callRoutine prints a call, in FROM or as a value.
func (s *scope) callRoutine(x *syntax.Call, inFrom bool) value {
	r := s.routine(x)
	switch {
	case r.Table != inFrom:
		s.invalid(x, "%s cannot be called here: a table function belongs into FROM, and a scalar one into an expression", x.Name)
	case x.Distinct || x.Over != nil || x.Filter != nil || x.OrderBy != nil || x.WithinGroup != nil || x.IgnoreNulls:
		s.invalid(x, "%s is not an aggregate or window function: give it only its arguments", x.Name)
	case len(x.Args) < r.Required || len(x.Args) > len(r.Parameters):
		s.invalid(x, "%s has %d parameters, of which %d need an argument, and gets %d", x.Name, len(r.Parameters), r.Required, len(x.Args))
	}
	args := make([]value, len(x.Args))
	for i, arg := range x.Args {
		if named, ok := arg.(*syntax.NamedArg); ok {
			i, arg = column.FieldIndex(r.Parameters, named.Name.Name), named.Value
		}
		if i < 0 || i >= len(args) || args[i].typ != nil {
			s.invalid(arg, "the arguments of %s must be for its first %d parameters, each once", x.Name, len(args))
		}
		args[i] = s.cast(arg, s.value(arg), r.Parameters[i].Type)
		if args[i].has(isRandom) {
			s.unsupported(arg, "this argument is random, and %s would draw it at each use: compute it in a subquery", x.Name)
		}
	}
	v := derived(r.SQL+"("+joinValues(args, ", ")+")", r.Result[0].Type, args...)
	v.traits |= fails
	return v
}

func (p *printer) routineTable(x *syntax.Call, outer *scope) relation {
	alias := p.alias()
	r := relation{from: p.scope(relation{}, outer).callRoutine(x, true).text + " " + alias}
	for _, f := range p.routine(x).Result {
		r.columns = append(r.columns, named{name: f.Name, value: p.stored(alias+"."+quote(f.Name), f)})
	}
	return r
}
