package sql

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
)

// This file has table_changes(). A call becomes a ref whose version is feedPrefix, the first version or time, a blank
// and the last one, if there is one.

const feedPrefix = "changes "

func isFeedFunction(name string) bool {
	return strings.EqualFold(name, "table_changes") || strings.EqualFold(name, "table_changes_by_path")
}

// feed returns what a call of table_changes or table_changes_by_path reads.
func (f *fragment) feed(x *syntax.Call) (r ref, err error) {
	if len(x.Args) < 2 || len(x.Args) > 3 {
		return r, f.errorAt(x.Span, "%s takes a table, the first version or time, and optionally the last", x.Name)
	}
	const table, bound = "a table in quotes", "a version, or a time such as '2026-01-31 12:00:00'"
	name, err := f.constant(x.Args[0], table, syntax.String)
	if err != nil {
		return r, err
	}
	r.path = []string{"delta", absolute(name)}
	if nameKey(x.Name) == "table_changes" {
		parsed, _ := syntax.ParseExpr(name, syntax.Spark)
		c, ok := parsed.(*syntax.Column)
		if !ok {
			return r, f.expected(table, x.Args[0])
		}
		r.path = f.table(c.Name)
	}
	var bounds []string
	for _, arg := range x.Args[1:] {
		at, err := f.version(&syntax.AsOf{Kind: "VERSION", Value: arg})
		if err != nil {
			at, err = f.version(&syntax.AsOf{Kind: "TIMESTAMP", Value: arg})
		}
		if err != nil {
			return r, f.expected(bound, arg)
		}
		bounds = append(bounds, at)
	}
	r.version = feedPrefix + strings.Join(bounds, " ")
	return r, nil
}

// A feedRange is the versions of a table whose changes a statement reads.
type feedRange struct {
	table   *deltalake.Table
	last    *deltalake.Snapshot
	options deltalake.ChangeOptions
	empty   bool
}

func (e *external) feedRange(ctx context.Context, r ref) (*feedRange, error) {
	l := e.s.lake
	if err := l.may(ctx, r.path, catalog.Select); err != nil {
		return nil, err
	}
	t, err := e.s.existing(ctx, r.path)
	if err != nil {
		return nil, err
	}
	feed := &feedRange{table: t, last: l.seen[t]}
	lenient := e.s.settings.is(lateFeedSetting, "true")
	for i, bound := range strings.Fields(strings.TrimPrefix(r.version, feedPrefix)) {
		n, err := strconv.ParseInt(bound[1:], 10, 64)
		late := bound[0] == 'v' && n > feed.last.Version() || bound[0] == 't' && n > feed.last.Timestamp().UnixMicro()
		switch {
		case err != nil:
		case i == 0 && late && lenient:
			feed.empty = true
		case i == 0 && bound[0] == 'v':
			feed.options.From = n
		case i == 0:
			feed.options.FromTime = time.UnixMicro(n)
		case !late:
			_, feed.last, err = l.snapshot(ctx, ref{path: r.path, version: bound})
		}
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", r, err)
		}
	}
	feed.options.To, feed.options.Until = feed.last.Version(), true
	return feed, nil
}

func (r *feedRange) columns() []deltalake.Field {
	return append(slices.Clone(r.last.Schema().Fields), deltalake.Col(deltalake.ChangeType, deltalake.Of(deltalake.KindString)),
		deltalake.Col(deltalake.CommitVersion, deltalake.Of(deltalake.KindLong)), deltalake.Col(deltalake.CommitTimestamp, deltalake.Of(deltalake.KindTimestamp)))
}

// showFeed copies the changes to a file, and makes that a view of DuckDB's.
func (e *external) showFeed(ctx context.Context, r ref) error {
	feed, err := e.feedRange(ctx, r)
	if err == nil {
		err = e.s.owned(feed.last.AllFiles())
	}
	if err != nil {
		return err
	}
	e.s.lake.reads.note(feed.table, e.s.lake.seen[feed.table], nil)
	file, err := e.copyOf(fmt.Sprint(r.view(), feed.last.Version()), "changes.parquet", func(w io.Writer) error {
		changes := feed.table.Changes(ctx, feed.options)
		if feed.empty {
			changes = deltalake.Batches()
		}
		return exportBytes(w, feed.columns(), changes)
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", r, err)
	}
	return e.s.declare(ctx, r, "SELECT "+casts(feed.columns())+" FROM "+readParquet(file), shownAt{})
}

// printableFeed describes a call to the printer.
func (e *external) printableFeed(ctx context.Context, f *fragment, x *syntax.Call) (*ducksql.Table, error) {
	r, err := f.feed(x)
	if err != nil {
		return nil, err
	}
	feed, err := e.feedRange(ctx, r)
	if err != nil {
		return nil, err
	}
	return &ducksql.Table{From: duckSQL(x), Columns: feed.columns()}, nil
}
