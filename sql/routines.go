package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// routines are the SQL functions that a session can call. A function keeps the dialect that it was created in. It
// becomes a macro of DuckDB's for each statement that calls it, so both dialects call it in the same way.
type routines struct {
	s         *Session
	temporary map[string]*routine
	builtin   map[string]bool // the names of DuckDB's functions, keywords and types; nil until they are needed

	// What the current statement has seen of the lake.
	stored map[string][]string // the names in each database; nil until they are needed
	loaded map[string]*routine
}

type routine struct {
	*syntax.CreateSQLFunction
	text               *stmt.Fragment
	parameters, result []deltalake.Field
	required           int
	ofProject          *udf.Routine // nil unless it comes from Options.Functions
}

// newRoutines returns those of a new session, to which the functions of its project are temporary ones.
func newRoutines(s *Session) (*routines, error) {
	r := &routines{s: s, temporary: map[string]*routine{}}
	for name, given := range s.opts.Functions.Routines() {
		stored := catalog.Function{SQL: syntax.Print(given.Syntax, syntax.Spark), Settings: given.Settings.Values()}
		stored.Dialect = catalog.SparkDialect(stored.Settings)
		fn, err := parseRoutine(&stored)
		if err != nil {
			return nil, fmt.Errorf("the function %s of the project: %w", name, err)
		}
		fn.ofProject, r.temporary[name] = given, fn
	}
	return r, nil
}

func (r *routines) begin() { r.stored, r.loaded = nil, map[string]*routine{} }

func routineRef(f *stmt.Fragment, name syntax.Name, temporary bool) stmt.Ref {
	database, last := stmt.InCatalog(f.Table(name))
	if temporary && len(name) == 1 {
		database = stmt.SessionsDatabase
	}
	return stmt.Ref{Path: []string{strings.ToLower(database), strings.ToLower(last)}, Version: stmt.RoutineVersion}
}

// names returns those of the functions in a database.
func (r *routines) names(ctx context.Context, database string) ([]string, error) {
	if database == stmt.SessionsDatabase {
		if slices.ContainsFunc(r.s.open,
			func(name string) bool { return !strings.HasPrefix(name, `"`+stmt.SessionsDatabase) }) {
			return nil, nil // what is stored in the lake cannot call them
		}
		return slices.Sorted(maps.Keys(r.temporary)), nil
	}
	c, err := r.s.lake.Catalog(ctx)
	if err == nil && r.stored == nil {
		r.stored, err = c.Functions(ctx)
	}
	return r.stored[database], err
}

// find returns the function that a name means, or nil. A temporary one hides one of the lake.
func (r *routines) find(ctx context.Context, f *stmt.Fragment, name syntax.Name) (*stmt.Ref, error) {
	for _, temporary := range []bool{true, false} {
		at := routineRef(f, name, temporary)
		names, err := r.names(ctx, at.Path[0])
		if err != nil {
			return nil, err
		}
		if slices.Contains(names, at.Path[1]) {
			return &at, nil
		}
	}
	return nil, nil
}

// called is find for a call in DuckDB's dialect, in which DuckDB's own words and the session's macros come first.
func (r *routines) called(ctx context.Context, f *stmt.Fragment, name syntax.Name) (*stmt.Ref, error) {
	if len(name) == 1 && !r.s.lake.Local { // Most queries call only DuckDB's functions, and need no listing.
		if builtin, err := r.isBuiltin(ctx, routineRef(f, name, false).Path[1]); builtin || err != nil {
			return nil, err
		}
	}
	at, err := r.find(ctx, f, name)
	if at == nil || len(name) > 1 {
		return at, err
	}
	if taken, err := r.isDuckDBs(ctx, at.Path[1]); taken || err != nil {
		return nil, err
	}
	return at, nil
}

// isBuiltin is isDuckDBs without the session's own macros and types, which can be dropped.
func (r *routines) isBuiltin(ctx context.Context, name string) (bool, error) {
	const text = `SELECT string_agg(DISTINCT lower(name), ',') FROM (
		SELECT function_name AS name FROM duckdb_functions() WHERE internal
		UNION ALL SELECT keyword_name FROM duckdb_keywords()
		UNION ALL SELECT type_name FROM duckdb_types() WHERE internal)`
	if r.builtin == nil {
		var names string
		if err := r.s.db.Conn.QueryRowContext(ctx, text).Scan(&names); err != nil {
			return false, err
		}
		r.builtin = map[string]bool{}
		for name := range strings.SplitSeq(names, ",") {
			r.builtin[name] = true
		}
	}
	return r.builtin[name], nil
}

func (r *routines) isDuckDBs(ctx context.Context, name string) (taken bool, err error) {
	const text = `SELECT $1 IN (SELECT lower(function_name) FROM duckdb_functions() WHERE schema_name NOT LIKE '%@` +
		stmt.RoutineVersion + `'
		UNION ALL SELECT keyword_name FROM duckdb_keywords() UNION ALL SELECT lower(type_name) FROM duckdb_types() UNION ALL VALUES ('ifnull'))`
	err = r.s.db.Conn.QueryRowContext(ctx, text, name).Scan(&taken)
	return taken, err
}

// load returns a function that find has found.
func (r *routines) load(ctx context.Context, at stmt.Ref) (*routine, error) {
	if fn := r.temporary[at.Path[1]]; fn != nil && at.Path[0] == stmt.SessionsDatabase {
		return fn, nil
	}
	if r.s.barrier.reader != nil {
		return nil, errFunctionInView
	}
	if err := r.s.lake.MayIn(ctx, at.Path[0], catalog.Select); err != nil || r.loaded[at.View()] != nil {
		return r.loaded[at.View()], err
	}
	c, err := r.s.lake.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := c.Function(ctx, at.Path[0], at.Path[1])
	if err != nil {
		return nil, err
	}
	var result deltalake.Schema
	fn, err := parseRoutine(stored)
	if err := errors.Join(err, json.Unmarshal(stored.Result, &result)); err != nil || len(result.Fields) == 0 {
		return nil, errors.Join(fmt.Errorf("function %s is damaged or needs a newer Weir: CREATE OR REPLACE FUNCTION replaces it", at), err)
	}
	fn.result, r.loaded[at.View()] = result.Fields, fn
	return fn, nil
}

// parseRoutine reads a definition. The result is nil unless that declares it.
func parseRoutine(stored *catalog.Function) (*routine, error) {
	grammars := map[string]syntax.Dialect{"duckdb": syntax.DuckDB, catalog.SparkDialect(stored.Settings): syntax.Spark}
	grammar, known := grammars[stored.Dialect]
	statement, err := syntax.Parse(stored.SQL, grammar)
	n, ok := statement.(*syntax.CreateSQLFunction)
	if !ok || !known {
		return nil, cmp.Or(err, errors.New("it is no SQL function of a known dialect"))
	}
	fn := &routine{CreateSQLFunction: n, text: stmt.New(stored.SQL, stored.Within).In(grammar)}
	if fn.text.Settings, err = dialect.SettingsOf(stored.Settings); err != nil {
		return nil, err
	}
	var parameters []*syntax.ColumnDef
	for i, p := range n.Parameters {
		switch {
		case p.NotNull || p.Generated != nil || p.Identity != nil:
			return nil, fmt.Errorf("the parameter %s can have only a type, a default and a comment", p.Name.Name)
		case p.Default == nil && fn.required < i:
			return nil, fmt.Errorf("the parameter %s follows one with a default, and needs one too", p.Name.Name)
		case p.Default == nil:
			fn.required++
		}
		parameters = append(parameters, &syntax.ColumnDef{Name: p.Name, Type: p.Type})
	}
	if fn.parameters, err = fn.text.DeclaredFields(parameters); err != nil {
		return nil, err
	}
	result := n.Columns
	if n.Returns != nil {
		result = []*syntax.ColumnDef{{Name: syntax.Ident{Name: "result"}, Type: n.Returns}}
	}
	fn.result, err = fn.text.DeclaredFields(result)
	return fn, err
}

// signature is ducksql.Options.Routine.
func (r *routines) signature(ctx context.Context, f *stmt.Fragment, name syntax.Name) (*resolve.Routine, error) {
	at, err := r.find(ctx, f, name)
	if at == nil {
		return nil, err
	}
	fn, err := r.load(ctx, *at)
	if err != nil {
		return nil, err
	}
	if fn.ofProject != nil { // as in a job
		return fn.ofProject.Inlined(r.s.python.bound()), nil
	}
	return &resolve.Routine{Handle: sqltext.Ident(at.Path[0]) + "." + sqltext.Ident(at.Path[1]), Parameters: fn.parameters,
		Required: fn.required, Result: fn.result, Table: fn.Query != nil}, nil
}

// create is CREATE FUNCTION .. RETURN.
func (r *routines) create(ctx context.Context, f *stmt.Fragment, n *syntax.CreateSQLFunction, out Output) error {
	at, stored := routineRef(f, n.Name, n.Temporary), catalog.Function{SQL: f.Src, Dialect: "duckdb", Within: f.Within}
	if f.Spark {
		stored.Settings = f.Settings.Values()
		stored.Dialect = catalog.SparkDialect(stored.Settings)
	}
	names, err := r.names(ctx, at.Path[0])
	if err == nil && !n.Temporary {
		_, err = r.s.lake.CatalogToChange(ctx, at.Path)
	}
	if old := r.temporary[at.Path[1]]; n.Temporary && !n.IfNotExists && old != nil && old.ofProject != nil {
		names = nil // a script's own function hides the project's
	}
	builtin := dialect.IsBuiltin(at.Path[1])
	if err == nil && !f.Spark {
		builtin, err = r.isDuckDBs(ctx, at.Path[1])
	}
	switch exists := slices.Contains(names, at.Path[1]); {
	case err != nil:
		return err
	case builtin:
		return f.ErrorAt(n.Name[0].Span, "%s is a built-in function or a keyword: choose another name", at.Path[1])
	case n.Temporary && len(n.Name) > 1:
		return f.ErrorAt(n.Name[0].Span, "a temporary function is in no database: call it %s", at.Path[1])
	case sqltext.ParamNames(f.Toks) != nil:
		return fmt.Errorf("a function stays, and the value of :%s does not: pass it as an argument",
			sqltext.ParamNames(f.Toks)[0])
	case exists && n.IfNotExists:
		return out.Done(n.Name.String()+" is a function already", 0)
	case exists && !n.Replace:
		return f.ErrorAt(n.Name[0].Span, "the function %s exists: CREATE OR REPLACE FUNCTION replaces it", n.Name)
	}
	if !n.Temporary {
		if stored.SQL, err = r.s.rooted(ctx, f); err != nil {
			return err
		}
	}
	fn, err := parseRoutine(&stored)
	if err == nil {
		err = (&macro{r.s, at, fn, true}).check(ctx)
	}
	if err != nil {
		return err
	}
	if n.Temporary {
		r.temporary[at.Path[1]] = fn
		return out.Done(n.Name.String()+" is a function of this session", 0)
	}
	if stored.Result, err = json.Marshal(deltalake.NewSchema(fn.result...)); err != nil {
		return err
	}
	if err := r.s.lake.Names.PutFunction(ctx, at.Path[0], at.Path[1], stored, n.Replace); err != nil {
		return err
	}
	return out.Done(n.Name.String()+" is a function", 0)
}

func noRoutine(f *stmt.Fragment, name syntax.Name) error {
	return f.ErrorAt(name[0].Span, "there is no SQL function %s: SHOW USER FUNCTIONS lists them", name)
}

func (r *routines) drop(ctx context.Context, f *stmt.Fragment, n *syntax.Drop, out Output) error {
	at, err := r.find(ctx, f, n.Name)
	switch {
	case err != nil:
	case at != nil && at.Path[0] == stmt.SessionsDatabase:
		delete(r.temporary, at.Path[1])
	case at != nil && n.Kind == "FUNCTION":
		var c *catalog.Catalog
		if c, err = r.s.lake.CatalogToChange(ctx, at.Path); err == nil {
			err = c.DropFunction(ctx, at.Path[0], at.Path[1])
		}
		if err == nil {
			on := catalog.Object{Kind: "function", Name: strings.Join(at.Path, ".")}
			catalog.Observe(ctx, catalog.Event{Action: "drop", On: on})
		}
	case !f.Spark && n.Kind == "FUNCTION": // DuckDB's word for DROP MACRO
		return r.s.pass(ctx, f, n, out)
	case n.IfExists:
		return out.Done("there is no function "+n.Name.String(), 0)
	default:
		err = noRoutine(f, n.Name)
	}
	if err != nil {
		return err
	}
	return out.Done(n.Name.String()+" is dropped", 0)
}

var (
	functionColumns         = result.TextColumns("function")
	describeFunctionColumns = result.TextColumns("function_desc")
)

// list is SHOW USER FUNCTIONS.
func (r *routines) list(ctx context.Context, f *stmt.Fragment, n *syntax.Show, out Output) error {
	database := strings.ToLower(cmp.Or(n.Name.String(), f.Within, catalog.Default))
	names, err := r.names(ctx, database)
	if err := cmp.Or(err, r.s.lake.MayIn(ctx, database, catalog.See)); err != nil {
		return err
	}
	return result.Send(out, functionColumns, func(row func(...any)) {
		for _, name := range slices.Sorted(maps.Keys(r.temporary)) {
			row(name)
		}
		for _, name := range names {
			row(database + "." + name)
		}
	})
}

// describe is DESCRIBE FUNCTION.
func (r *routines) describe(ctx context.Context, f *stmt.Fragment, name syntax.Name, out Output) error {
	at, err := r.find(ctx, f, name)
	if at == nil {
		return cmp.Or(err, noRoutine(f, name))
	}
	fn, err := r.load(ctx, *at)
	if err == nil && fn.result == nil {
		err = r.show(ctx, *at) // which finds the types
	}
	if err != nil {
		return err
	}
	kind, returns := "SCALAR", fn.result[0].Type
	if fn.Query != nil {
		kind, returns = "TABLE", deltalake.StructOf(fn.result...)
	}
	return result.Send(out, describeFunctionColumns, func(row func(...any)) {
		row("Function: " + name.String())
		row("Type: " + kind)
		row("Returns: " + sqltext.TypeName(returns))
		row("Definition: " + fn.text.Src)
	})
}

// show makes a function a macro of DuckDB's.
func (r *routines) show(ctx context.Context, at stmt.Ref) error {
	fn, err := r.load(ctx, at)
	if err != nil {
		return err
	}
	return (&macro{r.s, at, fn, false}).define(ctx)
}
