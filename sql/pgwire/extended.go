package pgwire

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/internal/lookup"
)

// A statement is a prepared one, or one of a simple query.
type statement struct {
	text    string       // without the comments around it; empty if there is nothing else
	command string       // as sql.Command tells it
	simple  bool         // its columns are sent with its rows
	types   []uint32     // of its parameters; 0: unknown
	cols    []sql.Column // as the client knows them; nil until it was described or run

	lookup *lookup.Query // nil: no index can answer it
	plan   *indexPlan    // of its last execution, or nil
}

func (c *conn) newStatement(text string) *statement {
	st := &statement{text: text, command: sql.Command(text, c.settings.grammar)}
	if st.command == "SELECT" && c.server.Indexes != nil {
		st.lookup = lookup.Parse(text, c.settings.grammar)
	}
	return st
}

func (st *statement) hasResult() bool { return sql.HasResult(st.command) || st.command == "FETCH" }

// extended answers a message of the extended protocol, by which statements are prepared.
func (c *conn) extended(ctx context.Context, m pgproto3.FrontendMessage) error {
	switch m := m.(type) {
	case *pgproto3.Parse:
		return c.parse(ctx, m)
	case *pgproto3.Bind:
		return c.bind(ctx, m)
	case *pgproto3.Describe:
		if m.ObjectType == 'P' {
			return c.describePortal(ctx, m.Name)
		}
		return c.describeStatement(ctx, m.Name)
	case *pgproto3.Execute:
		return c.batch.execute(ctx, m)
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			delete(c.statements, m.Name)
		} else if err := c.closePortal(ctx, m.Name); err != nil {
			return err
		}
		c.Send(&pgproto3.CloseComplete{})
	case *pgproto3.Flush:
	case *pgproto3.CopyData, *pgproto3.CopyDone, *pgproto3.CopyFail: // the rest of a COPY that has failed
	default:
		return faultf("0A000", "messages of type %T are not known here", m)
	}
	return nil
}

func (c *conn) parse(ctx context.Context, m *pgproto3.Parse) error {
	text := ""
	for i, span := range syntax.Split(m.Query, c.settings.grammar) {
		if i > 0 {
			return faultf("42601", "a prepared statement is one statement")
		}
		text = span.Of(m.Query)
	}
	st := c.newStatement(text)
	count := len(m.ParameterOIDs)
	for t := range syntax.Tokens(text, c.settings.grammar) {
		count = max(count, position(t))
	}
	if count >= maxFields {
		return faultf("54000", "a statement may have at most %d parameters", maxFields-1)
	}
	st.types = make([]uint32, count)
	for i, oid := range m.ParameterOIDs {
		if oid != pgtype.UnknownOID {
			st.types[i] = oid
		}
	}
	if slices.Contains(st.types, 0) && !c.fast.inferTypes(ctx, st) {
		if err := c.during(ctx, func(ctx context.Context) error { return c.inferTypes(ctx, st) }); err != nil {
			return err
		}
	}
	c.statements[m.Name] = st
	c.Send(&pgproto3.ParseComplete{})
	return nil
}

func (c *conn) statement(name string) (*statement, error) {
	if st := c.statements[name]; st != nil {
		return st, nil
	}
	return nil, faultf("26000", "there is no prepared statement %q", name)
}

func (c *conn) bind(ctx context.Context, m *pgproto3.Bind) error {
	st, err := c.statement(m.PreparedStatement)
	if err != nil {
		return err
	}
	if len(m.Parameters) != len(st.types) {
		return faultf("08P01", "there are %d parameters, and the statement has %d", len(m.Parameters), len(st.types))
	}
	p := &portal{of: st, formats: slices.Clone(m.ResultFormatCodes)}
	for i, src := range m.Parameters {
		v, err := decode(c.types, st.types[i], formatOf(m.ParameterFormatCodes, i), src)
		if err != nil {
			return fault("22P02", fmt.Errorf("parameter $%d: %w", i+1, err))
		}
		p.params = append(p.params, param{st.types[i], v})
	}
	if err := c.closePortal(ctx, m.DestinationPortal); err != nil {
		return err
	}
	c.portals[m.DestinationPortal] = p
	c.Send(&pgproto3.BindComplete{})
	return nil
}

func (c *conn) describePortal(ctx context.Context, name string) error {
	p, err := c.portal(name)
	if err == nil {
		err = c.findColumns(ctx, p.of, p.params)
	}
	if err == nil {
		c.describeColumns(p.of.cols, p.formats)
	}
	return err
}

func (c *conn) describeStatement(ctx context.Context, name string) error {
	st, err := c.statement(name)
	if err != nil {
		return err
	}
	for _, params := range samples(c.types, st.types) {
		if err = c.findColumns(ctx, st, params); err == nil {
			break
		}
	}
	if err != nil {
		return err
	}
	types := make([]uint32, len(st.types))
	for i, oid := range st.types {
		types[i] = cmp.Or(oid, pgtype.TextOID)
	}
	c.Send(&pgproto3.ParameterDescription{ParameterOIDs: types})
	c.describeColumns(st.cols, nil)
	return nil
}

// findColumns sets the columns of a statement, unless the client knows them already.
func (c *conn) findColumns(ctx context.Context, st *statement, params []param) error {
	switch {
	case st.cols != nil || !st.hasResult():
		return nil
	case c.failed:
		return errFailed
	case st.command == "FETCH":
		rows, _, err := c.parseFetch(st.text)
		if err == nil {
			st.cols = rows.Cols
		}
		return err
	}
	if plan := c.fast.currentPlan(ctx, st); plan != nil {
		st.cols = plan.Columns
		return nil
	}
	if k := c.constantOf(st.text); k != nil {
		st.cols = k.cols
		return nil
	}
	return c.during(ctx, func(ctx context.Context) error {
		return c.translated(ctx, request{text: st.text, params: params, dry: true}, func(r request) error {
			text, args := r.bound()
			cols, err := c.sql.Describe(ctx, text, args)
			if err == nil {
				st.cols = r.columns(cols)
			}
			return err
		})
	})
}
