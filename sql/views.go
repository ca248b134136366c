package sql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
)

// A viewError is what a view is to those who want a table.
type viewError struct {
	name string
	view *catalog.View
}

func (e *viewError) Error() string {
	return e.name + " is a view, a query with a name: it has neither rows nor versions of its own, and DROP VIEW takes it away"
}

// fields returns the columns of the view.
func (e *viewError) fields() ([]deltalake.Field, error) {
	var schema deltalake.Schema
	if err := json.Unmarshal(e.view.Schema, &schema); err != nil {
		return nil, fmt.Errorf("view %s has damaged columns: %w", e.name, err)
	}
	return schema.Fields, nil
}

// found shows a table or view that a query names. Without a database its name is first one of
// the database within.
func (s *Session) found(ctx context.Context, t ref, within string) (ref, error) {
	if within != "" && within != catalog.Default && len(t.path) == 1 && !t.top && !strings.Contains(t.path[0], "/") && !s.declared.has(t.path[0]) {
		if len(s.open) == 0 { // a view of the session hides those of the lake, but not from their views
			if hidden, err := s.hides(ctx, t.path[0]); hidden || err != nil {
				return t, err
			}
		}
		inner := t
		inner.path = []string{within, t.path[0]}
		inner, err := s.apart(ctx, inner)
		if err == nil {
			err = s.show(ctx, inner)
		}
		if err != nil {
			return t, err
		}
		if _, ok := s.views[inner.view()]; ok {
			return inner, nil
		}
	}
	t, err := s.apart(ctx, t)
	if err != nil {
		return t, err
	}
	return t, s.show(ctx, t)
}

// showView makes a view of the catalog one of DuckDB's, each time anew: the tables that it
// reads may have others columns than before.
func (s *Session) showView(ctx context.Context, t ref, v *catalog.View) error {
	printed, err := s.printer.view(ctx, t, v)
	if err != nil {
		return err
	}
	leave, err := s.entering("view", t)
	if err != nil {
		return err
	}
	defer leave()
	text, err := readable(v)
	if printed != nil {
		text, err = printed.Text, nil
	}
	if err != nil {
		return fmt.Errorf("view %s: %w", t, err)
	}
	all := Split(text)
	if len(all) != 1 {
		return fmt.Errorf("view %s is no query: CREATE OR REPLACE VIEW makes it one", t)
	}
	q, err := s.prepare(ctx, newFragment(all[0], v.Within))
	if err != nil {
		return fmt.Errorf("view %s: %w", t, err)
	}
	return s.declare(ctx, t, q.text, shownAt{})
}

// entering notes that the text of a view or a function is being read, until leave is called.
func (s *Session) entering(kind string, t ref) (leave func(), err error) {
	if slices.Contains(s.open, t.view()) {
		return nil, fmt.Errorf("%s %s reads itself", kind, t)
	}
	s.open = append(s.open, t.view())
	return func() { s.open = s.open[:len(s.open)-1] }, nil
}

// readable returns the query of a view as DuckDB reads it.
func readable(v *catalog.View) (string, error) {
	if v.Dialect != "" {
		return "", fmt.Errorf("it has the dialect %s", v.Dialect)
	}
	if v.SQL != "" {
		return v.SQL, nil
	}
	if strings.Contains(v.Spark, `\`) {
		return "", errors.New("it is Spark's, with a backslash in a text: CREATE OR REPLACE VIEW here says the same without")
	}
	text := rewritten(v.Spark, func(t syntax.Token, written string) string {
		if t.Kind == syntax.NameToken && written[0] == '"' {
			return literal(t.Text)
		}
		return written
	})
	var schema deltalake.Schema
	if err := json.Unmarshal(v.Schema, &schema); err != nil || len(schema.Fields) == 0 {
		return text, nil // its columns are those of the query
	}
	return columnsAs(text, schema.Fields, ident), nil
}

// columnsAs gives the columns of a query names.
func columnsAs(text string, fields []deltalake.Field, quote func(string) string) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = quote(f.Name)
	}
	return fmt.Sprintf("SELECT * FROM (%s\n) AS v(%s)", text, strings.Join(names, ", "))
}

// forSpark writes a query as Spark reads it: there "x" is a text, and \ begins an escape.
func forSpark(src string) string {
	return rewritten(src, func(t syntax.Token, written string) string {
		switch t.Kind {
		case syntax.NameToken:
			return backticks(t.Text)
		case syntax.StringToken:
			return syntax.QuoteString(t.Text, syntax.Spark)
		}
		return written
	})
}

// saveView keeps a query under a name.
func (s *Session) saveView(ctx context.Context, f *fragment, n *syntax.CreateView, out Output) error {
	path, names, body := f.table(n.View), syntax.Names(n.Columns), f.part(n.Query.Span)
	if params := paramNames(body.toks); params != nil {
		return fmt.Errorf("a view stays, and the value of :%s does not: write the value", params[0])
	}
	called := strings.Join(path, ".")
	r, err := s.apart(ctx, ref{path: path})
	if err != nil {
		return err
	}
	c, err := s.lake.naming(ctx, path)
	if err != nil {
		return err
	}
	_, err = s.lake.open(ctx, path)
	old, exists := errors.AsType[*viewError](err)
	said := body.src
	text, rerr := s.rooted(ctx, body)
	switch {
	case rerr != nil:
		return rerr
	case err == nil:
		return fmt.Errorf("%s is a table: a view needs a name of its own", called)
	case !exists && !errors.Is(err, deltalake.ErrNotFound):
		return err
	case exists && (n.IfNotExists || !f.spark && names == nil && (old.view.SQL == text || old.view.SQL == said) && old.view.Within == f.within): // a script may say it every night
		return out.Done(called+" is a view already", 0)
	case exists && !n.Replace:
		return fmt.Errorf("view %s exists: CREATE OR REPLACE VIEW replaces it, IF NOT EXISTS leaves it", old.name)
	}
	fields, err := s.viewColumns(ctx, r, body, names == nil)
	if err != nil {
		return err
	}
	v := &catalog.View{SQL: text, Spark: forSpark(text), Within: f.within}
	if f.spark {
		v.Spark = text
	}
	if names != nil {
		if len(names) != len(fields) {
			return fmt.Errorf("the query has %d columns, and %d are named", len(fields), len(names))
		}
		for i, name := range names {
			fields[i].Name = name
		}
		v.SQL, v.Spark = columnsAs(v.SQL, fields, ident), columnsAs(v.Spark, fields, backticks)
	}
	if f.spark {
		v.Dialect, v.SQL = "spark", `SELECT error('this view has the dialect spark: read it with a newer Weir')`
	}
	if v.Schema, err = json.Marshal(deltalake.NewSchema(fields...)); err != nil {
		return err
	}
	if exists {
		database, name := inCatalog(strings.Split(old.name, "."))
		err = c.Alter(ctx, database, name, catalog.Entry{Database: database, Name: name, View: v})
		if err != nil {
			return err
		}
	} else if err := s.enter(ctx, path, catalog.Entry{View: v}); err != nil {
		return err
	}
	return out.Done(called+" is a view", 0)
}

// viewColumns checks the query of a new view, which sees neither itself nor what only the session has.
func (s *Session) viewColumns(ctx context.Context, view ref, body *fragment, distinct bool) (fields []deltalake.Field, err error) {
	leave, err := s.entering("view", view)
	if err != nil {
		return nil, err
	}
	defer leave()
	if body.spark {
		tree, err := syntax.ParseQuery(body.src, syntax.Spark)
		if err != nil {
			return nil, body.located(err)
		}
		printed, err := s.printer.query(tree, s.printer.defining(ctx, body))
		if err != nil {
			return nil, body.locatedOnce(err)
		}
		body, fields = body.with(printed.Text), printed.Columns
	}
	q, err := s.prepare(ctx, body)
	if err == nil && fields == nil {
		fields, err = s.fieldsOf(ctx, q)
	} else if err == nil {
		err = storable(fields)
	}
	if err == nil && distinct {
		err = s.distinct(ctx, q)
	}
	return fields, err
}

// alterView is ALTER VIEW name AS query, or RENAME TO.
func (s *Session) alterView(ctx context.Context, f *fragment, n *syntax.AlterView, out Output) error {
	path := f.table(n.View)
	if s.translator.temporary(n.View) != nil {
		return fmt.Errorf("%s is a temporary view: CREATE OR REPLACE TEMPORARY VIEW changes it", n.View)
	}
	if _, err := s.lake.view(ctx, path); err != nil {
		return err
	}
	if n.RenameTo != nil {
		return s.rename(ctx, path, n.RenameTo, out)
	}
	return s.saveView(ctx, f, &syntax.CreateView{Replace: true, View: n.View, Query: n.Query}, out)
}

// view returns a view that must be there.
func (l *lake) view(ctx context.Context, path []string) (*catalog.View, error) {
	_, err := l.open(ctx, path)
	called := strings.Join(path, ".")
	if v, ok := errors.AsType[*viewError](err); ok {
		return v.view, nil
	}
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, l.unknown(called)
	}
	if err == nil {
		err = fmt.Errorf("%s is a table, no view", called)
	}
	return nil, err
}

// dropView is DROP VIEW. A view of the session hides one of the lake.
func (s *Session) dropView(ctx context.Context, f *fragment, n *syntax.Drop, out Output) error {
	path := f.table(n.Name)
	called := strings.Join(path, ".")
	if len(n.Name) == 1 {
		name := path[len(path)-1]
		hidden, err := s.hides(ctx, name)
		if err != nil {
			return err
		}
		if hidden {
			if err := s.exec(ctx, query{text: "DROP VIEW temp." + ident(name)}); err != nil {
				return err
			}
			return out.Done(name+" is dropped", 0)
		}
	}
	_, err := s.lake.view(ctx, path)
	if n.IfExists && errors.As(err, new(*NoTableError)) {
		return out.Done("there is no "+called, 0)
	}
	if err != nil {
		return err
	}
	c, err := s.lake.naming(ctx, path)
	if err != nil {
		return err
	}
	database, name := inCatalog(path)
	if err := c.Drop(ctx, database, name, false); err != nil {
		return err
	}
	if err := s.forget(ctx, path); err != nil {
		return err
	}
	return out.Done(called+" is dropped", 0)
}

func (s *Session) showViews(ctx context.Context, n *syntax.Show, out Output) error {
	return s.showNames(ctx, n, out, func(name string) (bool, error) {
		e, err := s.lake.entry(ctx, name)
		return err == nil && e.View != nil, err
	})
}

// showCreate answers with the statement that makes a table or view.
func (s *Session) showCreate(ctx context.Context, path []string, grammar syntax.Dialect, out Output) error {
	if err := s.lake.may(ctx, path, catalog.Select); err != nil {
		return err
	}
	var text string
	_, err := s.lake.open(ctx, path)
	if v, ok := errors.AsType[*viewError](err); ok {
		text = "CREATE VIEW " + nameOf(path) + " AS " + v.view.Text()
	} else {
		t, err := s.existing(ctx, path)
		if err != nil {
			return err
		}
		at, err := s.elsewhereAt(ctx, path)
		if err != nil {
			return err
		}
		text = createText(nameOf(path), t.Latest(), at, grammar)
		if info, err := materialized("", t.Latest()); err == nil {
			text = strings.TrimSpace(info.Definition)
		}
	}
	return give(out, []Column{{"statement", "VARCHAR"}}, func(row func(...any)) { row(text) })
}
