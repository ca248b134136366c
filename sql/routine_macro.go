package sql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A macro is an SQL function as DuckDB knows it. One macro has the body. Another, which statements call, converts the
// arguments and the result, and supplies the defaults.
type macro struct {
	s  *Session
	at stmt.Ref
	*routine
	isNew bool
}

// check defines a new function, and finds the types of its result if it does not declare them.
func (m *macro) check(ctx context.Context) error {
	if err := m.define(ctx); err != nil {
		return err
	}
	call := m.at.View() + "(" + strings.Join(slices.Repeat([]string{"NULL"}, m.required), ", ") + ")"
	text := "SELECT " + call + " AS result"
	if m.Query != nil {
		text = "FROM " + call
	}
	fields, err := m.s.db.FieldsOf(ctx, duck.Query{Text: text})
	if m.result == nil {
		m.result = fields
	}
	return cmp.Or(err, coldef.Storable(m.result))
}

func (m *macro) define(ctx context.Context) error {
	leave, err := m.s.entering("function", m.at)
	if err != nil {
		return err
	}
	defer leave()
	if err := m.create(ctx); err != nil {
		return fmt.Errorf("function %s: %w", m.Name, duck.WithoutLine(m.text.LocatedOnce(err)))
	}
	m.s.views[m.at.View()] = shownAt{} // so that a temporary view that calls it has it defined again
	return nil
}

func (m *macro) create(ctx context.Context) error {
	write, kind := m.duckBody, ""
	if m.text.Spark {
		write = m.sparkBody
	}
	body, err := write(ctx)
	if err != nil {
		return err
	}
	if m.Query == nil {
		body = "SELECT " + body
	}
	q, err := m.s.prepare(ctx, stmt.New(body, m.text.Within))
	if err != nil {
		return err
	}
	if body = strings.TrimPrefix(q.Text, "SELECT "); m.Query != nil {
		body, kind = q.Text, "TABLE "
	}
	schema, _, _ := strings.Cut(m.at.View(), `".`)
	inner := schema + `".` + sqltext.Ident("weir: body of "+m.at.Path[1])
	var names, arguments, overloads []string
	for _, p := range m.parameters {
		name := m.parameterName(p.Name)
		names, arguments = append(names, name), append(arguments, sqltext.Cast(name, p.Type))
	}
	for n := len(names); n >= m.required; n-- {
		if n < len(names) {
			if arguments[n], err = m.defaultOf(ctx, n); err != nil {
				return err
			}
		}
		overloads = append(overloads, "("+strings.Join(names[:n], ", ")+") AS "+kind+m.converted(inner+"("+strings.Join(arguments, ", ")+")"))
	}
	for _, text := range []string{
		"CREATE SCHEMA IF NOT EXISTS " + schema + `"`,
		fmt.Sprintf("CREATE OR REPLACE MACRO %s(%s) AS %s(%s\n)", inner, strings.Join(names, ", "), kind, body),
		"CREATE OR REPLACE MACRO " + m.at.View() + strings.Join(overloads, ", "),
	} {
		if err := m.s.db.Exec(ctx, duck.Query{Text: text}); err != nil {
			return err
		}
	}
	return nil
}

// parameterName returns what DuckDB calls a parameter. A printed body has names that no column can have.
func (m *macro) parameterName(name string) string {
	if m.text.Spark {
		name = "weir: parameter " + name
	}
	return sqltext.Ident(name)
}

// converted gives the result of a call its types and names.
func (m *macro) converted(call string) string {
	switch {
	case m.Query == nil && m.result == nil:
		return call
	case m.Query == nil:
		return sqltext.Cast(call, m.result[0].Type)
	case m.result == nil:
		return "(FROM " + call + ")"
	}
	items := make([]string, len(m.result))
	for i, c := range m.result {
		items[i] = sqltext.Cast("q."+sqltext.PositionName(i), c.Type) + " AS " + sqltext.Ident(c.Name)
	}
	return "(" + sqltext.SelectByPosition(items, "FROM "+call, len(items)) + ")"
}

func (m *macro) defaultOf(ctx context.Context, i int) (string, error) {
	value, p := m.Parameters[i].Default, m.s.printer
	if !m.text.Spark {
		return sqltext.Cast(sqltext.Print(value), m.parameters[i].Type), nil
	}
	return p.Assign(ducksql.Assignment{Value: value, Column: m.parameters[i]}, m.s.scope.options(ctx, m.text))
}

func (m *macro) duckBody(context.Context) (string, error) {
	if m.Query != nil {
		return sqltext.Print(m.Query), nil
	}
	return sqltext.Print(m.Value), nil
}

func (m *macro) sparkBody(ctx context.Context) (string, error) {
	p := m.s.printer
	o := m.s.scope.options(ctx, m.text)
	if t := m.s.translator; m.Temporary && t != nil && t.grammar == syntax.Spark {
		o = t.options(ctx, m.text)
	} else if m.isNew {
		o = m.s.scope.defining(ctx, m.text)
	}
	if m.ofProject != nil {
		o.Scope.Functions = m.s.python.bound()
	}
	o.Rows = []ducksql.Row{{Name: m.at.Path, Columns: m.parameters, SQL: m.parameterName}}
	if m.Query == nil {
		if m.result == nil {
			_, t, err := p.Texts.Value(m.Value, o)
			if err != nil {
				return "", err
			}
			m.result = []deltalake.Field{deltalake.Col("result", t)}
		}
		text, err := p.Assign(ducksql.Assignment{Value: m.Value, Column: m.result[0]}, o)
		return text, cmp.Or(err, m.s.db.CheckUTC())
	}
	q, err := p.Query(m.Query, o)
	if err != nil {
		return "", err
	}
	if m.result == nil {
		m.result = q.Columns
	}
	if len(m.result) != len(q.Columns) {
		return "", fmt.Errorf("its query has %d columns, and it returns %d", len(q.Columns), len(m.result))
	}
	if q, err = p.Project(m.text.Settings, q, m.result, func(i int) int { return i }); err != nil {
		return "", err
	}
	return q.Text, nil
}
