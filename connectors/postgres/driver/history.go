package driver

// This file decides whether a server's history contains the position of a source. After a failover or a restore it may
// not, and the server would still accept the position and send whatever its own log has there. Four facts must agree:
//
//  1. The system identifier is the same (checkTimeline).
//  2. The source's timeline is the server's, or an ancestor that was left after the position (checkTimeline).
//  3. The log reaches the position, and the slot does not begin after it (checkSlot).
//  4. The log ends, before the position, with the transaction that the source has read last (replay).
//
// The fourth catches a restore from a disk copy, which keeps the timeline. The copy has the slot as it was then, so the
// server can send everything that it has written since:
//
//	read before the restore:   ... T7 T8 T9 |          the copy was made after T7
//	log after the restore:     ... T7 U1 U2 | U3 ...   the source asks for T9 again, and gets U2 or nothing
//
// Invariant: the source confirms no position to the server until all four hold. Confirming would move the slot past the
// evidence, and the next attempt would find nothing wrong.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/failpoint"
)

// errStandby is not final, because the address of the primary may lead to its successor a moment before the promotion.
var errStandby = errors.New("the server is a standby: connect to the primary, or promote this server")

// A timeline is one branch in the history of a server.
type timeline struct {
	id         int32
	start, end pglogrepl.LSN // end is 0 for the server's current timeline
}

// parseTimelines returns the ancestors in the history file of a timeline, followed by that timeline. Each line of the
// file has an ancestor, the position at which it was left, and a reason.
func parseTimelines(current int32, file string) ([]timeline, error) {
	var all []timeline
	var start pglogrepl.LSN
	for line := range strings.Lines(file) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		id, err := strconv.ParseInt(fields[0], 10, 32)
		if err != nil || len(fields) < 2 || parseLSN(fields[1]) == 0 {
			return nil, changes.Stop("the history file of timeline %d has the line %q, which Weir does not understand", current, line)
		}
		all = append(all, timeline{int32(id), start, parseLSN(fields[1])})
		start = parseLSN(fields[1])
	}
	return append(all, timeline{id: current, start: start}), nil
}

// divergence returns why some timelines do not contain what a source has read up to a position, or "" if they do.
func divergence(timelines []timeline, h changes.History, read pglogrepl.LSN) string {
	current := timelines[len(timelines)-1].id
	for _, t := range timelines {
		// A start of 0 is unknown or that of the first timeline.
		otherBranch := t.start != 0 && h.TimelineStart != "" && t.start != parseLSN(h.TimelineStart)
		switch {
		case t.id != h.Timeline || otherBranch:
		case t.end != 0 && t.end < read:
			return fmt.Sprintf("the job has read timeline %d up to %s, but the server left that timeline at %s, "+
				"in a failover or a restore, and is now on timeline %d", h.Timeline, read, t.end, current)
		default:
			return ""
		}
	}
	return fmt.Sprintf("the job has read timeline %d, which is not in the history of the server's timeline %d "+
		"after a failover or a restore", h.Timeline, current)
}

// timelines returns the history of a server, given a replication connection.
func (s *server) timelines(ctx context.Context, c *session, current int32) ([]timeline, error) {
	if current == 1 {
		return parseTimelines(current, "")
	}
	file, err := pglogrepl.TimelineHistory(ctx, c.PgConn, current)
	if s.Lasting(err) { // a managed service may deny the command, which leaves only the current timeline known
		s.log.Warn(who+": the server does not tell its timeline history, so a failover will stop the job", "error", err)
		err = nil
	}
	if err != nil {
		return nil, err
	}
	return parseTimelines(current, string(file.Content))
}

// horizon returns the position up to which the job has seen the effects of the log.
func (r *reader) horizon() pglogrepl.LSN {
	seen := max(parseLSN(r.At.At), parseLSN(r.At.History.Ahead))
	if r.open { // some of its rows may have been handed on, and its commit record begins at FinalLSN
		seen = max(seen, r.tx.FinalLSN+1)
	}
	return seen
}

// noteQuery records that rows were just read from a table. They may reflect changes that the log has not delivered yet,
// and that a failover could therefore lose unnoticed.
func (r *reader) noteQuery(ctx context.Context, c *session) (err error) {
	// Not the insert position: an ordinary crash loses the end of that, and with it no committed transaction.
	written, err := one(ctx, c, `SELECT pg_current_wal_lsn()`)
	if parseLSN(written) > parseLSN(r.At.History.Ahead) {
		r.At.History.Ahead = written
	}
	return err
}

// checkTimeline refuses the server behind a replication connection if it lacks what the source has read. Otherwise it
// moves the position to the server's timeline.
func (r *reader) checkTimeline(ctx context.Context, c *session) error {
	standby, err := c.simple(ctx, `SELECT pg_is_in_recovery()`)
	if err != nil {
		return err
	}
	if standby == "t" {
		return errStandby
	}
	system, err := pglogrepl.IdentifySystem(ctx, c.PgConn)
	if err != nil {
		return err
	}
	if r.At.System != "" && r.At.System != system.SystemID {
		return r.Diverged(fmt.Sprintf("the checkpoint is of the server %s, and this is another one, %s", r.At.System, system.SystemID))
	}
	timelines, err := r.server.timelines(ctx, c, system.Timeline)
	if err != nil {
		return err
	}
	h := &r.At.History
	why := divergence(timelines, *h, r.horizon())
	if why != "" && h.Timeline != 0 && !failpoint.Off(failpoint.DatabaseHistory) {
		return r.Diverged(why)
	}
	r.At.System, h.Timeline, h.TimelineStart = system.SystemID, system.Timeline, ""
	if start := timelines[len(timelines)-1].start; start != 0 {
		h.TimelineStart = start.String()
	}
	return nil
}

// connectToLog opens a replication connection to a server that passes checkTimeline.
func (r *reader) connectToLog(ctx context.Context) (*session, error) {
	c, err := r.server.connect(ctx, true)
	if err != nil {
		return nil, err
	}
	if err := r.checkTimeline(ctx, c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// A replay compares the log before the source's position with what the source has read there. It begins at the last
// transaction that was read, so the server sends at most one transaction twice.
type replay struct {
	until    pglogrepl.LSN       // the source's position
	want     changes.Transaction // which the log must have, and nothing else; no ID if it must have nothing
	skipping bool                // the messages are those of the repeated transaction
}

// replayStart returns where the log is requested.
func (r *reader) replayStart() pglogrepl.LSN {
	h, publication := &r.At.History, r.cfg.publicationName()
	// Another publication has other transactions, so there is nothing to compare then.
	if h.Last.From == "" || h.Publication != publication || failpoint.Off(failpoint.DatabaseHistory) {
		h.Last, h.Publication = changes.Transaction{From: r.At.At}, publication
	}
	return parseLSN(h.Last.From)
}

// newReplay returns the comparison for a slot that has been confirmed up to a position, or nil if there is none to make.
func (r *reader) newReplay(confirmed pglogrepl.LSN) *replay {
	p := &replay{until: parseLSN(r.At.At)}
	last := r.At.History.Last
	switch from := parseLSN(last.From); {
	case max(from, confirmed) >= p.until:
		return nil
	case confirmed <= from:
		p.want = last
	}
	// Otherwise the source itself has confirmed that transaction to this slot, so the server has it.
	return p
}

func transactionOf(m *pglogrepl.BeginMessage) changes.Transaction {
	return changes.Transaction{From: m.FinalLSN.String(), ID: strconv.FormatUint(uint64(m.Xid), 10), Micros: m.CommitTime.UnixMicro()}
}

// replayed reports whether a message belongs to the log before the position, and must therefore not be applied.
func (d *decoder) replayed(m pglogrepl.Message) (bool, error) {
	p := d.replay
	if p == nil {
		return false, nil
	}
	begin, begins := m.(*pglogrepl.BeginMessage)
	switch {
	case p.skipping:
		p.skipping = m.Type() != pglogrepl.MessageTypeCommit
	case !begins:
		return false, d.unknown([]byte{byte(m.Type())})
	case begin.FinalLSN >= p.until:
		return false, d.replayedUpTo(begin.FinalLSN)
	case transactionOf(begin) != p.want:
		return false, d.Diverged(fmt.Sprintf("the job has read the log up to %s, but has never seen the server's "+
			"transaction at %s, so the server was restored from a backup and has another history", p.until, begin.FinalLSN))
	default:
		p.want, p.skipping = changes.Transaction{}, true
	}
	return true, nil
}

// replayedUpTo is called when the server has sent everything before a position.
func (d *decoder) replayedUpTo(sent pglogrepl.LSN) error {
	if d.replay == nil || sent < d.replay.until {
		return nil
	}
	if want := d.replay.want; want.ID != "" {
		return d.Diverged(fmt.Sprintf("the server's log lacks the transaction that the job has read at %s, "+
			"so the server was restored from a backup and has another history", want.From))
	}
	d.replay = nil
	d.verified.Store(true)
	return nil
}

// probeHistory makes the checks of this file for a job that is not running, and changes nothing.
func (r *reader) probeHistory(ctx context.Context) error {
	c, err := r.connectToLog(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	// A job that is reading its slot has passed the checks, and may be ahead of its checkpoint.
	state, err := r.server.ask(ctx, `SELECT confirmed_flush_lsn || ' ' || pg_current_wal_lsn()
		FROM pg_replication_slots WHERE slot_name = $1 AND NOT active`, r.cfg.slot)
	confirmed, end, idle := strings.Cut(state, " ")
	if !idle {
		return err
	}
	if parseLSN(end) < r.horizon() {
		return r.Diverged(r.endsEarlier(end))
	}
	from := r.replayStart()
	d := &decoder{reader: r, replay: r.newReplay(parseLSN(confirmed))}
	if d.replay == nil {
		return nil
	}
	err = r.requestLog(ctx, c, from)
	for err == nil && d.replay != nil {
		var m pglogrepl.Message
		var sent pglogrepl.LSN
		m, sent, err = r.receive(ctx, c)
		switch m.(type) {
		case nil:
			err = cmp.Or(err, d.replayedUpTo(sent))
		case *pglogrepl.RelationMessage, *pglogrepl.TypeMessage, *pglogrepl.OriginMessage:
		default:
			_, err = d.replayed(m)
		}
	}
	if code(err) == objectInUse { // the job has started meanwhile
		return nil
	}
	return err
}

const objectInUse = "55006"

func (r *reader) endsEarlier(end string) string {
	return fmt.Sprintf("the job has read up to %s of the log, which ends at %s, so the server was set back to an older state", r.horizon(), end)
}
