package pgwire

import (
	"context"
	"errors"
	"hash/crc64"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A batch is the statements of one Query message, or those that are executed up to a Sync. As in PostgreSQL, they are
// one implicit transaction, which BEGIN makes explicit and which COMMIT and ROLLBACK end early. There are two exceptions:
//
//   - A single statement needs no transaction. So the first Execute waits for the next message, which tells whether it
//     is the only one.
//   - A statement that cannot be staged commits by itself, after the definitions that were staged before it. If rows
//     were written before it, it is refused: a client that repeats a failed batch would write them twice.
type batch struct {
	c        *conn
	waiting  *pgproto3.Execute
	several  bool // it may have more than one statement
	implicit bool // the open transaction ends with the batch
	noticed  bool // the client was told of a statement that cannot be staged

	// These let the implicit transaction run again after a conflict.
	executed  []portal
	once      bool   // a statement cannot be repeated
	answers   uint64 // the checksum of the rows and command tags
	repeating bool   // nothing is sent
}

// commitTries is how often an implicit transaction runs before a conflict is reported.
const commitTries = 21

var answerTable = crc64.MakeTable(crc64.ECMA)

// Send queues a message for the client.
func (c *conn) Send(m pgproto3.BackendMessage) {
	b := &c.batch
	switch m.(type) {
	case *pgproto3.DataRow, *pgproto3.CommandComplete:
		if b.implicit {
			encoded, _ := m.Encode(nil) // Flush reports the error
			b.answers = crc64.Update(b.answers, answerTable, encoded)
		}
	}
	if !b.repeating {
		c.Backend.Send(m)
	}
}

// execute answers an Execute, or leaves it to resume.
func (b *batch) execute(ctx context.Context, m *pgproto3.Execute) error {
	p, err := b.c.portal(m.Portal)
	if err != nil {
		return err
	}
	readsClient := p.of.command == "COPY" && sql.Stageable(p.of.text, b.c.settings.grammar)
	if !b.several && !readsClient {
		b.waiting = new(*m)
		return nil
	}
	b.several = true
	return b.run(ctx, p, int64(int32(m.MaxRows)))
}

// resume runs the Execute that has waited for the next message.
func (b *batch) resume(ctx context.Context, next pgproto3.FrontendMessage) error {
	m := b.waiting
	_, last := next.(*pgproto3.Sync)
	b.waiting, b.several = nil, !last
	return b.run(ctx, b.c.portals[m.Portal], int64(int32(m.MaxRows)))
}

// run executes a portal within the batch.
func (b *batch) run(ctx context.Context, p *portal, limit int64) error {
	c := b.c
	c.activity.begin(p.of.text)
	if b.allowsLookup(p.of) {
		if done, err := c.fast.execute(ctx, p, limit); done {
			return err
		}
	}
	if syntax.Verb(p.of.text) == "EXPLAIN" && p.rows == nil {
		c.fast.explain(ctx, p)
	}
	control, _ := syntax.ParseControl(p.of.text) // execute reports the error
	if explicit := c.sql.Transaction().Open() && !b.implicit; explicit || !b.several || control != nil {
		return c.execute(ctx, p, limit)
	}
	if sql.Stageable(p.of.text, c.settings.grammar) {
		b.begin()
		b.executed, b.once = append(b.executed, *p), b.once || !repeatable(p, limit)
		err := c.execute(ctx, p, limit)
		if errors.Is(err, sql.ErrReadOnly) { // a refused write must not undo the setting that has refused it
			c.settings.before["default_transaction_read_only"] = c.settings.values["default_transaction_read_only"]
		}
		if !errors.As(err, new(*sql.TransactionError)) {
			return err
		}
		b.executed, p.rows = b.executed[:len(b.executed)-1], nil
	}
	if b.implicit && slices.ContainsFunc(b.executed, writesRows) {
		return faultf("25001", "this %s statement cannot be rolled back, so it cannot be in one transaction with the rows "+
			"that were written before it in the same message or batch: send it separately, or after COMMIT", p.of.command)
	}
	b.notice(p.of.command)
	if err := b.commit(ctx); err != nil {
		return err
	}
	return c.execute(ctx, p, limit)
}

// allowsLookup reports whether a statement may run without the implicit transaction. Clients pipeline lookups, and at
// the default isolation level those need share no version.
func (b *batch) allowsLookup(st *statement) bool {
	explicit := b.c.sql.Transaction().Open() && !b.implicit
	return explicit || !b.several || !st.simple && b.c.settings.modes().Isolation == "read committed"
}

// repeatable reports whether a statement can run again after a rollback, without the client.
func repeatable(p *portal, limit int64) bool {
	if sql.HasResult(p.of.command) {
		return limit <= 0 && p.rows == nil
	}
	writes := []string{"INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "CREATE", "ALTER", "DROP"}
	return slices.Contains(writes, p.of.command) || p.of.command == "SET" && !aboutVariable(p.of.text)
}

func writesRows(p portal) bool {
	return slices.Contains([]string{"INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "COPY"}, p.of.command)
}

func (b *batch) notice(command string) {
	if !b.noticed {
		b.c.Send(&pgproto3.NoticeResponse{Severity: "NOTICE", SeverityUnlocalized: "NOTICE", Code: "00000",
			Message: "this " + command + " statement cannot be rolled back, so it and the statements before it stay " +
				"if a later one fails"})
	}
	b.noticed = true
}

// begin opens the implicit transaction, unless it is open.
func (b *batch) begin() {
	if !b.implicit {
		b.implicit, b.executed, b.once, b.answers = true, nil, false, 0
		b.c.sql.Transaction().Begin()
		b.c.settings.beginTransaction()
	}
}

// commit ends the implicit transaction, if there is one. A client without BEGIN expects no serialization failure. So
// after a conflict the statements run again, and commit if they give the answers that the client already has.
func (b *batch) commit(ctx context.Context) error {
	c := b.c
	for try := 1; b.implicit; try++ {
		err := c.during(ctx, func(ctx context.Context) error { return c.finishTransaction(ctx, true) })
		if !errors.Is(err, sql.ErrSerialization) || b.once || try == commitTries || !b.repeat(ctx) {
			return errors.Join(err, c.finishTransaction(ctx, false))
		}
	}
	return nil
}

// repeat runs the statements in a new transaction, and reports whether their answers are the same.
func (b *batch) repeat(ctx context.Context) bool {
	executed, answers := b.executed, b.answers
	b.begin()
	b.executed, b.repeating = executed, true
	defer func() { b.repeating = false }()
	for _, p := range executed {
		if b.c.execute(ctx, &p, 0) != nil {
			return false
		}
	}
	return b.answers == answers
}

// end commits the implicit transaction, or rolls it back after an error, and starts the next batch.
func (b *batch) end(ctx context.Context) error {
	defer func() { *b = batch{c: b.c} }()
	switch {
	case !b.implicit:
		return nil
	case b.c.failed:
		return b.c.finishTransaction(ctx, false)
	}
	return b.commit(ctx)
}
