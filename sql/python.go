package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/udf"
)

var errNoPython = errors.New("this server runs no Python: run the statements with weir sql, or in a task of a DAG")

// python is the Python functions of a session. Their processes last from one statement to the next.
type python struct {
	s       *Session
	scope   *udf.Scope
	runtime udf.Runtime
	release func()
	known   map[string]bool // the IDs of the functions that DuckDB has
	loaded  map[string]bool // the IDs of those from DeclareFunction that the processes may have
}

func newPython(s *Session) *python {
	if s.opts.Confined && !s.opts.TrustFunctions {
		s.opts.Functions = nil
	}
	return &python{
		s: s, scope: udf.NewScope(s.opts.Functions), release: func() {}, known: map[string]bool{}, loaded: map[string]bool{},
	}
}

// begin lets a statement call functions. If ctx ends before end is called, their processes are killed.
func (p *python) begin(ctx context.Context) (end func() bool) {
	defer p.release()
	p.release = p.runtime.Hold(cmp.Or(p.s.opts.PythonLog, slog.New(slog.DiscardHandler)))
	return context.AfterFunc(ctx, p.release)
}

// ForJobs returns the runtime for the plans that the session compiles.
func (p *python) forJobs() *udf.Runtime {
	if p.s.opts.Confined {
		return nil
	}
	return &p.runtime
}

// bound returns the functions for a query in the dialect spark or flink.
func (p *python) bound() expr.Functions { return p.scope.All().Bind(nil, &p.runtime) }

// declare is CREATE FUNCTION .. LANGUAGE PYTHON.
func (p *python) declare(ctx context.Context, f *stmt.Fragment, n *syntax.CreateFunction, out Output) error {
	if p.s.opts.Confined {
		return errNoPython
	}
	declared, mistake := p.scope.Declare(n, udf.Source{File: "SQL", Text: f.Script, Offset: f.Offset})
	if mistake != nil {
		return mistake
	}
	if p.s.translator == nil {
		if err := p.define(ctx, declared); err != nil {
			return err
		}
	}
	return out.Done(declared.Name+" is a function of this session", 0)
}

// DeclareFunction declares a Python function for the dialect spark without a statement, so that its code stays out of
// the history. It works in a Confined session too: the caller must have checked that the user may run code.
func (s *Session) DeclareFunction(n *syntax.CreateFunction) error {
	p := s.python
	f, mistake := p.scope.Declare(n, udf.Source{File: "script"})
	if mistake != nil {
		return mistake
	}
	if len(p.loaded) > maxLoaded {
		p.runtime.Close()
		clear(p.loaded)
	}
	p.loaded[f.ID()] = true
	return nil
}

// maxLoaded is the number of functions after which the processes start again, because they never unload one.
const maxLoaded = 200

// ForgetFunction undoes DeclareFunction for a name in lower case.
func (s *Session) ForgetFunction(name string) { s.python.scope.Forget(name) }

// run runs a statement in DuckDB's dialect, with the functions that it names.
func (p *python) run(ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output) error {
	if n, ok := statement.(*syntax.CreateFunction); ok {
		return p.declare(ctx, f, n, out)
	}
	named := p.scope.NamedIn(f.Src, syntax.DuckDB)
	if named == nil {
		return p.s.dispatch(ctx, f, statement, out)
	}
	switch statement.(type) {
	case *syntax.CreateView, *syntax.AlterView, *syntax.CreateSQLFunction:
		return f.ErrorAt(statement.Pos(),
			"an SQL function or a view in the lake cannot call the Python function %s, which its readers lack: use a temporary or a materialized view", named[0].Name)
	}
	for _, function := range named {
		if err := p.define(ctx, function); err != nil {
			return err
		}
	}
	return duck.CleanError(p.s.dispatch(ctx, f, statement, out))
}

// define makes a function known to DuckDB. That cannot replace a function, so it gets each version under its ID, and
// a macro for the current one.
func (p *python) define(ctx context.Context, f *udf.Function) error {
	if f.PySpark != nil {
		return fmt.Errorf("%s is a function of PySpark: call it in the dialect spark", f.Name)
	}
	parameters, result := f.Signature()
	if !p.known[f.ID()] {
		var taken bool
		err := p.s.db.Conn.QueryRowContext(ctx,
			"SELECT count(*) > 0 FROM duckdb_functions() WHERE internal AND function_name = "+sqltext.Literal(f.Key())).Scan(&taken)
		if err == nil && taken {
			err = fmt.Errorf("%s is a built-in function of DuckDB: give the Python function another name", f.Name)
		}
		if err == nil {
			err = p.s.db.Callbacks.Register(f.ID(),
				&ducksql.Callback{Arguments: parameters, Result: result, Compute: p.runtime.Computing(f)}, !f.Deterministic)
		}
		if err != nil {
			return err
		}
		p.known[f.ID()] = true
	}
	names := make([]string, len(parameters.Fields))
	for i, field := range parameters.Fields {
		names[i] = sqltext.Ident(field.Name)
	}
	return p.s.db.SetAll(ctx, fmt.Sprintf("CREATE OR REPLACE TEMP MACRO %s(%s) AS %s(%[2]s)",
		sqltext.Ident(f.Key()), strings.Join(names, ", "), sqltext.Ident(f.ID())))
}
