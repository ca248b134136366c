package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/dialect"
	"github.com/weirstream/weir/sql/ducksql"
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

func nameKey(name syntax.Name) string { return strings.ToLower(name.String()) }

// run runs one statement.
func (t *translator) run(ctx context.Context, f *fragment, out Output) error {
	f = f.in(t.grammar)
	statement, err := f.parseAs(t.grammar)
	err = cmp.Or(t.s.settings.checkSubstitutions(f, statement), err)
	if err == nil {
		statement, err = t.withConstants(ctx, f, statement)
	}
	if err == nil {
		err = t.dispatch(ctx, f, statement, out)
	}
	return evaluatorsError(err)
}

// dispatch runs the statements that both dialects have. Those without expressions mean what they do in DuckDB's.
func (t *translator) dispatch(ctx context.Context, f *fragment, statement syntax.Statement, out Output) error {
	switch n := statement.(type) {
	case *syntax.Query:
		return t.answer(ctx, f, "", n, out)
	case *syntax.Explain:
		if n.Query == nil {
			return f.errorAt(n.Span, "EXPLAIN takes only a query: give it that of the statement")
		}
		return t.answer(ctx, f, f.src[:n.Query.From], n.Query, out)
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
			delete(t.views, nameKey(n.Name))
			return out.Done(n.Name.String()+" is dropped", 0)
		}
		return t.s.dispatch(ctx, f, n, out)
	case *syntax.Show, *syntax.Describe, *syntax.Use, *syntax.Refresh, *syntax.RefreshView, *syntax.Cancel, *syntax.CreateDatabase, *syntax.AlterDatabase, *syntax.Grant:
		if !f.spark {
			return t.s.dispatch(ctx, f, n, out)
		}
	}
	if !f.spark {
		return f.errorAt(statement.Pos(), "the dialect %s is for queries, temporary views, functions and tables with a connector: run this %s statement in another dialect", t.name, f.verb)
	}
	return t.dispatchSpark(ctx, f, statement, out)
}

// dispatchSpark runs what Spark's dialect has of its own, and leaves the rest to the session.
func (t *translator) dispatchSpark(ctx context.Context, f *fragment, statement syntax.Statement, out Output) error {
	switch n := statement.(type) {
	case *syntax.CreateFileView:
		return t.createFileView(ctx, f, n, out)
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
			return t.cache(ctx, f, &syntax.Cache{}, out)
		}
	case *syntax.Describe:
		if n.What == "TABLE" || n.What == "QUERY" || n.What == "EXTENDED" && t.temporary(n.Name) != nil {
			return t.describe(ctx, f, n, out)
		}
	case *syntax.Show:
		if (n.What == "TABLES" || n.What == "VIEWS") && nameKey(n.Name) == globalViews {
			return t.showGlobalViews(n, out)
		}
	case *syntax.Local, *syntax.Copy, *syntax.Raw:
		return f.errorAt(n.Pos(), "this %s statement is DuckDB's: run it in the dialect duckdb", f.verb)
	case *syntax.Update, *syntax.Delete, *syntax.Merge:
		if err := cmp.Or(checkSpark(f, n), t.s.inUTC()); err != nil {
			return err
		}
	}
	return t.s.dispatch(ctx, f, statement, out)
}

// options are those for a statement of the session.
func (t *translator) options(ctx context.Context, f *fragment) ducksql.Options {
	o := t.s.printer.options(ctx, f)
	o.Dialect, o.PadChars, o.Functions, o.Variable = t.meaning, f.spark, t.s.python.bound(), t.variables.find
	o.Table = func(x syntax.Table) (*ducksql.Table, error) { return t.table(ctx, f, x) }
	return o
}

func (t *translator) selection(ctx context.Context, f *fragment, q *syntax.Query, o ducksql.Options) (*selection, error) {
	printed, err := t.s.printer.query(q, o)
	if err != nil {
		return nil, f.locatedOnce(err)
	}
	prepared, err := t.s.prepare(ctx, newFragment(printed.Text, f.within))
	return &selection{prepared, printed.Columns}, err
}

// answer runs a query, or with a prefix explains it.
func (t *translator) answer(ctx context.Context, f *fragment, prefix string, q *syntax.Query, out Output) error {
	o := t.options(ctx, f)
	o.Readable = true
	rows, err := t.selection(ctx, f, q, o)
	switch {
	case err != nil:
		return err
	case prefix != "":
		return t.s.answer(ctx, query{prefix + rows.text, rows.args}, &explained{out, t.s})
	case t.s.opts.Parquet != nil:
		return t.s.sendParquet(ctx, rows.query, out)
	}
	return t.s.answer(ctx, rows.query, out)
}

// locatedOnce is located for an error that may have its line already.
func (f *fragment) locatedOnce(err error) error {
	if mistake, ok := errors.AsType[*syntax.Error](err); ok && mistake.Line == 0 {
		return f.located(err)
	}
	return err
}

// plainly refuses the name of a table that has a hint or a version.
func plainly(f *fragment, x syntax.Table) error {
	if t := x.(*syntax.TableName); t.Hints != nil || t.AsOf != nil {
		return f.errorAt(t.Span, "a batch query reads %s as it is declared: remove the hint or the version", t.Name)
	}
	return nil
}

// preparePrinted shows the tables of a printed query, and makes its callbacks the session's.
func (s *Session) preparePrinted(ctx context.Context, printed *ducksql.Query, within string) (query, error) {
	if err := s.inUTC(); err != nil {
		return query{}, err
	}
	q, err := s.prepare(ctx, newFragment(printed.Text, within))
	if err != nil {
		return q, err
	}
	return q, s.callbacks.Use(printed)
}

func (s *Session) inUTC() error {
	if s.zone != "" {
		return fmt.Errorf("the time zone of this session is %s, and the query computes in UTC: SET TimeZone = 'UTC' first", s.zone)
	}
	return nil
}

// evaluatorsError removes what DuckDB adds to the error of a query that the user did not write.
func evaluatorsError(err error) error {
	if err == nil {
		return nil
	}
	err = withoutLine(err)
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return &duckdb.Error{Type: e.Type, Msg: callbackPrefixes.Replace(err.Error())}
	}
	return err
}

var callbackPrefixes = strings.NewReplacer("database/sql/driver: API error: ", "", "deltalake: ", "")

// printable describes a table of the lake, or anything else that DuckDB can read, to the printer.
func (s *Session) printable(ctx context.Context, f *fragment, x syntax.Table) (*ducksql.Table, error) {
	switch x := x.(type) {
	case *syntax.TableName:
		if x.Hints != nil || s.declared.has(x.Name.String()) {
			if err := plainly(f, x); err != nil {
				return nil, err
			}
			return s.declared.read(ctx, x.Name.String())
		}
		if f.spark && len(x.Name) == 3 && syntax.IsSessionCatalog(x.Name[0].Name) {
			x = &syntax.TableName{Span: x.Span, Name: x.Name[1:], AsOf: x.AsOf}
		}
		version, err := f.version(x.AsOf)
		if err != nil {
			return nil, err
		}
		r := ref{path: f.table(x.Name), version: version}
		if isFileSource(r.path) && x.AsOf == nil {
			return s.external.named(ctx, r.path)
		}
		from := syntax.Print(&syntax.TableName{Name: syntax.NewName(x.Name.Parts()...), AsOf: x.AsOf}, syntax.DuckDB)
		table, snap, err := s.lake.snapshot(ctx, r)
		if v, ok := errors.AsType[*viewError](err); ok && x.AsOf == nil {
			return s.printableView(ctx, f, r, v.view, from)
		}
		if other, ok := errors.AsType[*notDeltaError](err); ok {
			columns, err := other.table.Columns()
			return &ducksql.Table{From: from, Columns: columns}, cmp.Or(s.lake.may(ctx, r.path, catalog.Select), err)
		}
		if err != nil { // DuckDB's path knows views, and says what is wrong
			return s.described(ctx, f, from)
		}
		if f.readsVariant(snap.Schema().Fields) {
			return s.external.withVariantBytes(ctx, r, table, snap)
		}
		return &ducksql.Table{From: from, Columns: snap.Schema().Fields}, s.lake.may(ctx, r.path, catalog.Select)
	case *syntax.TableFile:
		return s.described(ctx, f, literal(x.Path))
	case *syntax.TableFunc:
		name := nameKey(x.Call.Name)
		if isFeedFunction(name) {
			return s.external.printableFeed(ctx, f, x.Call)
		}
		if name == topicFunction {
			name, err := s.declared.call(f, x.Call)
			if err != nil {
				return nil, err
			}
			return s.declared.read(ctx, name)
		}
		if !slices.Contains([]string{"range", "read_csv", "read_json", "read_parquet"}, name) {
			return nil, f.errorAt(x.Span, "there is no table function %s in this dialect", x.Call.Name)
		}
		from := syntax.Print(x.Call, syntax.DuckDB)
		if len(paramNames(lex(from))) > 0 {
			return nil, f.errorAt(x.Span, "the arguments of %s must be literals in this dialect", x.Call.Name)
		}
		if name == "range" {
			from += " AS r(id)"
		}
		return s.described(ctx, f, from)
	}
	return nil, f.expected("a table", x)
}

func (s *Session) printableView(ctx context.Context, f *fragment, r ref, v *catalog.View, from string) (*ducksql.Table, error) {
	r, err := s.apart(ctx, r)
	if err := cmp.Or(err, s.lake.may(ctx, r.path, catalog.Select)); err != nil {
		return nil, err
	}
	printed, err := s.printer.view(ctx, r, v)
	if err != nil {
		return nil, err
	}
	if printed == nil {
		return s.described(ctx, f, from)
	}
	return &ducksql.Table{From: from, Columns: printed.Columns}, nil
}

// described asks DuckDB for the columns of an item of FROM, and casts them to the types that a table would have.
func (s *Session) described(ctx context.Context, f *fragment, from string) (*ducksql.Table, error) {
	q, err := s.prepare(ctx, newFragment("SELECT * FROM "+from, f.within))
	if err != nil {
		return nil, err
	}
	fields, err := s.fieldsOf(ctx, q)
	if err != nil {
		return nil, err
	}
	return &ducksql.Table{From: "(SELECT " + casts(fields) + " FROM " + from + ")", Columns: fields}, nil
}

// casts returns the SELECT list that gives columns their types.
func casts(fields []deltalake.Field) string {
	items := make([]string, len(fields))
	for i, f := range fields {
		items[i] = fmt.Sprintf("CAST(%s AS %s) AS %[1]s", ident(f.Name), ducksql.TypeName(f.Type))
	}
	return strings.Join(items, ", ")
}
