package pgwire

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

var errFailed = faultf("25P02", "the transaction has failed: end it first")

// query runs the statements of a simple query.
func (c *conn) query(ctx context.Context, text string) error {
	grammar := c.settings.grammar
	all := syntax.Split(text, grammar)
	if len(all) == 0 {
		c.Send(&pgproto3.EmptyQueryResponse{})
	}
	if len(all) > 1 {
		c.batch.several = true
	}
	for len(all) > 0 {
		st := c.newStatement(all[0].Of(text))
		st.simple = true
		if err := c.batch.run(ctx, &portal{of: st}, 0); err != nil {
			return err
		}
		if grammar == c.settings.grammar {
			all = all[1:]
			continue
		}
		text, grammar = text[all[0].To:], c.settings.grammar // strings end elsewhere in the new dialect
		all = syntax.Split(text, grammar)
	}
	return nil
}

// execute runs a portal, or continues it. A positive limit bounds the rows that it sends.
func (c *conn) execute(ctx context.Context, p *portal, limit int64) error {
	if p.of.text == "" {
		c.Send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	out, command := &answer{c: c, of: p.of, formats: p.formats}, p.of.command
	control, err := syntax.ParseControl(p.of.text)
	if err != nil {
		return err
	}
	c.sql.Transaction().Modes = c.settings.modes()
	err = c.during(ctx, func(ctx context.Context) (err error) {
		switch {
		case control != nil:
			command, err = c.control(ctx, control)
			return err
		case c.failed:
			return errFailed
		case sql.HasResult(command):
			return c.read(ctx, p, limit, out)
		case p.rows != nil:
			return faultf("55000", "the portal has been executed: bind the statement again")
		}
		p.rows = &sql.Cursor{}
		return c.command(ctx, p, out)
	})
	if err == nil {
		out.finish(p, command)
	}
	return err
}

// read sends rows of a statement that has a result.
func (c *conn) read(ctx context.Context, p *portal, limit int64, out *answer) (err error) {
	r := request{text: p.of.text, params: p.params}
	if p.rows == nil && limit <= 0 {
		err = c.run(ctx, r, out)
		p.rows = &sql.Cursor{Cols: out.cols}
		return err
	}
	if p.rows == nil {
		if p.rows, err = c.open(ctx, r); err != nil {
			return err
		}
	}
	if limit <= 0 {
		limit = math.MaxInt64
	}
	return out.page(ctx, p.rows, limit)
}

// command runs a statement that is neither a query nor about the transaction.
func (c *conn) command(ctx context.Context, p *portal, out *answer) error {
	st := p.of
	if c.settings.grammar == syntax.Spark && aboutVariable(st.text) {
		return c.run(ctx, request{text: st.text, params: p.params}, out)
	}
	switch st.command {
	case "SET", "RESET", "DISCARD":
		return c.settings.run(ctx, st.text)
	case "LISTEN", "NOTIFY":
		return faultf("0A000", "this server sends no notifications: poll the table, or follow it with weir table follow")
	case "UNLISTEN":
		return nil
	case "CLOSE", "DEALLOCATE":
		return c.release(ctx, st)
	case "DECLARE":
		return c.declare(ctx, st.text, p.params)
	case "FETCH", "MOVE":
		return c.fetch(ctx, st, out)
	case "COPY":
		if !syntax.Lex(st.text, syntax.DuckDB)[1].Is("into") {
			return c.copy(ctx, st.text, p, out)
		}
	}
	c.fast.writing = true
	return c.run(ctx, request{text: st.text, params: p.params}, out)
}

// aboutVariable reports whether a statement declares or sets a variable of Spark's, and no cursor or setting.
func aboutVariable(text string) bool {
	e := newEditor(text, syntax.Spark)
	cursor := slices.ContainsFunc(e.toks[min(2, len(e.toks)):], func(t syntax.Token) bool { return t.Is("cursor") })
	return e.is(0, "set") && e.is(1, "var", "variable") || e.is(0, "declare") && !cursor
}

// run lets the session run a statement.
func (c *conn) run(ctx context.Context, r request, out sql.Output) error {
	if k := c.constantOf(r.text); k != nil {
		return k.send(out)
	}
	return c.translated(ctx, r, func(r request) error {
		if rows, ok := out.(*sql.Cursor); ok { // the session must see that it is one
			defer func() { rows.Cols = r.columns(rows.Cols) }()
		} else if r.catalog {
			out = catalogOutput{out, r}
		}
		text, args := r.bound()
		return c.sql.RunWith(ctx, text, args, out)
	})
}

func (c *conn) requireQuery(r request) error {
	d := c.settings.grammar
	if !r.native && (!sql.HasResult(sql.Command(r.text, d)) || len(syntax.Split(r.text, d)) != 1) {
		return faultf("42601", "expected a query, found %.40q", r.text)
	}
	return nil
}

// open runs a query and keeps its rows.
func (c *conn) open(ctx context.Context, r request) (*sql.Cursor, error) {
	if err := c.requireQuery(r); err != nil {
		return nil, err
	}
	rows := &sql.Cursor{}
	if err := c.run(ctx, r, rows); err != nil {
		return nil, errors.Join(err, rows.Close(ctx))
	}
	return rows, nil
}

// control runs a statement about the transaction, and returns its command tag.
func (c *conn) control(ctx context.Context, n *syntax.Control) (tag string, err error) {
	tx := c.sql.Transaction()
	switch {
	case n.Action == "COMMIT" && !c.failed:
		return "COMMIT", c.endTransaction(ctx, true)
	case n.Action == "COMMIT", n.Action == "ROLLBACK":
		return "ROLLBACK", c.endTransaction(ctx, false)
	case n.Action != "BEGIN" && (!tx.Open() || c.batch.implicit):
		return "", faultf("25P01", "%s needs a transaction: BEGIN starts one", n.Action)
	case n.Action == "ROLLBACK TO":
		c.failed = false
		return "ROLLBACK", tx.RollbackTo(ctx, n.Savepoint)
	case c.failed:
		return "", errFailed
	case n.Action == "SAVEPOINT":
		tx.Savepoint(n.Savepoint)
		return n.Action, nil
	case n.Action == "RELEASE":
		return n.Action, tx.Release(n.Savepoint)
	case !tx.Open():
		tx.Begin()
		c.settings.beginTransaction()
	}
	c.batch.implicit = false
	return n.Action, c.settings.setModes(ctx, "", n)
}

// endTransaction is COMMIT or ROLLBACK.
func (c *conn) endTransaction(ctx context.Context, commit bool) error {
	if !c.sql.Transaction().Open() {
		return nil
	}
	err := c.finishTransaction(ctx, commit)
	return errors.Join(err, c.closePortals(ctx, func(p *portal) bool { return !p.hold }))
}

// finishTransaction ends the transaction, if there is one, and leaves the portals open.
func (c *conn) finishTransaction(ctx context.Context, commit bool) (err error) {
	tx := c.sql.Transaction()
	switch {
	case !tx.Open():
		return nil
	case commit:
		_, err = tx.Commit(ctx)
	default:
		err = tx.Rollback(ctx)
	}
	c.failed, c.batch.implicit = false, false
	c.fast.settle()
	return errors.Join(err, c.settings.endTransaction(context.WithoutCancel(ctx), commit && err == nil))
}
