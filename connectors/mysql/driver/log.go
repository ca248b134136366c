package driver

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// A transaction is the group of events under one GTID.
type transaction struct {
	buffer
	gtid     string
	identity changes.Transaction
	at       changes.Moment
	open     bool
	explicit bool   // a commit ends it; otherwise its one statement does
	resolves string // the XA transaction that it commits or rolls back

	applied  map[*changes.Relation]bool // tables whose rows were passed on
	stale    map[string]string          // tables that need a new snapshot, and why
	cascaded bool                       // a foreign key is among the reasons
	revive   bool                       // a table that is not followed may be back
}

// syncer returns a connection for reading the log. Those of one source that are open together need different numbers.
func (r *reader) syncer(number uint32) *replication.BinlogSyncer {
	// The server disconnects a reader when another one with its id connects, so the id differs between clusters.
	number ^= crc32.ChecksumIEEE([]byte(r.Env.Settings["cluster.store"])) >> 1
	return replication.NewBinlogSyncer(replication.BinlogSyncerConfig{
		ServerID: 1<<31 | crc32.ChecksumIEEE([]byte(string(r.Env.Pipeline)+"/"+string(r.Env.Operator))) ^ number, Flavor: r.server.flavor,
		Host: r.cfg.host, Port: r.cfg.port, User: r.cfg.login.Reveal(), Password: r.cfg.password.Reveal(), TLSConfig: r.cfg.tls.current(),
		TimestampStringLocation: time.UTC, RenderJSONAsMySQLText: true, DisableRetrySync: true, HeartbeatPeriod: 10 * time.Second, ReadTimeout: time.Minute, Logger: r.Env.Log,
		DiscardGTIDSet: true, VerifyChecksum: true, RowsEventDecodeFunc: deferDecoding,
		EventCacheCount: 256, // events that are read ahead, each of which has at least one whole row
	})
}

// follow reads the log until the connection breaks or a table needs a snapshot.
func (r *reader) follow(ctx context.Context) error {
	err := r.prepare(ctx)
	if err != nil {
		return err
	}
	r.position, err = parseGTIDs(r.server.flavor, r.At.At)
	if err != nil {
		return changes.Stop("the position %q of table %s does not belong to this kind of server: %s", r.At.At, r.tableList(), fresh)
	}
	syncer := r.syncer(0)
	defer syncer.Close()
	log, err := syncer.StartSyncGTID(r.position.Clone())
	if err != nil {
		return err
	}
	defer r.memory.Release()
	r.tx.open = false
	r.Dry()
	return r.each(ctx, log, func(e *replication.BinlogEvent) error { return r.event(ctx, e) })
}

// prepare reads what the log does not tell.
func (r *reader) prepare(ctx context.Context) error {
	c, err := r.session(ctx)
	if err != nil {
		return err
	}
	if r.charsets == nil {
		r.charsets, err = loadCharsets(ctx, c)
	}
	if err != nil {
		return err
	}
	if err := r.revive(ctx); err != nil {
		return err
	}
	return r.loadForeignKeys(ctx)
}

// each passes the events of a log to handle, those of compressed transactions one by one, until there is an error.
func (r *reader) each(ctx context.Context, log *replication.BinlogStreamer, handle func(*replication.BinlogEvent) error) error {
	checksum := false
	for {
		e, err := log.GetEvent(ctx)
		if isCode(err, mysql.ER_MASTER_FATAL_ERROR_READING_BINLOG) {
			return changes.Stop("the server cannot send the binary log for table %s from the checkpoint on (%w). Its files were deleted (binlog_expire_logs_seconds), or it was restored to an older state: %s", r.tableList(), err, fresh)
		}
		if bad, ok := errors.AsType[*replication.EventError](err); ok {
			return r.unreadable(bad.Header.EventType)
		}
		if err != nil {
			return err
		}
		events := []*replication.BinlogEvent{e}
		switch m := e.Event.(type) {
		case *replication.FormatDescriptionEvent:
			checksum = m.ChecksumAlgorithm == replication.BINLOG_CHECKSUM_ALG_CRC32
		case *replication.ExecuteLoadQueryEvent:
			e.Event = loadStatement(e.RawData, m, checksum)
		case *replication.TransactionPayloadEvent:
			events = m.Events
		}
		for _, e := range events {
			if err := handle(e); err != nil {
				return err
			}
		}
	}
}

func (r *reader) unreadable(kind replication.EventType) error {
	return changes.Stop("the binary log has an event of type %d (%s) that Weir cannot read and that may change table %s: %s", kind, kind, r.tableList(), fresh)
}

// loadStatement returns the text of a LOAD DATA in statement format, which the library does not decode.
func loadStatement(raw []byte, m *replication.ExecuteLoadQueryEvent, checksum bool) *replication.QueryEvent {
	const fixed = replication.EventHeaderSize + 26
	if checksum {
		raw = raw[:len(raw)-replication.BinlogChecksumLength]
	}
	schema := fixed + int(m.StatusVars)
	end := schema + int(m.SchemaLength)
	return &replication.QueryEvent{StatusVars: raw[fixed:schema], Schema: raw[schema:end], Query: raw[end+1:]}
}

// A gtidEvent starts a transaction.
type gtidEvent interface {
	GTIDNext() (mysql.GTIDSet, error)
}

// event handles one event of the log.
func (r *reader) event(ctx context.Context, e *replication.BinlogEvent) error {
	switch m := e.Event.(type) {
	case gtidEvent:
		return r.begin(ctx, e, m)
	case *replication.XIDEvent:
		return r.commit(ctx)
	case *replication.QueryEvent:
		return r.query(ctx, e, m)
	case *replication.RowsEvent:
		if !r.matters(m.Table) {
			return nil
		}
		return r.add(ctx, e)
	case *replication.RotateEvent:
		r.file = string(m.NextLogName)
		clear(r.shapes) // a restarted server reuses table ids
		return nil
	}
	switch e.Header.EventType {
	case replication.XA_PREPARE_LOG_EVENT:
		if onePhase(e) {
			return r.commit(ctx)
		}
		r.prepared[r.tx.xid] = r.tx.buffer
		return r.end(ctx)
	case replication.INCIDENT_EVENT:
		return changes.Stop("the server reports that changes are missing from its binary log, which may include those of table %s: %s", r.tableList(), fresh)
	case replication.FORMAT_DESCRIPTION_EVENT, replication.STOP_EVENT, replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2,
		replication.PREVIOUS_GTIDS_EVENT, replication.MARIADB_GTID_LIST_EVENT, replication.MARIADB_BINLOG_CHECKPOINT_EVENT,
		replication.MARIADB_START_ENCRYPTION_EVENT, replication.TRANSACTION_CONTEXT_EVENT, replication.VIEW_CHANGE_EVENT, replication.IGNORABLE_EVENT:
		return nil // these are about the log itself
	case replication.TABLE_MAP_EVENT, replication.ROWS_QUERY_EVENT, replication.MARIADB_ANNOTATE_ROWS_EVENT, replication.INTVAR_EVENT, replication.RAND_EVENT,
		replication.USER_VAR_EVENT, replication.BEGIN_LOAD_QUERY_EVENT, replication.APPEND_BLOCK_EVENT, replication.DELETE_FILE_EVENT:
		return nil // these accompany the rows or the statement that follows
	default:
		if e.Header.Flags&replication.LOG_EVENT_IGNORABLE_F != 0 {
			return nil
		}
		return r.unreadable(e.Header.EventType)
	}
}

func (r *reader) begin(ctx context.Context, e *replication.BinlogEvent, m gtidEvent) error {
	if e.Header.EventType == replication.ANONYMOUS_GTID_EVENT {
		return changes.Stop("the binary log has a transaction without a GTID, which may change table %s. Set gtid_mode = ON, then %s", r.tableList(), fresh)
	}
	if r.tx.open {
		return changes.Stop("transaction %s has no end in the binary log and may have changed table %s: %s", r.tx.gtid, r.tableList(), fresh)
	}
	set, err := m.GTIDNext()
	if err != nil {
		return r.unreadable(e.Header.EventType)
	}
	if r.keys.outdated {
		if err := r.loadForeignKeys(ctx); err != nil {
			return err
		}
	}
	gtid := set.String()
	version, err := strconv.ParseInt(gtid[strings.LastIndexAny(gtid, "-:")+1:], 10, 64)
	if err != nil { // MariaDB's numbers are unsigned
		version = r.tx.at.Version + 1
	}
	r.Reader.Open(gtid == r.tx.gtid)
	r.server.tx = set
	r.tx = transaction{
		gtid: gtid, identity: r.identify(e, gtid), at: changes.Moment{Version: version, Micros: int64(e.Header.Timestamp) * 1e6}, open: true,
		applied: map[*changes.Relation]bool{}, stale: map[string]string{},
	}
	if maria, ok := m.(*replication.MariadbGTIDEvent); ok {
		r.tx.explicit = !maria.IsStandalone()
	}
	r.tx.xa = startsXA(e)
	return nil
}

// query handles SQL text: the control of transactions, DDL, and DML in statement format.
func (r *reader) query(ctx context.Context, e *replication.BinlogEvent, q *replication.QueryEvent) error {
	verb, argument := controlOf(q)
	r.tx.control(verb, argument)
	switch verb {
	case begin, xaStart:
		r.tx.explicit = true
	case commit:
		return r.commit(ctx)
	case rollback:
		r.tx.events, r.tx.doubtful = nil, true
		return r.commit(ctx)
	case xaCommit:
		return r.commitPrepared(ctx, argument)
	case xaRollback:
		r.tx.resolves = argument
		return r.end(ctx)
	case savepoint, rollbackTo, xaEnd:
	default:
		err := r.add(ctx, e)
		if err != nil || r.tx.explicit {
			return err
		}
		return r.end(ctx)
	}
	return nil
}

// add applies rows or a statement, or buffers them while they may still be rolled back.
func (r *reader) add(ctx context.Context, e *replication.BinlogEvent) error {
	r.tx.hold(e)
	if r.tx.xa || len(r.tx.savepoints) > 0 && r.tx.bytes < savepointBytes {
		return r.countMemory(r.tx.bytes)
	}
	return r.flush(ctx)
}

// flush applies the buffered events.
func (r *reader) flush(ctx context.Context) error {
	events := r.tx.events
	r.tx.events, r.tx.savepoints, r.tx.bytes = nil, nil, 0
	for _, e := range events {
		var err error
		switch m := e.Event.(type) {
		case *replication.RowsEvent:
			err = r.changed(ctx, e.Header.EventType, *m)
		case *replication.QueryEvent:
			err = r.statement(ctx, e.Header, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) commit(ctx context.Context) error {
	err := r.flush(ctx)
	if r.tx.doubtful {
		for rel := range r.tx.applied {
			err = cmp.Or(err, r.unlogged(rel, "a transaction rolled back changes that were already logged"))
		}
	}
	if err != nil {
		return err
	}
	return r.end(ctx)
}

// end moves the position past the transaction. It returns changes.ErrReplaced if a table needs a snapshot.
func (r *reader) end(ctx context.Context) error {
	if err := r.position.Update(r.tx.gtid); err != nil {
		return err
	}
	r.tx.open = false
	r.At.History.Last = r.tx.identity
	r.At.History.Last.From = r.At.At
	delete(r.prepared, r.tx.resolves)
	if err := r.countMemory(0); err != nil {
		return err
	}
	if len(r.tx.stale) > 0 {
		return r.snapshotAgain(ctx)
	}
	err := r.Moved(r.position.String(), r.tx.at)
	if err != nil || !r.tx.revive {
		return err
	}
	return r.revive(ctx)
}
