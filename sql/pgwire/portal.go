package pgwire

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A portal is a statement with the values of its parameters, or a cursor.
type portal struct {
	of      *statement
	params  []param
	formats []int16
	rows    *sql.Cursor // the rest of its result; nil before it has run
	hold    bool        // it outlasts its transaction
}

func (c *conn) portal(name string) (*portal, error) {
	if p := c.portals[name]; p != nil {
		return p, nil
	}
	return nil, faultf("34000", "there is no portal or cursor %q: each ends with its transaction", name)
}

func (c *conn) closePortal(ctx context.Context, name string) error {
	p := c.portals[name]
	delete(c.portals, name)
	if p == nil || p.rows == nil {
		return nil
	}
	return p.rows.Close(ctx)
}

func (c *conn) closePortals(ctx context.Context, which func(*portal) bool) (err error) {
	for name, p := range c.portals {
		if which(p) {
			err = errors.Join(err, c.closePortal(ctx, name))
		}
	}
	return err
}

// nameOf returns an identifier as PostgreSQL folds it.
func nameOf(t syntax.Token) string {
	if t.Kind == syntax.WordToken {
		return strings.ToLower(t.Text)
	}
	return t.Text
}

// declare is DECLARE name [NO SCROLL] CURSOR [WITH HOLD] FOR query.
func (c *conn) declare(ctx context.Context, text string, params []param) error {
	toks := syntax.Lex(text, c.settings.grammar)
	end := slices.IndexFunc(toks, func(t syntax.Token) bool { return t.Is("for") })
	if end < 3 {
		return faultf("42601", "expected DECLARE name CURSOR FOR query")
	}
	options := strings.TrimSuffix(plainWords(text[toks[2].From:toks[end].From]), " without hold")
	options, hold := strings.CutSuffix(options, " with hold")
	name, query := nameOf(toks[1]), text[toks[end].To:]
	switch {
	case strings.TrimPrefix(strings.TrimPrefix(options, "insensitive "), "no scroll ") != "cursor":
		return faultf("0A000", "this server has no %s: write DECLARE name CURSOR FOR query", options)
	case !hold && !c.sql.Transaction().Open():
		return faultf("25P01", "a cursor needs a transaction, or WITH HOLD")
	case c.portals[name] != nil:
		return faultf("42P03", "the cursor %s exists: CLOSE it first", name)
	}
	rows, err := c.open(ctx, request{text: query, params: params})
	if err != nil {
		return err
	}
	st := c.newStatement(query)
	st.cols = rows.Cols
	c.portals[name] = &portal{of: st, rows: rows, hold: hold}
	return nil
}

// parseFetch reads FETCH or MOVE [FORWARD] [NEXT | ALL | count] [FROM | IN] name.
func (c *conn) parseFetch(text string) (rows *sql.Cursor, count int64, err error) {
	toks := syntax.Lex(text, syntax.DuckDB)
	last, count := max(len(toks)-2, 1), 1
	for _, t := range toks[1:last] {
		n, err := strconv.ParseInt(t.Text, 10, 64)
		switch {
		case t.Is("all"):
			count = math.MaxInt64
		case err == nil:
			count = n
		case !slices.ContainsFunc([]string{"forward", "next", "from", "in"}, t.Is):
			return nil, 0, faultf("0A000", "cursors only move forward: write FETCH count FROM name, without %s", t.Text)
		}
	}
	p, err := c.portal(nameOf(toks[last]))
	if err != nil {
		return nil, 0, err
	}
	if p.rows == nil {
		return nil, 0, faultf("55000", "the portal has not been executed")
	}
	return p.rows, count, nil
}

func (c *conn) fetch(ctx context.Context, st *statement, out *answer) error {
	rows, count, err := c.parseFetch(st.text)
	if err != nil {
		return err
	}
	if st.command == "MOVE" {
		return rows.Fetch(ctx, count, func([]any) error { out.rows++; return nil })
	}
	return out.page(ctx, rows, count)
}

// release is CLOSE or DEALLOCATE with a name or ALL.
func (c *conn) release(ctx context.Context, st *statement) error {
	toks := syntax.Lex(st.text, syntax.DuckDB)
	last := toks[len(toks)-2]
	switch {
	case st.command == "CLOSE" && last.Is("all"):
		return c.closePortals(ctx, func(*portal) bool { return true })
	case st.command == "CLOSE":
		return c.closePortal(ctx, nameOf(last))
	case last.Is("all"):
		clear(c.statements)
	default:
		delete(c.statements, nameOf(last))
	}
	return nil
}
