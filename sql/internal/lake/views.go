package lake

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/streaming"
)

// A ViewError is what a view is to those who want a table.
type ViewError struct {
	Name   string
	View   *catalog.View
	Reader catalog.Person // the view as a grantee
}

func (e *ViewError) Error() string {
	return e.Name + " is a view, a query with a name: it has neither rows nor versions of its own, and DROP VIEW takes it away"
}

// Fields returns the columns of the view.
func (e *ViewError) Fields() ([]deltalake.Field, error) {
	var schema deltalake.Schema
	if err := json.Unmarshal(e.View.Schema, &schema); err != nil {
		return nil, fmt.Errorf("view %s has damaged columns: %w", e.Name, err)
	}
	return schema.Fields, nil
}

// View returns a view that must be there.
func (l *Lake) View(ctx context.Context, path []string) (*catalog.View, error) {
	_, err := l.Open(ctx, path)
	called := strings.Join(path, ".")
	if v, ok := errors.AsType[*ViewError](err); ok {
		return v.View, nil
	}
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, l.Unknown(called)
	}
	if err == nil {
		err = sqltext.Mistakef("WRONG_COMMAND_FOR_OBJECT_TYPE",
			"%s is a table, no view", called)
	}
	return nil, err
}

// ViewText returns the query of a view as DuckDB reads it.
func ViewText(v *catalog.View) (string, error) {
	if v.Dialect != "" {
		return "", fmt.Errorf("it has the dialect %s", v.Dialect)
	}
	if v.SQL != "" {
		return migrate.ViewSQL(v.SQL), nil
	}
	if strings.Contains(v.Spark, `\`) {
		return "", errors.New("it is Spark's, with a backslash in a text: CREATE OR REPLACE VIEW here says the same without")
	}
	text := sqltext.Rewrite(v.Spark, func(t syntax.Token, written string) string {
		if t.Kind == syntax.NameToken && written[0] == '"' {
			return sqltext.Literal(t.Text)
		}
		return written
	})
	var schema deltalake.Schema
	if err := json.Unmarshal(v.Schema, &schema); err != nil || len(schema.Fields) == 0 {
		return text, nil // its columns are those of the query
	}
	return sqltext.ColumnsAs(text, schema.Fields, sqltext.Ident), nil
}

// MaterializedInfo returns the description of a table that must be a materialized view.
func MaterializedInfo(name string, snap *deltalake.Snapshot) (view.Info, error) {
	info, ok := view.Describe(snap.Protocol(), snap.Metadata())
	if !ok {
		return info, fmt.Errorf("%s is a table, and no materialized view", name)
	}
	return info, nil
}

// jobLake is the lake of a session as the compiler of jobs sees it.
type jobLake struct {
	ctx  context.Context
	lake *Lake
}

func (l jobLake) Table(name string) (*streaming.LakeTable, error) {
	_, snap, err := l.lake.Snapshot(l.ctx, InputOfJob(name))
	if errors.Is(err, deltalake.ErrNotFound) || errors.As(err, new(*ViewError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	info, isView := view.Describe(snap.Protocol(), snap.Metadata())
	return &streaming.LakeTable{Schema: snap.Schema(), View: isView, AppendOnly: info.AppendOnly}, nil
}

// InputOfJob returns the table that a job's query names, which it may do by an absolute path or a URL.
func InputOfJob(name string) stmt.Ref {
	if strings.HasPrefix(name, "/") || strings.Contains(name, "://") {
		return stmt.Ref{Path: []string{"delta", name}}
	}
	return stmt.Ref{Path: stmt.InLake(strings.Split(name, "."))}
}

// ForJobs returns the lake as the compiler of jobs sees it.
func (l *Lake) ForJobs(ctx context.Context) streaming.Lake { return jobLake{ctx, l} }
