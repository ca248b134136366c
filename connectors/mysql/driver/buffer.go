package driver

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/jobmem"
)

// The statements that control transactions. The server writes them itself, always in this form.
const (
	begin      = "BEGIN"
	commit     = "COMMIT"
	rollback   = "ROLLBACK"
	savepoint  = "SAVEPOINT"
	rollbackTo = "ROLLBACK TO"
	xaStart    = "XA START"
	xaEnd      = "XA END"
	xaCommit   = "XA COMMIT"
	xaRollback = "XA ROLLBACK"
)

// controlOf splits a statement that controls a transaction. The verb is empty for any other.
func controlOf(q *replication.QueryEvent) (verb, argument string) {
	for _, verb := range []string{begin, commit, rollbackTo, rollback, savepoint, xaStart, xaEnd, xaCommit, xaRollback} {
		rest, ok := bytes.CutPrefix(q.Query, []byte(verb))
		if ok && (len(rest) == 0 || rest[0] == ' ') {
			return verb, strings.ToLower(strings.Trim(string(rest), " `\""))
		}
	}
	return "", ""
}

// savepointBytes limits what is buffered after a savepoint. Beyond it, rows are applied, and a rollback to the
// savepoint counts as an unlogged change.
const savepointBytes = 64 << 20

// A buffer holds events that the log may still take back. It has those of an XA transaction until its commit, and those
// after a savepoint: a transaction that also changed a non-transactional table logs the rows that it rolled back.
type buffer struct {
	events     []*replication.BinlogEvent
	bytes      int
	savepoints []mark
	xa         bool
	xid        string
	doubtful   bool // rows were rolled back that are not known exactly
}

// A mark is a savepoint with the number of events before it.
type mark struct {
	name   string
	events int
}

func (b *buffer) hold(e *replication.BinlogEvent) {
	b.events = append(b.events, e)
	b.bytes += len(e.RawData)
}

var heldEvents = jobmem.Use{
	What: "transactions that may still be rolled back",
	Cure: "A restart reads them again. Keep XA transactions smaller and " + spec.NewSnapshot,
}

func totalBytes(buffers map[string]buffer) (n int) {
	for _, b := range buffers {
		n += b.bytes
	}
	return n
}

// countMemory counts the prepared transactions, and so many bytes of other events.
func (r *reader) countMemory(bytes int) error {
	return r.memory.Resize(int64(totalBytes(r.prepared) + bytes))
}

// control applies what a statement of controlOf means for the buffer.
func (b *buffer) control(verb, argument string) {
	switch verb {
	case xaStart:
		b.xa = true
	case xaEnd:
		b.xid = argument
	case savepoint:
		b.savepoints = append(b.savepoints, mark{argument, len(b.events)})
	case rollbackTo:
		for i, m := range slices.Backward(b.savepoints) {
			if m.name == argument {
				// Statements stay, because they may have changed tables that cannot roll back.
				kept := slices.DeleteFunc(b.events[m.events:], func(e *replication.BinlogEvent) bool {
					_, isRows := e.Event.(*replication.RowsEvent)
					return isRows
				})
				b.events, b.savepoints = b.events[:m.events+len(kept)], b.savepoints[:i+1]
				return
			}
		}
		b.doubtful = true
	}
}
