package sql

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// prepare makes a query of a fragment: versions of tables,
// backticks and parameters become what DuckDB knows, and every table of the lake that it
// names a view.
func (s *Session) prepare(ctx context.Context, f *stmt.Fragment) (q duck.Query, err error) {
	if f, err = s.declared.named(f); err != nil {
		return q, err
	}
	text, asked, err := f.Translate(func(name syntax.Name) (*stmt.Ref, error) { return s.routines.called(ctx, f, name) })
	if err != nil {
		return q, err
	}
	for _, name := range sqltext.ParamNames(f.Toks) {
		v, ok := s.args[name]
		if !ok {
			return q, stmt.NoValue(name)
		}
		if v, err = bound(v); err != nil {
			return q, err
		}
		q.Args = append(q.Args, sql.Named("p_"+name, v))
	}
	for i, t := range asked {
		if asked[i], err = s.apart(ctx, t); err != nil {
			return q, err
		}
		text = strings.ReplaceAll(text, t.View(), asked[i].View())
	}
	if err := s.identity.define(ctx, text); err != nil {
		return q, err
	}
	q.Text = text
	var named []stmt.Ref
	if !f.NoTables {
		if named, err = s.tables(ctx, text, f); err != nil {
			return q, err
		}
	}
	s.named = named
	for _, t := range asked {
		if err := s.show(ctx, t); err != nil {
			return q, err
		}
		named = slices.DeleteFunc(named, func(o stmt.Ref) bool { return o.View() == t.View() })
	}
	var shown []stmt.Ref
	show := func(t stmt.Ref) {
		if _, ok := s.views[t.View()]; ok &&
			!slices.ContainsFunc(shown, func(o stmt.Ref) bool { return o.View() == t.View() }) {
			t.Within = nil // a temporary view keeps these, and may read the table more than once
			shown = append(shown, t)
		}
	}
	for _, t := range asked {
		if t.PerStatement() {
			show(t)
		}
	}
	slices.SortFunc(named, func(a, b stmt.Ref) int { return b.From - a.From })
	for _, t := range named { // the last first, so that places before it stay
		if informs(t) {
			if err := s.inform(ctx, t.Path[1]); err != nil {
				return q, err
			}
			t.Path[0] = information
		} else if part, err := s.narrowed(ctx, &t, f); err != nil {
			return q, err
		} else if part != "" {
			q.Text = q.Text[:t.From] + part + q.Text[t.To:]
			continue
		} else if t, err = s.found(ctx, t, f.Within); err != nil {
			return q, err
		}
		show(t)
		if _, ok := s.views[t.View()]; ok && t.Twin > 0 && t.To == t.From {
			return q, fmt.Errorf("the name of another table differs from %s in the case of letters alone: write (SELECT * FROM %s) here", t, t)
		}
		if _, ok := s.views[t.View()]; (ok || t.Path[0] == information) && t.To > t.From {
			q.Text = q.Text[:t.From] + t.View() + q.Text[t.To:]
		}
	}
	through := map[string]bool{} // tables that were shown for a temporary view, which reads all their rows
	for _, word := range f.Toks {
		for _, t := range s.kept[strings.ToLower(word.Text)] {
			if through[t.View()] {
				continue
			}
			through[t.View()] = true
			if err := s.show(ctx, t); err != nil {
				return q, err
			}
			show(t)
		}
	}
	s.shown = shown
	return q, nil
}

// prepareText is prepare for a text, with the session's database and parameters.
func (s *Session) prepareText(ctx context.Context, text string) (duck.Query, error) {
	return s.prepare(ctx, s.fragment(text, syntax.Span{To: len(text)}))
}

// spell writes the parameters' values out, for statements that DuckDB takes none in.
func (s *Session) spell(ctx context.Context, f *stmt.Fragment) error {
	f.Literals = map[string]string{}
	for _, t := range f.Toks {
		given, ok := s.args[t.Text]
		if t.Kind != syntax.ParamToken || !ok {
			continue
		}
		v, err := bound(given)
		if err != nil {
			return err
		}
		typed := &result.Shape{}
		var value sql.NullString
		if err = s.answer(ctx, duck.Query{Text: "SELECT $v", Args: []any{sql.Named("v", v)}}, typed); err == nil {
			err = s.db.Conn.QueryRowContext(ctx, "SELECT CAST($v AS VARCHAR)", sql.Named("v", v)).Scan(&value)
		}
		if err != nil {
			return err
		}
		as := sqltext.Literal(value.String)
		if !value.Valid {
			as = "NULL"
		} else if of := typed.Cols[0].Type; of != "VARCHAR" {
			as = "CAST(" + as + " AS " + of + ")"
		}
		f.Literals[t.Text] = as
	}
	return nil
}

// bound is a parameter's value for DuckDB.
func bound(v any) (any, error) {
	l, ok := v.(List)
	if !ok {
		return v, nil
	}
	text, err := json.Marshal(l.Values)
	return string(text), err
}
