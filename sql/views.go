package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// found shows a table or view that a query names. Without a database its name is first one of
// the database within.
func (s *Session) found(ctx context.Context, t stmt.Ref, within string) (stmt.Ref, error) {
	if within != "" && within != catalog.Default && len(t.Path) == 1 && !t.Top && !strings.Contains(t.Path[0], "/") &&
		!s.declared.has(t.Path[0]) {
		if len(s.open) == 0 { // a view of the session hides those of the lake, but not from their views
			if hidden, err := s.db.HasTemporary(ctx, t.Path[0]); hidden || err != nil {
				return t, err
			}
		}
		inner := t
		inner.Path = []string{within, t.Path[0]}
		inner, err := s.apart(ctx, inner)
		if err == nil {
			err = s.show(ctx, inner)
		}
		if err != nil {
			return t, err
		}
		if _, ok := s.views[inner.View()]; ok {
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
// reads may have others columns than before. It gets the name of as, and at least the rows that pass its filter.
func (s *Session) showView(ctx context.Context, t stmt.Ref, v *catalog.View, as stmt.Ref) error {
	printed, err := s.scope.view(ctx, t, v)
	if err != nil {
		return err
	}
	leave, err := s.entering("view", t)
	if err != nil {
		return err
	}
	defer leave()
	text, err := lake.ViewText(v)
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
	body := stmt.New(all[0], v.Within)
	body.Filter = as.Filter
	q, err := s.prepare(ctx, body)
	if len(s.open) == 1 && errors.As(err, new(*catalog.DeniedError)) {
		return fmt.Errorf("view %s: %w; but %s", t, err, grantToView)
	}
	if err != nil {
		return fmt.Errorf("view %s: %w", t, err)
	}
	return s.declare(ctx, as, q.Text, shownAt{})
}

// entering notes that the text of a view or a function is being read, until leave is called.
func (s *Session) entering(kind string, t stmt.Ref) (leave func(), err error) {
	if slices.Contains(s.open, t.View()) {
		return nil, fmt.Errorf("%s %s reads itself", kind, t)
	}
	s.open = append(s.open, t.View())
	return func() { s.open = s.open[:len(s.open)-1] }, nil
}

// viewColumns checks the query of a new view, which sees neither itself nor what only the session has.
func (s *Session) viewColumns(
	ctx context.Context, view stmt.Ref, body *stmt.Fragment, distinct bool,
) (fields []deltalake.Field, err error) {
	leave, err := s.entering("view", view)
	if err != nil {
		return nil, err
	}
	defer leave()
	if body.Spark {
		tree, err := syntax.ParseQuery(body.Src, syntax.Spark)
		if err != nil {
			return nil, body.Located(err)
		}
		printed, err := s.printer.Query(tree, s.scope.defining(ctx, body))
		if err != nil {
			return nil, body.LocatedOnce(err)
		}
		body, fields = body.With(printed.Text), printed.Columns
	}
	q, err := s.prepare(ctx, body)
	if err == nil && fields == nil {
		fields, err = s.db.FieldsOf(ctx, q)
	} else if err == nil {
		err = coldef.Storable(fields)
	}
	if err == nil && distinct {
		err = s.db.CheckDistinct(ctx, q)
	}
	return fields, err
}
