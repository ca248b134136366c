package driver

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/owner"
)

// A slot's owner is the pipeline whose changes it retains. Only it may recreate the slot or change the publication. A
// job whose checkpoint the slot can continue becomes the owner, so ownership follows restores.
//
// A slot has no comment, so its owner is the last line in that of the publication with the same name.
const ownerPrefix = "Weir slot owner: "

// An ownership is what the server knows about who uses a slot.
type ownership struct {
	exists        bool         // the slot
	otherDatabase string       // that the slot belongs to, if it is not the source's
	confirmed     string       // the slot's position
	wasRead       bool         // the server's statistics show that changes were read from the slot
	published     bool         // a publication has the slot's name
	comment       string       // of that publication, without the owner
	owner         *owner.Owner // nil if none is recorded
}

// A claim is a source's claim to its slot.
type claim struct {
	r  *reader
	me owner.Owner
}

func (r *reader) claim() claim {
	return claim{r, owner.Of(r.Env)}
}

func (k claim) read(ctx context.Context, c *session) (o ownership, err error) {
	wasRead := c.since(14, `(SELECT total_txns > 0 FROM pg_stat_replication_slots WHERE slot_name = wanted)`)
	rows, err := query(ctx, c, `SELECT slot_name, nullif(database, current_database()), confirmed_flush_lsn,
			`+wasRead+`, pubname, obj_description(p.oid, 'pg_publication')
		FROM (SELECT $1::text AS wanted) w
		LEFT JOIN pg_replication_slots ON slot_name = wanted LEFT JOIN pg_publication p ON pubname = wanted`, k.r.cfg.slot)
	if err != nil {
		return o, err
	}
	row := rows[0]
	comment, record, recorded := strings.Cut(string(row[5]), ownerPrefix)
	o = ownership{
		exists: len(row[0]) > 0, otherDatabase: string(row[1]), confirmed: string(row[2]),
		wasRead: string(row[3]) == "t", published: len(row[4]) > 0, comment: strings.TrimSpace(comment),
	}
	if recorded && json.Unmarshal([]byte(record), &o.owner) != nil {
		o.comment, o.owner = comment+record, nil // somebody has edited it
	}
	return o, nil
}

// check refuses a slot that another pipeline may need. It changes nothing.
func (k claim) check(ctx context.Context, c *session) error {
	if k.me.Store == "" {
		return nil
	}
	o, err := k.read(ctx, c)
	var why string
	switch {
	case err != nil || !o.exists:
		return err
	case o.otherDatabase != "":
		why = "belongs to the database " + o.otherDatabase
	case o.owner != nil && o.owner.Is(k.me):
		return nil
	case k.r.At.At != "":
		_, err = k.r.checkSlot(ctx, c)
		return err
	case o.owner == nil && (k.r.cfg.resumeSlot || k.mayAdopt(o)):
		return nil
	case o.owner == nil:
		why = "exists already, and this cluster has no record of creating it"
	case o.owner.Pipeline != k.me.Pipeline:
		why = "belongs to the pipeline " + o.owner.Pipeline
	default:
		why = "belongs to the pipeline " + o.owner.Pipeline + " of another cluster"
	}
	return changes.Stop("replication slot %s %s. Starting here would discard the changes that it retains: name another "+
		"slot with the source's option slot, or, if nothing needs this one, run SELECT pg_drop_replication_slot('%[1]s')",
		k.r.cfg.slot, why)
}

// mayAdopt reports whether a job without a checkpoint may recreate a slot that has no recorded owner. It may if its
// pipeline has run here before, or if an administrator has created the slot for it.
func (k claim) mayAdopt(o ownership) bool {
	cfg, env := k.r.cfg, k.r.Env
	created, err := os.ReadFile(k.receipt())
	if err == nil && string(created) == o.confirmed || env.Settings["pipeline.checkpointed"] == "true" {
		return true
	}
	if cfg.publication == "" {
		return !o.published // Weir creates its publication before its slot
	}
	return cfg.slot != slotOf(env.Pipeline, env.Operator) && !o.wasRead
}

// record makes the source the owner, and reports whether the server now says so. A user without the privileges for
// that can still read the log.
func (k claim) record(ctx context.Context, c *session) (bool, error) {
	if k.me.Store == "" {
		return false, nil
	}
	o, err := k.read(ctx, c)
	if err != nil || o.owner != nil && *o.owner == k.me {
		return err == nil, err
	}
	me, _ := json.Marshal(k.me) // strings cannot fail
	slot, log := k.r.cfg.slot, k.r.Env.Log
	name, comment := k.r.server.Quote(slot), strings.TrimSpace(o.comment+"\n"+ownerPrefix+string(me))
	sql := "COMMENT ON PUBLICATION " + name + " IS '" + strings.ReplaceAll(comment, "'", "''") + "'"
	if !o.published && k.r.cfg.publication != slot {
		sql = "CREATE PUBLICATION " + name + " WITH (publish_via_partition_root = true); " + sql
	}
	_, err = c.Exec(ctx, sql).ReadAll()
	if k.r.server.Lasting(err) || code(err) == lockTimeout {
		log.Warn(who+": the owner of the replication slot cannot be recorded: let an administrator run the statement",
			"slot", slot, "statement", sql, "error", err)
		return false, nil
	}
	if err == nil && o.exists && o.owner != nil && !o.owner.Is(k.me) {
		log.Warn(who+": the restored job has taken over the replication slot, so its previous owner cannot resume",
			"slot", slot, "previous", o.owner.Pipeline)
	}
	return err == nil, err
}

// receipt returns the file on this node that has the position at which the source created its slot, or "". It stands in
// for an owner that cannot be recorded, when the job restarts before its first checkpoint.
func (k claim) receipt() string {
	dir, cfg := k.r.Env.Settings["node.dir"], k.r.cfg
	if dir == "" {
		return ""
	}
	name := sha256.Sum256(fmt.Appendln(nil, cfg.server.Host, cfg.server.Port, cfg.slot, k.me.Pipeline))
	return filepath.Join(dir, fmt.Sprintf("postgres-slot-%.8x", name))
}

func (k claim) writeReceipt(position string) {
	if k.receipt() == "" {
		return
	}
	if err := os.WriteFile(k.receipt(), []byte(position), 0o600); err != nil {
		k.r.Env.Log.Warn(who+": a restart before the first checkpoint will not recognize its slot", "error", err)
	}
}
