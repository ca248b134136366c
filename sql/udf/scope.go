package udf

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A Scope is the functions that a job or a session can call: those of a library, and those that it declares itself.
type Scope struct {
	library *Library
	visible map[string]*Function
}

// NewScope returns a scope with the functions of a library, which may be nil.
func NewScope(l *Library) *Scope {
	if l == nil {
		l = new(Library)
	}
	s := &Scope{library: l, visible: map[string]*Function{}}
	maps.Copy(s.visible, l.functions)
	return s
}

// Declare adds the function of a statement.
func (s *Scope) Declare(n *syntax.CreateFunction, at Source) (*Function, *syntax.Error) {
	f, err := s.library.resolve(n, at)
	if err != nil {
		return nil, err
	}
	if old := s.visible[f.Key()]; old != nil && !n.Replace {
		return nil, at.located(mistake(&n.Name, "the function %s is declared in %s already: write CREATE OR REPLACE, or give it another name", f.Name, old.File))
	}
	f.Local, s.visible[f.Key()] = true, f
	return f, nil
}

// Forget removes the function of a name in lower case.
func (s *Scope) Forget(name string) { delete(s.visible, name) }

// All returns the functions that can be called.
func (s *Scope) All() (all Bundle) {
	for _, f := range s.visible {
		all = append(all, f)
	}
	return all.With()
}

// beforeTables are the tokens after which a name with a parenthesis is that of a table and its columns.
var beforeTables = []string{".", "TABLE", "VIEW", "EXISTS", "INTO", "WITH"}

// NamedIn returns the functions that a text calls or declares. It looks at tokens, so it also works for statements
// that only DuckDB can parse.
func (s *Scope) NamedIn(text string, d syntax.Dialect) (named Bundle) {
	if len(s.visible) == 0 {
		return nil
	}
	for _, name := range Calls(text, d) {
		if f := s.visible[name]; f != nil {
			named = named.With(f)
		}
	}
	return named
}

// CalledBy is NamedIn for a text and the SQL functions that it calls.
func (s *Scope) CalledBy(text string, d syntax.Dialect, called Routines) Bundle {
	return s.NamedIn(text, d).With(s.NamedIn(called.Script(), syntax.Spark)...)
}

// Has reports whether the scope has a function of a name in lower case.
func (s *Scope) Has(name string) bool { return s.visible[name] != nil }

// Calls returns the unqualified names that stand before a parenthesis in a text, in lower case.
func Calls(text string, d syntax.Dialect) (names []string) {
	var before, last syntax.Token
	for t := range syntax.Tokens(text, d) {
		if last.IsName() && t.Is("(") && !slices.ContainsFunc(beforeTables, before.Is) {
			names = append(names, strings.ToLower(last.Text))
		}
		before, last = last, t
	}
	return names
}

// Bind returns some functions of expressions together with those of a bundle, which compute in a runtime. These have
// their IDs as names, and their own names too. With a nil runtime they serve for planning only.
func (b Bundle) Bind(others expr.Functions, r *Runtime) expr.Functions {
	if len(b) == 0 {
		return others
	}
	all := expr.Functions{}
	maps.Copy(all, others)
	for _, f := range b {
		x := &expr.External{Name: f.Name, ID: f.id, Parameters: f.parameters, Compute: r.Computing(f)}
		if p := f.PySpark; p != nil {
			x.Name, x.Parameters, x.Aggregates = p.Name, nil, p.aggregates()
		}
		all[f.id] = x.Function(f.result, !f.Deterministic)
		all[f.Key()] = all[f.id]
	}
	return all
}
