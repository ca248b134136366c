package driver

import (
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
	return changes.Stop("the log of %s cannot be read (%w): see that publication %s exists, and %s", r.tableNames(), err, r.cfg.publicationName(), startAfresh)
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
	if err := pglogrepl.StartReplication(ctx, c.PgConn, r.cfg.slot, r.replayStart(), pglogrepl.StartReplicationOptions{
		Mode: pglogrepl.LogicalReplication, PluginArgs: []string{"proto_version '1'", "publication_names '" + strings.ReplaceAll(r.server.Quote(r.cfg.publicationName()), "'", "''") + "'"},
	}); err != nil {
		return err
	}
	confirmed, err := r.checkSlotAside(ctx) // the server starts at a later position without a word
	if err != nil {
		return err
	}
	d := &decoder{reader: r, tables: map[uint32]*loggedTable{}, replay: r.newReplay(confirmed)}
	d.verified.Store(d.replay == nil)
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
		m, err := c.ReceiveMessage(ctx)
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *pgproto3.ErrorResponse:
			return pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone:
			return errors.New("the server has ended the log")
		case *pgproto3.CopyData:
			if err := r.message(ctx, m.Data, d); err != nil {
				return err
			}
		case *pgproto3.NoticeResponse, *pgproto3.ParameterStatus: // they say nothing about rows
		case *pgproto3.CommandComplete:
			return errors.New("the server is shutting down")
		default:
			return fmt.Errorf("the server sent an unexpected %T within the log", m)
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

// message handles one of the log's connection.
func (r *reader) message(ctx context.Context, data []byte, d *decoder) error {
	switch {
	case len(data) > 0 && data[0] == pglogrepl.PrimaryKeepaliveMessageByteID:
		k, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err == nil && d.replay != nil && k.ServerWALEnd >= d.replay.until {
			err = d.endReplay()
		}
		if r.Dry(); err != nil || r.open || d.replay != nil {
			return err
		}
		return r.advance(ctx, max(k.ServerWALEnd, parseLSN(r.At.At)), changes.Moment{Micros: r.Env.Now()})
	case len(data) > 0 && data[0] == pglogrepl.XLogDataByteID:
		x, err := pglogrepl.ParseXLogData(data[1:])
		if err != nil || len(x.WALData) == 0 {
			return r.unknown(data)
		}
		m, err := pglogrepl.Parse(x.WALData)
		if err != nil {
			return r.unknown(x.WALData)
		}
		return d.decode(ctx, m)
	}
	return r.unknown(data)
}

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
