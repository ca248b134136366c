package driver

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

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

// checkSlot refuses a position from which the slot cannot deliver the log. It returns the slot's own position.
func (r *reader) checkSlot(ctx context.Context, c *session) (confirmed pglogrepl.LSN, err error) {
	slots, err := query(ctx, c, `SELECT coalesce(wal_status, ''), confirmed_flush_lsn,
		CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn() END FROM pg_replication_slots WHERE slot_name = $1`, r.cfg.slot)
	if err != nil {
		return 0, err
	}
	var why string
	switch at := parseLSN(r.At.At); {
	case len(slots) == 0:
		why = fmt.Sprintf("slot %s is gone, and with it the log since the checkpoint, as after a restore or a failover to a standby that did not synchronize it:", r.cfg.slot)
	case slots[0][2] == nil:
		return 0, errStandby
	case string(slots[0][0]) == "lost":
		why = fmt.Sprintf("the server has deleted the log that slot %s kept, because it exceeded max_slot_wal_keep_size:", r.cfg.slot)
	case slots[0][1] == nil || parseLSN(string(slots[0][1])) > at:
		why = fmt.Sprintf("the job is at %s of the log, but slot %s begins later, because it was recreated or a later checkpoint was completed: restore that one, or", at, r.cfg.slot)
	case parseLSN(string(slots[0][2])) < r.horizon():
		why = r.endsEarlier(string(slots[0][2])) + ":"
	default:
		return parseLSN(string(slots[0][1])), nil
	}
	return 0, changes.Stop("changes of %s would be missed: %s %s", r.tableNames(), why, r.StartAfresh())
}

func (r *reader) checkSlotAside(ctx context.Context) (confirmed pglogrepl.LSN, err error) {
	c, err := r.Aside(ctx)
	if err != nil {
		return 0, err
	}
	return r.checkSlot(ctx, c.(*session))
}

// failoverVersion is the first version of PostgreSQL whose standbys can synchronize a slot.
const failoverVersion = 17

// enableFailover marks a slot for synchronization to standbys, if an earlier release has created it without that. A
// slot that the user has prepared stays as it is. c is a replication connection.
func (r *reader) enableFailover(ctx context.Context, c *session) error {
	if r.cfg.resumeSlot || c.olderThan(failoverVersion) {
		return nil
	}
	// The name of a slot has only letters, digits and underscores.
	marked, err := c.simple(ctx, "SELECT failover FROM pg_replication_slots WHERE slot_name = '"+r.cfg.slot+"'")
	if marked != "f" {
		return err
	}
	_, err = c.simple(ctx, "ALTER_REPLICATION_SLOT "+r.server.Quote(r.cfg.slot)+" (FAILOVER true)")
	if r.server.Lasting(err) {
		r.Env.Log.Warn(who+": the replication slot will not survive a failover", "slot", r.cfg.slot, "error", err)
		return nil
	}
	return err
}

// resumableSlot returns the position of an existing slot at which a job without a checkpoint starts, or "" if the job
// creates its slot. It changes nothing.
func (r *reader) resumableSlot(ctx context.Context, c *session) (string, error) {
	if !r.cfg.resumeSlot || r.At.At != "" || len(r.At.Tables) > 0 {
		return "", nil
	}
	slots, err := query(ctx, c, `SELECT plugin, wal_status, confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = $1`, r.cfg.slot)
	if err != nil {
		return "", err
	}
	if len(slots) == 0 {
		r.Env.Log.Warn(who+": there is no slot to resume, so the job creates it and starts now", "slot", r.cfg.slot)
		return "", nil
	}
	if string(slots[0][1]) == "lost" {
		r.Env.Log.Warn(who+": the server has deleted the log of the slot, so the job creates a new slot and starts now", "slot", r.cfg.slot)
		return "", nil
	}
	skip := fmt.Sprintf("to skip those changes, run SELECT pg_drop_replication_slot('%s')", r.cfg.slot)
	if plugin := string(slots[0][0]); plugin != "pgoutput" {
		return "", changes.Stop("slot %s holds changes for the plugin %q, and Weir reads only pgoutput: %s", r.cfg.slot, plugin, skip)
	}
	// The server decodes each change with the publication as it was then, so one that Weir creates now comes too late.
	published, _, err := r.ownTables(ctx, c)
	for _, rel := range r.There() {
		has := slices.ContainsFunc(published, func(other *changes.Relation) bool { return other.ID == rel.ID })
		if err == nil && r.cfg.publication == "" && !has {
			err = changes.Stop("the changes of table %s that slot %s holds can be read only through a publication that is "+
				"older than they are: name it in the option publication, or, %s", rel.Name, r.cfg.slot, skip)
		}
	}
	return string(slots[0][2]), err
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
	dropped, err := query(ctx, c, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1`, r.cfg.slot)
	if err != nil {
		return fmt.Errorf("slot %s is of an earlier start of the job: %w", r.cfg.slot, err)
	}
	if len(dropped) > 0 && r.FromNow { // no snapshot makes up for it
		r.Env.Log.Warn(who+": the slot was recreated, which has discarded its changes: resume_slot would read them", "slot", r.cfg.slot)
	}
	if _, err := query(ctx, c, `SET lock_timeout = 0`); err != nil { // it holds no lock while it waits
		return err
	}
	create := `SELECT lsn FROM pg_create_logical_replication_slot($1, 'pgoutput', failover => true)`
	if c.olderThan(failoverVersion) {
		create = `SELECT lsn FROM pg_create_logical_replication_slot($1, 'pgoutput')`
	}
	lsn, err := one(ctx, c, create, r.cfg.slot)
	if code(err) == "42501" {
		return changes.Stop("user %s may not read the log: ALTER ROLE %[1]s REPLICATION lets it: %w", r.cfg.server.User, err)
	}
	if err == nil && !r.recorded {
		r.claim().writeReceipt(lsn)
	}
	r.At.At = lsn
	return err
}
