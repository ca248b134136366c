package driver

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// startsXA tells whether a GTID event starts an XA transaction. MariaDB has a flag for this instead of XA START.
func startsXA(e *replication.BinlogEvent) bool {
	const preparedXA = 64
	m, ok := e.Event.(*replication.MariadbGTIDEvent)
	return ok && m.Flags&preparedXA != 0
}

// onePhase tells whether an XA_PREPARE event stands for XA COMMIT ... ONE PHASE.
func onePhase(e *replication.BinlogEvent) bool { return e.RawData[replication.EventHeaderSize] != 0 }

// commitPrepared applies an XA transaction. The log has its rows where it was prepared, and its outcome as a later
// transaction.
func (r *reader) commitPrepared(ctx context.Context, xid string) error {
	r.tx.resolves = xid
	exposed, err := r.exposed()
	if err != nil {
		return err
	}
	if exposed == "" {
		return r.end(ctx)
	}
	if _, known := r.prepared[xid]; !known {
		if err := r.findPrepared(ctx, xid); err != nil {
			return err
		}
	}
	r.tx.buffer = r.prepared[xid]
	return r.commit(ctx)
}

// findPrepared searches the log's files, newest first, for an XA transaction that was prepared before the position at
// which the source started.
func (r *reader) findPrepared(ctx context.Context, xid string) error {
	c, err := r.session(ctx)
	if err != nil {
		return err
	}
	files, err := c.all(ctx, "SHOW BINARY LOGS")
	if err != nil {
		return err
	}
	current := slices.IndexFunc(files, func(row []string) bool { return row[0] == r.file })
	for i := current; i >= 0; i-- {
		pending, err := r.pendingIn(ctx, files[i][0])
		if err != nil {
			return err
		}
		if i == current { // these are all still pending, and need no search of their own
			maps.Copy(r.prepared, pending)
		}
		if b, found := pending[xid]; found {
			r.prepared[xid] = b
			return nil
		}
	}
	return changes.Stop("XA transaction %s may have changed table %s, and the file of the binary log that had its rows was deleted: %s", xid, r.tableList(), fresh)
}

// errSearched ends the search of a file.
var errSearched = errors.New("the file was searched")

// pendingIn returns the XA transactions that a file prepares and does not resolve before the current transaction.
func (r *reader) pendingIn(ctx context.Context, file string) (map[string]buffer, error) {
	syncer := r.syncer(1)
	defer syncer.Close()
	log, err := syncer.StartSync(mysql.Position{Name: file, Pos: 4})
	if err != nil {
		return nil, err
	}
	pending := map[string]buffer{}
	var b buffer
	err = r.each(ctx, log, func(e *replication.BinlogEvent) error {
		switch m := e.Event.(type) {
		case *replication.RotateEvent:
			if string(m.NextLogName) != file {
				return errSearched
			}
		case gtidEvent:
			if set, err := m.GTIDNext(); err == nil && set.String() == r.tx.gtid {
				return errSearched
			}
			b = buffer{xa: startsXA(e)}
		case *replication.RowsEvent:
			if b.xa && r.matters(m.Table) {
				b.hold(e)
			}
		case *replication.QueryEvent:
			verb, argument := controlOf(m)
			b.control(verb, argument)
			if verb == xaCommit || verb == xaRollback {
				delete(pending, argument)
			}
			if verb == "" && b.xa {
				b.hold(e)
			}
		default:
			if e.Header.EventType == replication.XA_PREPARE_LOG_EVENT && !onePhase(e) {
				pending[b.xid] = b
				b = buffer{}
			}
		}
		return r.countMemory(totalBytes(pending) + b.bytes)
	})
	if !errors.Is(err, errSearched) {
		return nil, err
	}
	return pending, nil
}
