package streaming

import (
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/udf"
)

// A FunctionLake is a Lake that also has SQL functions.
type FunctionLake interface {
	// Function returns the function of a name in lower case, such as gold.gross, or nil if there is none.
	Function(name string) (*udf.Routine, error)
}

// FunctionOf returns an SQL function of a lake, or nil. The lake may be nil, and need not be a FunctionLake.
func FunctionOf(l Lake, name string) (*udf.Routine, error) {
	if functions, ok := l.(FunctionLake); ok {
		return functions.Function(name)
	}
	return nil, nil
}

// A RoutineFinder finds the SQL functions that a text calls without declaring them: those of the project, and then
// those of the lake.
type RoutineFinder struct {
	Library *udf.Library // may be nil
	Python  *udf.Scope   // whose functions hide those of the lake
	Lake    Lake         // may be nil

	// The name that the lake is asked for may be that of a built-in function, so its error counts only if the
	// resolver does not know the name either.
	failures map[string]error
}

// Find returns the function of a name in lower case, or nil.
func (f *RoutineFinder) Find(name string) *udf.Routine {
	if r := f.Library.Routines()[name]; r != nil || f.Python.Has(name) || name == "range" {
		return r
	}
	r, err := FunctionOf(f.Lake, name)
	if err == nil {
		return r
	}
	if f.failures == nil {
		f.failures = map[string]error{}
	}
	f.failures[name] = err
	return nil
}

// Explain adds to the mistake of an unknown function why the lake has not supplied it.
func (f *RoutineFinder) Explain(e *syntax.Error) {
	if err := f.failures[e.Name]; err != nil && (e.Code == expr.UnknownFunction || e.Code == optimize.NotStreamable) {
		e.Message += fmt.Sprintf(" (looking for it in the lake: %v)", err)
	}
}

// readRoutines finds the SQL functions that the file declares or calls.
func (c *compiler) readRoutines(statements []syntax.Statement) {
	c.routines = udf.Routines{}
	for _, statement := range statements {
		c.attempt(func() { c.declareRoutine(statement) })
	}
	declared := maps.Clone(c.routines)
	c.finder = RoutineFinder{Library: c.Library, Python: c.python.scope, Lake: c.Lake}
	for _, statement := range statements {
		c.routines.Collect(statement, c.finder.Find)
	}
	c.job.Routines, c.job.Imported = c.routines, maps.Clone(c.routines)
	maps.DeleteFunc(c.job.Imported, func(name string, _ *udf.Routine) bool { return declared[name] != nil })
}

// declareRoutine takes the SQL function of a statement, if it has one.
func (c *compiler) declareRoutine(statement syntax.Statement) {
	name, r, err := DeclaredRoutine(statement)
	c.check(statement, err)
	switch {
	case r == nil:
	case r.Settings == nil && len(r.Syntax.Name) > 1:
		c.refuse(&r.Syntax.Name[0],
			"a job's function is in no database: give it a plain name, or store %s in the lake with weir sql", name)
	case c.routines[name] != nil || c.python.scope.Has(name):
		c.fail(statement, syntax.Duplicate, "the function %s is declared twice: give one of the two another name", name)
	default:
		c.routines[name] = r
	}
}

// DeclaredRoutine returns the SQL function that a statement of a job or of a view's definition declares, or nil.
func DeclaredRoutine(statement syntax.Statement) (name string, r *udf.Routine, err error) {
	switch s := statement.(type) {
	case *syntax.CreateSQLFunction:
		own, invalid := udf.NewRoutine(s, nil)
		if invalid != nil {
			return "", nil, invalid
		}
		return strings.ToLower(s.Name.String()), own, nil
	case *syntax.Set:
		if name, ok := strings.CutPrefix(s.Option.Key, viewscript.FunctionPrefix); ok {
			if r, err = udf.ParseRoutine(s.Option.Value); err != nil {
				return "", nil, badValue(s.Option, err)
			}
			return strings.ToLower(name), r, nil
		}
	}
	return "", nil, nil
}

// declarationOf is the inverse of DeclaredRoutine. A function from outside the file has a dialect and settings of its
// own, so it is the value of a setting.
func declarationOf(name string, r *udf.Routine) syntax.Statement {
	if r.Settings == nil {
		return r.Syntax
	}
	return &syntax.Set{Option: &syntax.Option{Key: viewscript.FunctionPrefix + name, Value: r.Text()}}
}
