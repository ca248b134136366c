package external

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
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A feedRange is the versions of a table whose changes a statement reads.
type feedRange struct {
	table   *deltalake.Table
	last    *deltalake.Snapshot
	options deltalake.ChangeOptions
	empty   bool
}

func (e *Reader) feedRange(ctx context.Context, r stmt.Ref) (*feedRange, error) {
	l := e.lake
	if err := l.May(ctx, r.Path, catalog.Select); err != nil {
		return nil, err
	}
	t, err := e.lake.Existing(ctx, r.Path)
	if err != nil {
		return nil, err
	}
	feed := &feedRange{table: t, last: l.Pinned(t)}
	lenient := e.settings.Is(sparksql.LateFeedSetting, "true")
	for i, bound := range strings.Fields(strings.TrimPrefix(r.Version, stmt.FeedPrefix)) {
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
			_, feed.last, err = l.Snapshot(ctx, stmt.Ref{Path: r.Path, Version: bound})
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

// FeedQuery copies the changes to a file, and returns a query for it.
func (e *Reader) FeedQuery(ctx context.Context, r stmt.Ref) (string, error) {
	feed, err := e.feedRange(ctx, r)
	if err == nil {
		err = e.db.CheckOwned(feed.last.AllFiles())
	}
	if err != nil {
		return "", err
	}
	e.lake.NoteRead(feed.table, e.lake.Pinned(feed.table), nil)
	file, err := e.CopyOf(fmt.Sprint(r.View(), feed.last.Version()), "changes.parquet", func(w io.Writer) error {
		changes := feed.table.Changes(ctx, feed.options)
		if feed.empty {
			changes = deltalake.Batches()
		}
		return duck.ExportBytes(w, feed.columns(), changes)
	})
	if err != nil {
		return "", fmt.Errorf("table %s: %w", r, err)
	}
	return "SELECT " + sqltext.Casts(feed.columns()) + " FROM " + sqltext.ReadParquet(file), nil
}

// PrintableFeed describes a call to the printer.
func (e *Reader) PrintableFeed(ctx context.Context, f *stmt.Fragment, x *syntax.Call) (*ducksql.Table, error) {
	r, err := f.Feed(x)
	if err != nil {
		return nil, err
	}
	feed, err := e.feedRange(ctx, r)
	if err != nil {
		return nil, err
	}
	fixed := &syntax.Call{Name: x.Name, Args: []syntax.Expr{x.Args[0]}} // with times that need no zone
	for _, bound := range strings.Fields(strings.TrimPrefix(r.Version, stmt.FeedPrefix)) {
		fixed.Args = append(fixed.Args, stmt.Ref{Version: bound}.AsOf().Value)
	}
	return &ducksql.Table{From: sqltext.Print(fixed), Columns: feed.columns()}, nil
}
