package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/clock"
)

// tellEvery is how often the server is told how far it may forget the log, and asked where it is.
const tellEvery = time.Second

func parseLSN(text string) pglogrepl.LSN {
	lsn, _ := pglogrepl.ParseLSN(text) //nolint:errcheck // "" is 0, and others were written by this package
	return lsn
}

// follow reads the log until the connection breaks.
func (r *reader) follow(ctx context.Context) error {
	err := r.stream(ctx)
	if class := code(err); class != "42704" && class != "55000" { // undefined object, or one that cannot be used
		return err
	}
	if _, lost := r.checkSlotAside(ctx); lost != nil {
		return lost
	}
	return changes.Stop("the log of %s cannot be read (%w): see that publication %s exists, and %s", r.tableNames(), err, r.cfg.publicationName(), r.StartAfresh())
}

func (r *reader) stream(ctx context.Context) error {
	c, err := r.connectToLog(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := r.enableFailover(ctx, c); err != nil {
		return err
	}
	if err := r.requestLog(ctx, c, r.replayStart()); err != nil {
		return err
	}
	confirmed, err := r.checkSlotAside(ctx) // the server starts at a later position without a word
	if err != nil {
		return err
	}
	d := &decoder{reader: r, tables: map[uint32]*loggedTable{}, replay: r.newReplay(confirmed)}
	d.verified.Store(d.replay == nil)
	defer r.heldBack.Here()
	alive, cancel := context.WithCancel(ctx)
	told := make(chan struct{})
	go func() {
		defer close(told)
		for d.tell(alive, c.PgConn) == nil && clock.Sleep(alive, r.Clock, tellEvery) == nil {
			r.watch.due.Store(true)
		}
	}()
	defer func() {
		cancel()
		<-told
	}()
	r.watch.due.Store(true)
	for {
		m, sent, err := r.receive(ctx, c)
		switch {
		case err != nil:
		case m != nil:
			err = d.decode(ctx, m)
		default:
			err = d.keepalive(ctx, sent)
		}
		if err != nil {
			return err
		}
	}
}

func (r *reader) requestLog(ctx context.Context, c *session, from pglogrepl.LSN) error {
	publication := strings.ReplaceAll(r.server.Quote(r.cfg.publicationName()), "'", "''")
	return pglogrepl.StartReplication(ctx, c.PgConn, r.cfg.slot, from, pglogrepl.StartReplicationOptions{
		Mode: pglogrepl.LogicalReplication, PluginArgs: []string{"proto_version '1'", "publication_names '" + publication + "'"},
	})
}

// receive returns the next message of the log. For a keepalive that is nil, and sent is how far the server has got.
func (r *reader) receive(ctx context.Context, c *session) (_ pglogrepl.Message, sent pglogrepl.LSN, err error) {
	for {
		m, err := c.ReceiveMessage(ctx)
		if err != nil {
			return nil, 0, err
		}
		switch m := m.(type) {
		case *pgproto3.ErrorResponse:
			return nil, 0, pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone:
			return nil, 0, errors.New("the server has ended the log")
		case *pgproto3.CopyData:
			return r.parse(m.Data)
		case *pgproto3.NoticeResponse, *pgproto3.ParameterStatus: // they say nothing about rows
		case *pgproto3.CommandComplete:
			return nil, 0, errors.New("the server is shutting down")
		default:
			return nil, 0, fmt.Errorf("the server sent an unexpected %T within the log", m)
		}
	}
}

// tell tells the server how far checkpoints are, which is what it may forget.
func (d *decoder) tell(ctx context.Context, c *pgconn.PgConn) error {
	status := pglogrepl.StandbyStatusUpdate{ReplyRequested: true} // the position 0 confirms nothing
	if d.verified.Load() {
		status.WALWritePosition = pglogrepl.LSN(d.durable.Load())
	}
	return pglogrepl.SendStandbyStatusUpdate(ctx, c, status)
}

func (r *reader) parse(data []byte) (_ pglogrepl.Message, sent pglogrepl.LSN, err error) {
	switch {
	case len(data) > 0 && data[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
		k, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		return nil, k.ServerWALEnd, err
	case len(data) > 0 && data[0] == pglogrepl.XLogDataByteID:
		x, err := pglogrepl.ParseXLogData(data[1:])
		if err != nil || len(x.WALData) == 0 {
			return nil, 0, r.unknown(data)
		}
		m, err := pglogrepl.Parse(x.WALData)
		if err != nil {
			return nil, 0, r.unknown(x.WALData)
		}
		return m, 0, nil
	}
	return nil, 0, r.unknown(data)
}

// keepalive moves the position past the changes of other tables.
func (d *decoder) keepalive(ctx context.Context, sent pglogrepl.LSN) error {
	if err := d.replayedUpTo(sent); err != nil {
		return err
	}
	d.Dry()
	if err := d.noteStall(ctx, sent); err != nil || d.open || d.replay != nil {
		return err
	}
	return d.advance(ctx, max(sent, parseLSN(d.At.At)), changes.Moment{Micros: d.Env.Now()})
}

// stalledAfter is the number of keepalives without progress, about one a second, after which the cause is looked up.
const stalledAfter = 5

// noteStall tells people if the server holds the log back for a standby. To the source that looks like an idle server.
func (d *decoder) noteStall(ctx context.Context, sent pglogrepl.LSN) error {
	if sent != d.sent {
		d.sent, d.stalled = sent, 0
		d.heldBack.Here()
	}
	d.stalled++
	if d.stalled%stalledAfter != 0 {
		return nil
	}
	aside, err := d.Aside(ctx)
	if err != nil {
		return err
	}
	waits, err := one(ctx, aside.(*session), `SELECT true FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid
		WHERE slot_name = $1 AND wait_event = 'WaitForStandbyConfirmation'`, d.cfg.slot)
	if waits == "t" {
		d.heldBack.Say("PostgreSQL sends no changes until the standbys in its setting synchronized_standby_slots have them: " +
			"start the standby, or remove it from that setting")
	}
	return err
}

// Awaits implements spi.Awaiting.
func (r *reader) Awaits() string { return cmp.Or(r.Reader.Awaits(), r.heldBack.Awaits()) }

// unknown stops the job at a message that it does not understand.
func (r *reader) unknown(message []byte) error {
	return changes.Stop("the log of %s has a message that Weir does not understand, %.20q: report it with the server's version", r.tableNames(), message)
}

// advance hands on everything before a position between two transactions. It returns changes.ErrReplaced if a table
// needs a snapshot.
func (r *reader) advance(ctx context.Context, to pglogrepl.LSN, at changes.Moment) error {
	if to >= parseLSN(r.At.History.Ahead) {
		r.At.History.Ahead = ""
	}
	if r.watch.resnapshotStale() { // some changes were left out, so no checkpoint may come before the snapshot begins
		r.At.At = to.String()
		if err := r.Hand(at.Micros, "log "+r.At.At, true); err != nil {
			return err
		}
		return changes.ErrReplaced
	}
	if err := r.Moved(to.String(), at); err != nil {
		return err
	}
	return r.watch.poll(ctx)
}
