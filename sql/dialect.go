package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/dialect"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/syntax"
)

// Dialects are the values of Options.Dialect. The first is the default.
var Dialects = []string{"duckdb", "spark", "flink"}

// A translator runs the statements of a session in Spark's or Flink's dialect.
type translator struct {
	s       *Session
	name    string
	grammar syntax.Dialect
	meaning dialect.Dialect
	views   map[string]*syntax.CreateView // the temporary ones, by their names in lower case
}

// newTranslator returns nil for DuckDB's dialect.
func newTranslator(s *Session, name string) (*translator, error) {
	t := &translator{s: s, name: name, views: map[string]*syntax.CreateView{}}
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

// run runs one statement. Those without expressions mean the same in all dialects.
func (t *translator) run(ctx context.Context, f *fragment, out Output) error {
	statement, err := syntax.Parse(f.src, t.grammar)
	if err != nil {
		return f.located(err)
	}
	f.verb = strings.ToUpper(f.toks[0].Text)
	switch n := statement.(type) {
	case *syntax.Query:
		q, err := t.prepare(ctx, f, n)
		if err != nil {
			return err
		}
		if t.s.opts.Parquet != nil {
			return t.s.sendParquet(ctx, q, out)
		}
		return evaluatorsError(t.s.answer(ctx, q, out))
	case *syntax.Explain:
		if n.Query == nil {
			break
		}
		q, err := t.prepare(ctx, f, n.Query)
		if err != nil {
			return err
		}
		q.text = f.src[:n.Query.From] + q.text
		return evaluatorsError(t.s.answer(ctx, q, &explained{out, t.s}))
	case *syntax.CreateFunction:
		return t.s.python.declare(ctx, f, n, out)
	case *syntax.DeclareTable:
		return t.s.declared.declare(ctx, f, n, t.name, out)
	case *syntax.CreateView:
		if n.Temporary {
			return t.createView(ctx, f, n, out)
		}
	case *syntax.Drop:
		if n.Kind == "VIEW" && t.views[nameKey(n.Name)] != nil {
			delete(t.views, nameKey(n.Name))
			return out.Done(n.Name.String()+" is dropped", 0)
		}
		return t.s.dispatch(ctx, f, n, out)
	case *syntax.Show, *syntax.Describe, *syntax.Use, *syntax.Refresh, *syntax.RefreshView, *syntax.Cancel, *syntax.CreateDatabase, *syntax.AlterDatabase, *syntax.Grant:
		return t.s.dispatch(ctx, f, n, out)
	}
	return f.errorAt(statement.Pos(), "the dialect %s is for queries, temporary views, functions and tables with a connector: run this %s statement without --dialect", t.name, f.verb)
}

func (t *translator) createView(ctx context.Context, f *fragment, n *syntax.CreateView, out Output) error {
	key := nameKey(n.View)
	before := t.views[key]
	switch {
	case before != nil && n.IfNotExists:
		return out.Done(n.View.String()+" is a view already", 0)
	case before != nil && !n.Replace:
		return f.errorAt(n.View[0].Span, "the temporary view %s exists: CREATE OR REPLACE replaces it", n.View)
	}
	if _, err := t.print(ctx, f, n.Query); err != nil {
		return err
	}
	t.views[key] = n
	return out.Done(n.View.String()+" is a temporary view", 0)
}

func (t *translator) print(ctx context.Context, f *fragment, q *syntax.Query) (*ducksql.Query, error) {
	printed, err := ducksql.Print(q, ducksql.Options{Dialect: t.meaning, Functions: t.s.python.bound(), Params: t.s.opts.Params, Readable: true, Table: func(x syntax.Table) (*ducksql.Table, error) {
		if name, ok := x.(*syntax.TableName); ok && name.AsOf == nil {
			if v := t.views[nameKey(name.Name)]; v != nil {
				return &ducksql.Table{View: v.Query, Names: v.Columns}, nil
			}
		}
		return t.s.printable(ctx, f, x)
	}})
	return printed, f.locatedOnce(err)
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

func (t *translator) prepare(ctx context.Context, f *fragment, q *syntax.Query) (query, error) {
	printed, err := t.print(ctx, f, q)
	if err != nil {
		return query{}, err
	}
	return t.s.preparePrinted(ctx, printed, f.within)
}

// preparePrinted shows the tables of a printed query, and makes its callbacks the session's.
func (s *Session) preparePrinted(ctx context.Context, printed *ducksql.Query, within string) (query, error) {
	if s.zone != "" {
		return query{}, fmt.Errorf("the time zone of this session is %s, and the query computes in UTC: SET TimeZone = 'UTC' first", s.zone)
	}
	q, err := s.prepare(ctx, newFragment(printed.Text, within))
	if err != nil {
		return q, err
	}
	return q, s.callbacks.Use(printed)
}

// evaluatorsError removes what DuckDB adds to the error of a query that the user did not write.
func evaluatorsError(err error) error {
	if err == nil {
		return nil
	}
	err = withoutLine(err)
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		return &duckdb.Error{Type: e.Type, Msg: callbackPrefixes.Replace(e.Msg)}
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
		version, err := f.version(x.AsOf)
		if err != nil {
			return nil, err
		}
		r := ref{path: f.table(x.Name), version: version}
		from := syntax.Print(&syntax.TableName{Name: syntax.NewName(x.Name.Parts()...), AsOf: x.AsOf}, syntax.DuckDB)
		_, snap, err := s.lake.snapshot(ctx, r)
		if err != nil { // DuckDB's path knows views, and says what is wrong
			return s.described(ctx, f, from)
		}
		return &ducksql.Table{From: from, Columns: snap.Schema().Fields}, s.lake.may(ctx, r.path, catalog.Select)
	case *syntax.TableFile:
		return s.described(ctx, f, literal(x.Path))
	case *syntax.TableFunc:
		name := nameKey(x.Call.Name)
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

// described asks DuckDB for the columns of an item of FROM, and casts them to the types that a table would have.
func (s *Session) described(ctx context.Context, f *fragment, from string) (*ducksql.Table, error) {
	q, err := s.prepare(ctx, newFragment("SELECT * FROM "+from+" LIMIT 0", f.within))
	if err != nil {
		return nil, err
	}
	empty, err := s.written(ctx, q)
	if err != nil {
		return nil, err
	}
	empty.drop()
	return &ducksql.Table{From: "(SELECT " + casts(empty.schema.Fields) + " FROM " + from + ")", Columns: empty.schema.Fields}, nil
}

// casts returns the SELECT list that gives columns their types.
func casts(fields []deltalake.Field) string {
	items := make([]string, len(fields))
	for i, f := range fields {
		items[i] = fmt.Sprintf("CAST(%s AS %s) AS %[1]s", ident(f.Name), ducksql.TypeName(f.Type))
	}
	return strings.Join(items, ", ")
}
