package sql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// cursorPage is how many rows a Cursor reads at a time.
const cursorPage = 16384

// A Cursor is an Output that keeps a result, to be read in parts while the session runs other statements. The rows of
// a query are in a temporary table, which spills to disk beyond the session's memory limit.
type Cursor struct {
	Cols []Column

	s          *Session
	table      string  // quoted; empty if all rows are in page
	next, size int64   // the first row of table that has not been read, and their number
	page       [][]any // rows that were read and not fetched
}

// Columns implements Output.
func (c *Cursor) Columns(cols []Column) error {
	if c.Cols == nil {
		c.Cols = cols
	}
	return nil
}

// Row implements Output.
func (c *Cursor) Row(values []any) error {
	c.page = append(c.page, slices.Clone(values))
	return nil
}

// End implements Output.
func (c *Cursor) End() error { return nil }

// Done implements Output.
func (c *Cursor) Done(string, int64) error { return nil }

// take stores the rows of a query.
func (c *Cursor) take(ctx context.Context, s *Session, q duck.Query, cols []Column) (int64, error) {
	names := make([]string, len(cols))
	for i := range names {
		names[i] = fmt.Sprint("c", i)
	}
	s.cursors++
	table := sqltext.Ident(fmt.Sprint("weir: cursor ", s.cursors))
	q.Text = fmt.Sprintf("CREATE TEMP TABLE %s AS SELECT * FROM (%s\n) AS q(%s)", table, q.Text, strings.Join(names, ", "))
	if err := s.db.Exec(ctx, q); err != nil {
		return 0, duck.WithoutLine(err)
	}
	c.s, c.Cols, c.table = s, cols, table
	s.openCursors++
	err := s.db.Conn.QueryRowContext(ctx, "SELECT count(*) FROM "+table).Scan(&c.size)
	return c.size, err
}

// More reports whether rows are left.
func (c *Cursor) More() bool { return len(c.page) > 0 || c.next < c.size }

// Fetch passes the next rows to row, up to a limit.
func (c *Cursor) Fetch(ctx context.Context, limit int64, row func([]any) error) error {
	for ; limit > 0 && c.More(); limit-- {
		if len(c.page) == 0 {
			to := c.next + min(max(limit, 1024), cursorPage)
			text := fmt.Sprintf("SELECT * FROM %s WHERE rowid >= %d AND rowid < %d", c.table, c.next, to)
			if err := c.s.db.Stream(ctx, duck.Query{Text: text}, c); err != nil {
				return err
			}
			c.next = to
		}
		if err := row(c.page[0]); err != nil {
			return err
		}
		c.page[0], c.page = nil, c.page[1:]
	}
	return nil
}

// Close frees the rows that are left.
func (c *Cursor) Close(ctx context.Context) error {
	table := c.table
	c.table, c.page, c.size = "", nil, 0
	if table == "" {
		return nil
	}
	c.s.openCursors--
	return c.s.Declare(context.WithoutCancel(ctx), "DROP TABLE "+table)
}
