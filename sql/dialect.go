package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Dialects are the values of Options.Dialect. The first is the default.
var Dialects = []string{"duckdb", "spark", "flink"}

// A translator runs the statements of a session in Spark's or Flink's dialect.
type translator struct {
	s         *Session
	name      string
	grammar   syntax.Dialect
	meaning   dialect.Dialect
	views     map[string]*temporaryView // by their names in lower case
	variables variables
}

// newTranslator returns nil for DuckDB's dialect.
func newTranslator(s *Session, name string) (*translator, error) {
	t := &translator{s: s, name: name, views: map[string]*temporaryView{}}
	t.variables = variables{t, map[string]*syntax.Cast{}, map[string]*syntax.Cast{}}
	switch name {
	case "", "duckdb":
		return nil, nil
	case "spark":
		t.grammar, t.meaning = syntax.Spark, dialect.Spark
	case "flink":
		t.grammar, t.meaning = syntax.Flink, dialect.Flink
	default:
		return nil, fmt.Errorf("there is no dialect %q: use %s", name, strings.Join(Dialects, ", "))
	}
	return t, nil
}

// run runs one statement.
func (t *translator) run(ctx context.Context, f *stmt.Fragment, out Output) error {
	f = f.In(t.grammar)
	statement, err := f.ParseAs(t.grammar)
	err = cmp.Or(t.s.settings.CheckSubstitutions(f, statement), err)
	if err == nil {
		err = t.s.lake.MayRun(ctx, f, statement)
	}
	if err == nil {
		statement, err = t.withConstants(ctx, f, statement)
	}
	if err == nil {
		err = t.dispatch(ctx, f, statement, out)
	}
	return duck.CleanError(err)
}

// dispatch runs the statements that both dialects have. Those without expressions mean what they do in DuckDB's.
func (t *translator) dispatch(ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output) error {
	switch n := statement.(type) {
	case *syntax.Query:
		return t.answer(ctx, f, "", n, out)
	case *syntax.Explain:
		if n.Query == nil {
			return f.ErrorAt(n.Span, "EXPLAIN takes only a query: give it that of the statement")
		}
		return t.answer(ctx, f, f.Src[:n.Query.From], n.Query, out)
	case *syntax.Set, *syntax.Reset:
		return t.s.dispatch(ctx, f, n, out)
	case *syntax.CreateFunction:
		return t.s.python.declare(ctx, f, n, out)
	case *syntax.DeclareTable:
		return t.s.declared.declare(ctx, f, n, t.name, out)
	case *syntax.CreateView:
		if n.Temporary {
			return t.createView(ctx, f, n, out)
		}
	case *syntax.Drop:
		if n.Kind == "TEMPORARY VARIABLE" {
			return t.variables.drop(f, n, out)
		}
		if (n.Kind == "VIEW" || n.Kind == "TABLE") && t.temporary(n.Name) != nil {
			delete(t.views, sqltext.NameKey(n.Name))
			return out.Done(n.Name.String()+" is dropped", 0)
		}
		return t.s.dispatch(ctx, f, n, out)
	case *syntax.Show, *syntax.Describe, *syntax.Use, *syntax.Refresh, *syntax.RefreshView, *syntax.Cancel, *syntax.CreateDatabase, *syntax.AlterDatabase, *syntax.Grant:
		if !f.Spark {
			return t.s.dispatch(ctx, f, n, out)
		}
	}
	if !f.Spark {
		return f.ErrorAt(statement.Pos(),
			"the dialect %s is for queries, temporary views, functions and tables with a connector: run this %s statement in another dialect", t.name, f.Verb)
	}
	return t.dispatchSpark(ctx, f, statement, out)
}

// dispatchSpark runs what Spark's dialect has of its own, and leaves the rest to the session.
func (t *translator) dispatchSpark(
	ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output,
) error {
	switch n := statement.(type) {
	case *syntax.CreateFileView:
		return t.createFileView(ctx, f, n, out)
	case *syntax.AlterView:
		if t.temporary(n.View) != nil {
			return fmt.Errorf("%s is a temporary view: CREATE OR REPLACE TEMPORARY VIEW changes it", n.View)
		}
	case *syntax.DeclareVariable:
		return t.variables.declare(ctx, f, n, out)
	case *syntax.SetVariables:
		return t.variables.set(ctx, f, n, out)
	case *syntax.Cache:
		return t.cache(ctx, f, n, out)
	case *syntax.UseCatalog:
		return out.Done(n.Catalog.Name+" is the lake", 0)
	case *syntax.Refresh:
		if t.temporary(n.Table) != nil {
			t.s.external.ForgetSnapshots()
			return t.cache(ctx, f, &syntax.Cache{}, out)
		}
	case *syntax.Describe:
		if n.What == "TABLE" || n.What == "QUERY" || n.What == "EXTENDED" && t.temporary(n.Name) != nil {
			return t.describe(ctx, f, n, out)
		}
	case *syntax.Show:
		if (n.What == "TABLES" || n.What == "VIEWS") && sqltext.NameKey(n.Name) == globalViews {
			return t.showGlobalViews(n, out)
		}
	case *syntax.Local, *syntax.Copy, *syntax.Raw:
		return f.ErrorAt(n.Pos(), "this %s statement is DuckDB's: run it in the dialect duckdb", f.Verb)
	case *syntax.Update, *syntax.Delete, *syntax.Merge:
		if err := cmp.Or(checkSpark(f, n), t.s.db.CheckUTC()); err != nil {
			return err
		}
	}
	return t.s.dispatch(ctx, f, statement, out)
}

// options are those for a statement of the session.
func (t *translator) options(ctx context.Context, f *stmt.Fragment) ducksql.Options {
	o := t.s.scope.options(ctx, f)
	o.Scope.Dialect, o.Scope.Functions, o.PadChars, o.Variable = t.meaning, t.s.python.bound(), f.Spark, t.variables.find
	if warn := t.s.opts.External.Warn; warn != nil {
		o.Note = func(_ syntax.Node, text string) { warn(text) }
	}
	o.SparkNames = t.s.settings.Is(sparksql.ColumnNamesSetting, "spark")
	o.Table = func(x syntax.Table) (*ducksql.Table, error) { return t.table(ctx, f, x) }
	return o
}

func (t *translator) selection(
	ctx context.Context, f *stmt.Fragment, q *syntax.Query, o ducksql.Options,
) (*duck.Selection, error) {
	printed, err := t.s.printer.Query(q, o)
	if err != nil {
		return nil, f.LocatedOnce(err)
	}
	prepared, err := t.s.prepare(ctx, stmt.New(printed.Text, f.Within))
	return &duck.Selection{Query: prepared, Columns: printed.Columns, Result: printed.Result}, err
}

// answer runs a query, or with a prefix explains it.
func (t *translator) answer(ctx context.Context, f *stmt.Fragment, prefix string, q *syntax.Query, out Output) error {
	o := t.options(ctx, f)
	inner, history := unwrap(out)
	columnar, isColumnar := inner.(*Result)
	o.Readable = !isColumnar
	rows, err := t.selection(ctx, f, q, o)
	switch {
	case err != nil:
		return err
	case prefix != "":
		return t.s.answer(ctx, duck.Query{Text: prefix + rows.Text, Args: rows.Args}, &explained{out, t.s})
	case isColumnar:
		history.Rows, err = columnar.spool(ctx, t.s.db, rows)
		return err
	case t.s.opts.Parquet != nil:
		return t.s.sendParquet(ctx, rows.Query, out)
	}
	result.Describe(out, rows.Result)
	return t.s.answer(ctx, rows.Query, out)
}

// preparePrinted shows the tables of a printed query, and makes its callbacks the session's.
func (s *Session) preparePrinted(ctx context.Context, printed *ducksql.Query) (duck.Query, error) {
	if err := s.semantics.setDuckZone(ctx, "UTC"); err != nil { // until the next statement
		return duck.Query{}, err
	}
	if err := s.db.CheckUTC(); err != nil {
		return duck.Query{}, err
	}
	q, err := s.prepare(ctx, stmt.New(printed.Text, ""))
	if err != nil {
		return q, err
	}
	return q, s.db.Callbacks.Use(printed)
}

// printable describes a table of the lake, or anything else that DuckDB can read, to the printer.
func (s *Session) printable(ctx context.Context, f *stmt.Fragment, x syntax.Table) (*ducksql.Table, error) {
	switch x := x.(type) {
	case *syntax.TableName:
		if x.Hints != nil || s.declared.has(x.Name.String()) {
			if err := stmt.CheckNoHints(f, x); err != nil {
				return nil, err
			}
			return s.declared.read(ctx, x.Name.String())
		}
		if f.Spark && len(x.Name) == 3 && syntax.IsSessionCatalog(x.Name[0].Name) {
			x = &syntax.TableName{Span: x.Span, Name: x.Name[1:], AsOf: x.AsOf}
		}
		version, err := f.Version(x.AsOf)
		if err != nil {
			return nil, err
		}
		r := stmt.Ref{Path: f.Table(x.Name), Version: version}
		if external.IsFileSource(r.Path) && x.AsOf == nil {
			return s.external.Named(ctx, r.Path)
		}
		from := syntax.Print(&syntax.TableName{Name: syntax.NewName(x.Name.Parts()...), AsOf: r.AsOf()}, syntax.DuckDB)
		table, snap, err := s.lake.Snapshot(ctx, r)
		if v, ok := errors.AsType[*lake.ViewError](err); ok && x.AsOf == nil {
			if s.barrier.isolates(v) {
				return s.barrier.printable(ctx, f, r, v, from)
			}
			return s.printableView(ctx, f, r, v.View, from)
		}
		if other, ok := errors.AsType[*lake.NotDeltaError](err); ok {
			columns, err := other.Table.Columns()
			return &ducksql.Table{From: from, Columns: columns}, cmp.Or(s.lake.May(ctx, r.Path, catalog.Select), err)
		}
		if errors.Is(err, deltalake.ErrNotFound) && r.Version == "" && lake.IsLocation(r.Path) {
			return nil, s.lake.Unknown(r.String()) // DuckDB would take delta.`out.parquet` for a file
		}
		if err != nil { // DuckDB's path knows views, and says what is wrong
			return s.described(ctx, f, from)
		}
		if external.ReadsVariant(f, snap.Schema().Fields) {
			return s.external.WithVariantBytes(ctx, r, table, snap)
		}
		_, err = s.lake.GrantedColumns(ctx, r.Path, snap.Schema())
		return &ducksql.Table{From: from, Columns: snap.Schema().Fields}, err
	case *syntax.TableFile:
		return s.described(ctx, f, sqltext.Literal(x.Path))
	case *syntax.TableFunc:
		name := sqltext.NameKey(x.Call.Name)
		if stmt.IsFeedFunction(name) {
			return s.external.PrintableFeed(ctx, f, x.Call)
		}
		if name == stmt.FilesFunction {
			r, err := f.Files(x.Call)
			if err != nil {
				return nil, err
			}
			return s.external.ReadFiles(ctx, r)
		}
		if name == topicFunction {
			name, err := s.declared.call(f, x.Call)
			if err != nil {
				return nil, err
			}
			return s.declared.read(ctx, name)
		}
		if !slices.Contains([]string{"range", "read_csv", "read_json", "read_parquet"}, name) {
			return nil, f.ErrorAt(x.Span, "there is no table function %s in this dialect", x.Call.Name)
		}
		from := syntax.Print(x.Call, syntax.DuckDB)
		if len(sqltext.ParamNames(sqltext.Lex(from))) > 0 {
			return nil, f.ErrorAt(x.Span, "the arguments of %s must be literals in this dialect", x.Call.Name)
		}
		if name != "range" {
			return s.described(ctx, f, from)
		}
		numbers, err := s.described(ctx, f, from+" AS r(id)")
		if err == nil {
			numbers.Columns[0].Nullable = false
		}
		return numbers, err
	}
	return nil, f.Expected("a table", x)
}

func (s *Session) printableView(
	ctx context.Context, f *stmt.Fragment, r stmt.Ref, v *catalog.View, from string,
) (*ducksql.Table, error) {
	r, err := s.apart(ctx, r)
	if err := cmp.Or(err, s.lake.May(ctx, r.Path, catalog.Select)); err != nil {
		return nil, err
	}
	printed, err := s.scope.view(ctx, r, v)
	if err != nil {
		return nil, err
	}
	if printed == nil {
		return s.described(ctx, f, from)
	}
	return &ducksql.Table{From: from, Columns: printed.Columns, Text: v.Spark}, nil
}

// described asks DuckDB for the columns of an item of FROM, and casts them to the types that a table would have.
func (s *Session) described(ctx context.Context, f *stmt.Fragment, from string) (*ducksql.Table, error) {
	q, err := s.prepare(ctx, stmt.New("SELECT * FROM "+from, f.Within))
	if err != nil {
		return nil, err
	}
	fields, err := s.db.FieldsOf(ctx, q)
	if err != nil {
		return nil, err
	}
	return &ducksql.Table{From: "(SELECT " + sqltext.Casts(fields) + " FROM " + from + ")", Columns: fields}, nil
}

// checkSpark refuses the forms of a statement that only DuckDB's dialect has.
func checkSpark(f *stmt.Fragment, statement syntax.Statement) error {
	var others []syntax.Table
	switch n := statement.(type) {
	case *syntax.Update:
		others = n.From
	case *syntax.Delete:
		others = n.Using
	case *syntax.Merge:
		complete := map[syntax.Match]bool{}
		for _, c := range n.Clauses {
			if complete[c.Match] {
				return f.ErrorAt(c.Span, "an earlier WHEN %s has no condition, so this one would never apply: give that one a condition", c.Match)
			}
			complete[c.Match] = c.If == nil
		}
	}
	if others != nil {
		return f.ErrorAt(others[0].Pos(), "Spark's %s joins no other tables: use MERGE or a subquery", f.Verb)
	}
	return nil
}
