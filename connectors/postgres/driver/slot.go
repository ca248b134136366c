package driver

import (
	"context"
	"fmt"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
)

const startAfresh = "start the job without its state (--fresh), which takes a new snapshot, " +
	"so its views lose the history of changes"

// tableNames names the tables of the source for a message.
func (r *reader) tableNames() string {
	if len(r.Tables) == 1 {
		return "table " + r.Tables[0]
	}
	return "tables " + strings.Join(r.Tables, ", ")
}

// checkSlot refuses a position from which the slot cannot deliver the log.
func (r *reader) checkSlot(ctx context.Context, c *session) error {
	slots, err := query(ctx, c, `SELECT coalesce(wal_status, ''), confirmed_flush_lsn, pg_current_wal_lsn() FROM pg_replication_slots WHERE slot_name = $1`, r.cfg.slot)
	if err != nil {
		return err
	}
	var why string
	switch at := parseLSN(r.At.At); {
	case len(slots) == 0:
		why = fmt.Sprintf("slot %s is gone, and with it the log since the checkpoint:", r.cfg.slot)
	case string(slots[0][0]) == "lost":
		why = fmt.Sprintf("the server has deleted the log that slot %s kept, because it exceeded max_slot_wal_keep_size:", r.cfg.slot)
	case slots[0][1] == nil || parseLSN(string(slots[0][1])) > at:
		why = fmt.Sprintf("the job is at %s of the log, but slot %s begins later, because it was recreated or a later checkpoint was completed: restore that one, or", at, r.cfg.slot)
	case parseLSN(string(slots[0][2])) < at:
		why = fmt.Sprintf("the job is at %s of the log, which ends at %s, so the server was set back to an older state:", at, slots[0][2])
	default:
		return nil
	}
	return changes.Stop("changes of %s would be missed: %s %s", r.tableNames(), why, startAfresh)
}

func (r *reader) checkSlotAside(ctx context.Context) error {
	c, err := r.Aside(ctx)
	if err != nil {
		return err
	}
	return r.checkSlot(ctx, c.(*session))
}

// slot prepares the snapshots that are due: afterwards, every change that they lack is in the slot's log. A job that
// begins gets a new slot, for which open transactions have to end first.
func (r *reader) slot(ctx context.Context) error {
	if r.At.At != "" && len(r.watch.uncopied()) == 0 {
		return nil
	}
	c, err := r.server.connect(ctx, false)
	if err != nil {
		return err
	}
	defer c.Close()
	if r.recorded { // another cluster may have started at the same time
		if err := r.claim().check(ctx, c); err != nil {
			return err
		}
	}
	republished, err := r.watch.prepareSnapshot(ctx, c)
	if err != nil {
		return err
	}
	if r.At.At != "" {
		if !republished {
			return nil
		}
		return r.server.outlast(ctx, c) // what writes to a table that is new in the publication may not be in the log
	}
	if _, err := query(ctx, c, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1`, r.cfg.slot); err != nil {
		return fmt.Errorf("slot %s is of an earlier start of the job: %w", r.cfg.slot, err)
	}
	if _, err := query(ctx, c, `SET lock_timeout = 0`); err != nil { // it holds no lock while it waits
		return err
	}
	lsn, err := one(ctx, c, `SELECT lsn FROM pg_create_logical_replication_slot($1, 'pgoutput')`, r.cfg.slot)
	if code(err) == "42501" {
		return changes.Stop("user %s may not read the log: ALTER ROLE %[1]s REPLICATION lets it: %w", r.cfg.server.User, err)
	}
	if err == nil && !r.recorded {
		r.claim().writeReceipt(lsn)
	}
	r.At.At = lsn
	return err
}
