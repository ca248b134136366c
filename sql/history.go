package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/journal"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// noted runs a statement as one of the session's history, for as long as it may take.
func (s *Session) noted(ctx context.Context, text string, out Output, run func(context.Context, Output) error) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	if s.opts.Confined && s.journal.UserID == "" {
		s.journal.UserID = s.barrier.user(ctx).ID
	}
	ctx, st, end := s.journal.Begin(ctx, text)
	if s.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, s.timeout, journal.TimedOut(s.timeout))
		defer cancel()
	}
	s.began = st.Began
	s.read, s.scans = 0, nil
	s.lake.Begin()
	err := Unbroken(func() error {
		s.declared.begin()
		if err := errors.Join(s.renewed(ctx), s.db.DropTemporaries(ctx)); err != nil {
			return err
		}
		return run(ctx, &counted{Output: out, of: st, zone: s.TimeZone()})
	})
	if why, ok := errors.AsType[*StoppedError](context.Cause(ctx)); ok && err != nil {
		err = why
	}
	st.Bytes = s.read
	end(err)
	return err
}

// counted is an Output that counts rows, and gives their instants the session's time zone.
type counted struct {
	Output
	of       *Statement
	zone     *time.Location
	localize func(values []any) // may be nil
}

func (c *counted) Fields(fields []deltalake.Field) { result.Describe(c.Output, fields) }

func (c *counted) SetReport(r result.Report) { result.SendReport(c.Output, r) }

func (c *counted) Columns(cols []Column) error {
	c.localize = result.InZone(cols, c.zone)
	return c.Output.Columns(cols)
}

func (c *counted) Row(values []any) error {
	c.of.Rows++
	if c.localize != nil {
		c.localize(values)
	}
	return c.Output.Row(values)
}

func (c *counted) Done(text string, rows int64) error {
	c.of.Rows += rows
	return c.Output.Done(text, rows)
}

// cancel is CANCEL 'id', of whatever session runs it.
func (s *Session) cancel(ctx context.Context, f *stmt.Fragment, n *syntax.Cancel, out Output) error {
	id := n.ID.Value
	if strings.ContainsAny(id, "/\\") {
		return f.Expected("the id of a statement, as SHOW STATEMENTS tells it", n.ID)
	}
	var state string
	q, err := s.prepareText(ctx, "SELECT state FROM information_schema.statements WHERE id = "+sqltext.Literal(id))
	if err == nil {
		err = s.db.Conn.QueryRowContext(ctx, q.Text).Scan(&state)
	}
	if err != nil || state != "running" {
		return fmt.Errorf("no statement %s runs: SHOW STATEMENTS tells which do", id)
	}
	if err := s.journal.Cancel(ctx, s.lake, id); err != nil {
		return err
	}
	return out.Done("the statement is told to stop", 0)
}

// own returns what tells whose statements the session's user may see and stop: on a server, their own,
// from any address. An admin may all.
func (s *Session) own(ctx context.Context) (func(Statement) bool, error) {
	all, me := !s.opts.Confined, journal.User{Name: userOf(s.journal.Who)}
	if !all {
		who, err := s.lake.Who(ctx)
		if err != nil {
			return nil, err
		}
		all, me.ID = who.Admin, who.ID
	}
	return func(st Statement) bool { return all || me.Is(journal.User{Name: userOf(st.Who), ID: st.UserID}) }, nil
}

// userOf takes the address off who ran a statement.
func userOf(who string) string { return who[:max(0, strings.LastIndexByte(who, '@'))] }

// whoami is who runs a session if nobody says so.
func whoami() string {
	name := os.Getenv("USER")
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return strings.TrimSuffix(cmp.Or(name, "somebody")+"@"+host, "@")
}
