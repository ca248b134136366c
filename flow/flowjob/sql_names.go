package flowjob

import (
	"encoding/json"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// routinesFile is the attached file that has the SQL functions of the flow's queries.
const routinesFile = "weir-sql-functions.json"

// Routines returns the SQL functions that the flow uses.
func (f *Flow) Routines() udf.Routines { return f.routines }

// findRoutines takes the SQL functions that came with the flow. A flow that was just written gets those that its sql
// steps call from its project and the lake, and they belong to its text from now on.
func (f *Flow) findRoutines(o Options) error {
	f.finder = streaming.RoutineFinder{Library: o.Functions, Python: udf.NewScope(o.Functions), Lake: o.Lake}
	if stored, ok := f.files[routinesFile]; ok {
		return json.Unmarshal(stored, &f.routines)
	}
	f.routines = udf.Routines{}
	for _, n := range nodesBelow(f.steps, f.sinks) {
		text, isStep := find(n, "sql")
		if !isStep {
			continue
		}
		if long, ok := find(text, "query"); ok {
			text = long
		}
		if q, err := syntax.ParseQuery(text.Value, f.grammar()); err == nil { // the step reports a mistake
			f.routines.Collect(q, f.finder.Find)
		}
	}
	if len(f.routines) == 0 {
		return nil
	}
	text, err := json.Marshal(f.routines)
	if err == nil {
		f.attach(routinesFile, text)
	}
	return err
}

// scope returns what the query can name, and what tells that from the scope of a query without settings, SQL functions
// and parameters.
func (q *query) scope(s *step) (scope streaming.QueryScope, identity []string) {
	scope.Scope, identity = s.flow.queryScope()
	scope.Routines, scope.Parameters = s.flow.routines, map[string]syntax.Expr{}
	if len(scope.Routines) > 0 {
		identity = append(identity, scope.Routines.Script())
	}
	tree, err := syntax.ParseQuery(q.text.Value, s.flow.grammar())
	if err != nil { // planning reports it
		return scope, identity
	}
	syntax.Walk(tree, func(n syntax.Node) bool {
		if p, ok := n.(*syntax.Param); ok {
			if value, given := s.compiler.values[p.Name]; given {
				scope.Parameters[p.Name] = constantOf(value, s.params[p.Name])
				identity = append(identity, p.Name, s.params[p.Name])
			}
		}
		return true
	})
	for _, e := range streaming.References(tree) {
		if _, declared := s.params[e.Name]; declared {
			at := placeIn(q.text, e.In(q.text.Value))
			s.warnings = append(s.warnings, Fault{File: s.File, Line: at.Line, Column: at.Column, Text: e.Message})
		}
	}
	return scope, identity
}

// constantOf returns the syntax for the value that scalarOf has made of a text.
func constantOf(value column.Scalar, text string) syntax.Expr {
	switch value.Kind {
	case column.TextScalar:
		return &syntax.Literal{Kind: syntax.String, Value: text}
	case column.BoolScalar:
		return &syntax.Literal{Kind: syntax.Bool, Value: strings.ToUpper(value.Text())}
	}
	digits, negative := strings.CutPrefix(text, "-")
	number := &syntax.Literal{Kind: syntax.Number, Value: digits}
	if negative {
		return &syntax.Unary{Op: "-", X: number}
	}
	return number
}
