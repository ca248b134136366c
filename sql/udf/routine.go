package udf

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// A Routine is an SQL function whose body replaces each call. It does not change once it is made.
type Routine struct {
	Syntax *syntax.CreateSQLFunction
	// Settings are those of the project or the session that created it in Spark's dialect. They are nil for a function
	// that a file declares for itself, which has the meaning of that file.
	Settings *dialect.Settings

	signature resolve.Routine
}

// NewRoutine checks a declaration. Its body is resolved where it is called.
func NewRoutine(s *syntax.CreateSQLFunction, settings *dialect.Settings) (*Routine, *syntax.Error) {
	var invalid *syntax.Error
	refuse := func(at syntax.Node, format string, args ...any) {
		invalid = cmp.Or(invalid, mistake(at, format, args...))
	}
	field := func(name string, written *syntax.Type) column.Field {
		t, err := dialect.Spark.Type(written)
		if err != nil {
			invalid = cmp.Or(invalid, resolve.Locate(written, err).(*syntax.Error))
		}
		return column.Col(name, t)
	}
	if dialect.IsBuiltin(s.Name.String()) {
		refuse(&s.Name[0], "%s is a built-in function: give yours another name", s.Name)
	}
	f := resolve.Routine{Body: s, Table: s.Query != nil}
	for i, p := range s.Parameters {
		switch {
		case p.NotNull || p.Generated != nil || p.Identity != nil:
			refuse(p, "the parameter %s can have only a type, a default and a comment", p.Name.Name)
		case p.Default == nil && f.Required < i:
			refuse(p, "the parameter %s follows one with a default, and needs one too", p.Name.Name)
		case p.Default == nil:
			f.Required++
		}
		f.Parameters = append(f.Parameters, field(p.Name.Name, p.Type))
	}
	for _, c := range s.Columns {
		f.Result = append(f.Result, field(c.Name.Name, c.Type))
	}
	if s.Returns != nil {
		f.Result = []column.Field{field("result", s.Returns)}
	}
	syntax.Walk(s, func(n syntax.Node) bool {
		if p, ok := n.(*syntax.Param); ok {
			refuse(p, "a function cannot read the parameter :%s of its caller: pass it as an argument", p.Name)
		}
		return true
	})
	if invalid != nil {
		return nil, invalid
	}
	return &Routine{s, settings, f}, nil
}

// Inlined returns the function for the resolver, or nil if r is nil. Its body can call some Python functions.
func (r *Routine) Inlined(python expr.Functions) *resolve.Routine {
	if r == nil {
		return nil
	}
	f := r.signature
	if r.Settings != nil {
		f.Scope = &dialect.Scope{Dialect: dialect.Spark, Settings: *r.Settings, Functions: python}
	}
	return &f
}

// Text returns the stored form of the function: its settings and its declaration, as a script in Spark's dialect.
func (r *Routine) Text() string {
	text, values := "", cmp.Or(r.Settings, new(dialect.Settings)).Values()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text += syntax.Print(&syntax.Set{Option: &syntax.Option{Key: key, Value: values[key]}}, syntax.Spark) + "; "
	}
	return text + syntax.Print(r.Syntax, syntax.Spark)
}

// ParseRoutine reads what Routine.Text returned.
func ParseRoutine(text string) (*Routine, error) {
	statements, mistakes := syntax.ParseScript(text, syntax.Spark)
	if mistakes != nil {
		return nil, mistakes[0]
	}
	values := map[string]string{}
	for i, statement := range statements {
		if s, ok := statement.(*syntax.Set); ok {
			values[s.Option.Key] = s.Option.Value
			continue
		}
		s, ok := statement.(*syntax.CreateSQLFunction)
		if !ok || i < len(statements)-1 {
			break
		}
		settings, err := dialect.SettingsOf(values)
		r, invalid := NewRoutine(s, &settings)
		if invalid != nil {
			return nil, invalid
		}
		return r, err
	}
	return nil, errors.New("want SET statements and then one CREATE FUNCTION .. RETURN")
}

// Routines are SQL functions by the names that calls have, in lower case.
type Routines map[string]*Routine

// Texts returns the stored form of each function, or nil if there are none.
func (all Routines) Texts() map[string]string {
	if len(all) == 0 {
		return nil
	}
	texts := map[string]string{}
	for name, r := range all {
		texts[name] = r.Text()
	}
	return texts
}

// ParseRoutines reads what Routines.Texts returned.
func ParseRoutines(texts map[string]string) (Routines, error) {
	all := Routines{}
	for name, text := range texts {
		r, err := ParseRoutine(text)
		if err != nil {
			return nil, fmt.Errorf("the stored SQL function %s cannot be read: %w", name, err)
		}
		all[name] = r
	}
	return all, nil
}

// MarshalJSON implements json.Marshaler.
func (all Routines) MarshalJSON() ([]byte, error) { return json.Marshal(all.Texts()) }

// UnmarshalJSON implements json.Unmarshaler.
func (all *Routines) UnmarshalJSON(text []byte) error {
	var texts map[string]string
	err := json.Unmarshal(text, &texts)
	if err == nil {
		*all, err = ParseRoutines(texts)
	}
	return err
}

// Script returns the texts of all functions, in the order of their names.
func (all Routines) Script() string {
	var script strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		script.WriteString(all[name].Text() + ";\n")
	}
	return script.String()
}

// Finder returns a resolve.Options.Routine for the functions, whose bodies can call some Python functions.
func (all Routines) Finder(python expr.Functions) func(syntax.Name) (*resolve.Routine, error) {
	return func(name syntax.Name) (*resolve.Routine, error) {
		return all[strings.ToLower(name.String())].Inlined(python), nil
	}
}

// Collect adds the functions that a tree calls, directly or through others. find returns nil for any other name.
func (all Routines) Collect(tree syntax.Node, find func(name string) *Routine) {
	syntax.Walk(tree, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok {
			all.collectName(strings.ToLower(call.Name.String()), find)
		}
		return true
	})
}

func (all Routines) collectName(name string, find func(name string) *Routine) {
	if all[name] != nil || dialect.IsBuiltin(name) {
		return
	}
	if r := find(name); r != nil {
		all[name] = r
		all.Collect(r.Syntax, find)
	}
}

// Find returns the function of a name in lower case, or nil.
func (all Routines) Find(name string) *Routine { return all[name] }

// NamedIn returns the functions that a text calls, directly or through others. The text need not be one that the
// parser knows.
func (all Routines) NamedIn(text string, d syntax.Dialect) Routines {
	named := Routines{}
	for _, name := range Calls(text, d) {
		named.collectName(name, all.Find)
	}
	return named
}
