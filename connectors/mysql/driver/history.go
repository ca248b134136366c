package driver

// This file decides whether a server has everything that a source has read. After a failover or a restore it may not.
//
//  1. The server has executed all transactions of the position and of the snapshots that are still ahead of it.
//  2. Its binary log has the transaction that the source has read last, with the same commit time. A server that was
//     restored from a disk copy gives the lost GTIDs to new transactions, so the first check passes after some writes.

import (
	"context"
	"errors"
	"strconv"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/failpoint"
)

// withHistory returns a step that first checks the server, unless no connection has broken since the last check.
func (r *reader) withHistory(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := r.session(ctx)
		if err == nil && !r.verified {
			err = r.checkHistory(ctx, c)
		}
		if err == nil {
			err = step(ctx)
		}
		r.verified = err == nil || errors.Is(err, changes.ErrReplaced)
		return err
	}
}

func (r *reader) checkHistory(ctx context.Context, c *session) error {
	last := r.At.History.Last
	if r.tx.gtid != "" && r.tx.gtid != last.ID { // the connection broke within it, and some rows may have been handed on
		last = r.tx.identity
		last.From = r.At.At
	}
	read := []string{r.At.Until, last.ID}
	for _, part := range r.At.Parts {
		read = append(read, part.Seen)
	}
	if c.flavor == mysql.MySQLFlavor { // MariaDB checks the position when the log is requested, and may have dropped a domain
		read = append(read, r.At.At)
	}
	for _, set := range read {
		has, err := c.hasExecuted(ctx, set)
		if err != nil {
			return err
		}
		if !has {
			return r.Diverged("the server lacks transactions that were already read, so it is another server, a lagging replica or an older backup")
		}
	}
	id, err := c.one(ctx, "SELECT @@server_id")
	if err != nil {
		return err
	}
	number, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return err
	}
	r.serverID = uint32(number)
	if last.ID == "" || failpoint.Off(failpoint.DatabaseHistory) {
		return nil
	}
	return r.compareLast(ctx, last)
}

// hasExecuted reports whether the server has committed a set of transactions.
func (s *session) hasExecuted(ctx context.Context, text string) (bool, error) {
	if text == "" || text == noTransactions {
		return true, nil
	}
	set, err := parseGTIDs(s.flavor, text)
	if err != nil {
		return false, nil // they are those of the other kind of server
	}
	if s.flavor == mysql.MySQLFlavor {
		return s.awaits(ctx, text)
	}
	executed, err := s.executed(ctx)
	if err != nil {
		return false, err
	}
	all, err := parseGTIDs(s.flavor, executed)
	return err == nil && all.Contain(set), err
}

// identify returns what tells the transaction of a GTID event from another one with the same GTID, without its position.
func (r *reader) identify(e *replication.BinlogEvent, gtid string) changes.Transaction {
	if m, ok := e.Event.(*replication.GTIDEvent); ok && m.OriginalCommitTimestamp != 0 { // all replicas keep this time
		return changes.Transaction{ID: gtid, Micros: int64(m.OriginalCommitTimestamp)}
	}
	return changes.Transaction{ID: gtid, Micros: int64(e.Header.Timestamp) * 1e6, Server: r.serverID}
}

// compareLast requests the last transaction that was read again, and stops the job if the server has another one.
func (r *reader) compareLast(ctx context.Context, last changes.Transaction) error {
	from, err := parseGTIDs(r.server.flavor, last.From)
	if err != nil {
		return err
	}
	wanted, err := parseGTIDs(r.server.flavor, last.ID)
	if err != nil {
		return err
	}
	syncer := r.syncer(2)
	defer syncer.Close()
	log, err := syncer.StartSyncGTID(from)
	if err != nil {
		return err
	}
	err = r.each(ctx, log, func(e *replication.BinlogEvent) error {
		m, ok := e.Event.(gtidEvent)
		if !ok {
			return nil
		}
		set, err := m.GTIDNext()
		if err != nil || !set.Contain(wanted) { // a replica may have other transactions first
			return nil
		}
		now := r.identify(e, set.String())
		if now.ID == last.ID && now.Server == last.Server && now.Micros != last.Micros {
			return r.Diverged("the server's transaction " + last.ID + " is not the one that was read, " +
				"so the server was restored from a backup and has another history")
		}
		return errSearched
	})
	if isCode(err, mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG) { // as after a long time without writes
		r.Env.Log.Warn(who+": the binary log no longer has the last transaction that was read, so a restore of the server "+
			"cannot be ruled out", "transaction", last.ID)
		return nil
	}
	if errors.Is(err, errSearched) {
		return nil
	}
	return err
}
