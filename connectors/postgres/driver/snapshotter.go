package driver

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// A snapshotter is the changes.Server of a source that reads the log. It stores the definition that each table has in
// its snapshot.
type snapshotter struct {
	*server
	w *watcher
}

// uncopied returns the tables that need a snapshot, or the rest of one.
func (w *watcher) uncopied() []*changes.Relation { return slices.DeleteFunc(w.r.There(), w.copied) }

// prepareSnapshot publishes the tables that need a snapshot. It reports whether the publication may have lacked one of
// them while a transaction that is still open wrote to it.
func (w *watcher) prepareSnapshot(ctx context.Context, c *session) (republished bool, err error) {
	if err := w.r.publish(ctx, c); err != nil {
		return false, w.r.withdraw(ctx, c, err)
	}
	for _, rel := range w.uncopied() {
		for _, other := range w.r.There() {
			if other.ID == rel.ID && w.copied(other) { // the table had that name before, and must not be followed under both
				w.r.Resnapshot(other)
			}
		}
	}
	tables := w.uncopied()
	now, err := w.r.server.readCatalog(ctx, c, tables...)
	if err != nil {
		return false, err
	}
	for i, rel := range tables {
		switch t, was := now.tables[i], w.definition(rel); {
		case t == nil:
			w.r.Gone(rel)
		case !t.is(rel):
			if err := w.replace(ctx, c, rel, t); err != nil {
				return false, err
			}
		default:
			w.prepared[rel.Name] = t.Published
			republished = republished || was == nil || was.Published != t.Published
		}
	}
	return republished, w.r.publish(ctx, c) // it may have been altered just before the catalog was read
}

// Freeze begins the transaction of a snapshot. It returns changes.ErrReplaced if the snapshot must be prepared again.
func (s snapshotter) Freeze(ctx context.Context, c changes.Session, logged bool) (seen, end string, err error) {
	own, r := c.(*session), s.w.r
	// An interrupted snapshot must not continue on a server that has lost the rows of its first part.
	log, err := r.connectToLog(ctx)
	if err != nil {
		return "", "", err
	}
	log.Close()
	if _, err := r.checkSlot(ctx, own); err != nil {
		return "", "", err
	}
	s.lock = s.w.uncopied()
	if seen, end, err = s.server.Freeze(ctx, c, logged); code(err) == "42P01" {
		return "", "", changes.ErrReplaced
	} else if err != nil {
		return "", "", err
	}
	if err := r.noteQuery(ctx, own); err != nil {
		return "", "", err
	}
	now, err := s.readCatalog(ctx, own, s.lock...)
	if err != nil {
		return "", "", err
	}
	for i, rel := range s.lock {
		t := now.tables[i]
		if !t.is(rel) || t.Published != s.w.prepared[rel.Name] {
			return "", "", changes.ErrReplaced
		}
		if err := t.refusal(rel.Name, r.Keeps); err != nil {
			own.Close() // its transaction is read-only
			aside, failed := r.Aside(ctx)
			if failed != nil {
				return "", "", failed
			}
			return "", "", r.withdraw(ctx, aside.(*session), err)
		}
		if err := s.start(ctx, own, rel, t); err != nil {
			return "", "", err
		}
	}
	if r.Keeps { // the mirror waits for it, also if a table is dropped before its snapshot is complete
		r.At.Until = end
	}
	own.yields = true
	return seen, end, s.w.save()
}

// start gives a relation the columns that it has in the snapshot. An interrupted snapshot continues only if the table is unaltered.
func (s snapshotter) start(ctx context.Context, c *session, rel *changes.Relation, now *definition) error {
	r := s.w.r
	if _, again := r.At.Tables[rel.Name]; again || !r.FromNow {
		hidden, err := one(ctx, c, `SELECT row_security_active($1::text)`, rel.SQL)
		if err != nil {
			return err
		}
		if hidden == "t" {
			return changes.Stop("row-level security would hide rows of table %s from the snapshot, while the log has all rows: run ALTER ROLE %s BYPASSRLS", rel.Name, s.cfg.server.User)
		}
	}
	fresh, err := relationOf(ctx, c, rel.ID, rel.Name)
	if err != nil {
		return err
	}
	if *rel = *fresh; r.Keeps {
		exactKeys(rel.Columns)
	}
	if was := s.w.definition(rel); was != nil && r.At.Tables[rel.Name] == ^rel.ID {
		d := drift{was: was, now: now}
		if d.definitions() != "" || d.schema() != "" || len(d.added()) > 0 || len(was.Columns) != len(now.Columns) ||
			len(was.Members) != len(now.Members) || slices.ContainsFunc(was.Members, d.moved) {
			r.Resnapshot(rel)
		}
	}
	for _, a := range now.Columns {
		if a.Generated {
			r.Env.Log.Warn(who+": a generated column is left out, because the log does not have it", "table", rel.Name, "column", a.Name)
		}
	}
	s.w.stored.Tables[rel.Name] = now
	delete(s.w.inspected, rel.Name)
	return nil
}

// begin starts a transaction that sees one moment. It first locks the tables against rewrites, after which an older
// snapshot would find them empty. That lock does not block writers.
func begin(ctx context.Context, c *session, tables []*changes.Relation) error {
	if _, err := query(ctx, c, `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY`); err != nil || len(tables) == 0 {
		return err
	}
	var names []string
	for _, rel := range tables {
		names = append(names, rel.SQL)
	}
	_, err := query(ctx, c, "LOCK TABLE "+strings.Join(names, ", ")+" IN ACCESS SHARE MODE")
	if class := code(err); class != "42501" && class != "42809" {
		return err
	}
	// Materialized views cannot be locked, nor can a table of which the user may only read columns.
	if _, err := query(ctx, c, `ROLLBACK`); err != nil {
		return err
	}
	return begin(ctx, c, nil)
}

var errYield = errors.New("the snapshot pauses for a statement that waits to lock the table")

// yield returns errYield if DDL waits for the session's locks, because all writers of the table queue behind that DDL.
func yield(ctx context.Context, c *session) error {
	blocking, err := one(ctx, c, `SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND locktype = 'relation' AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))`)
	if blocking == "t" {
		return errYield
	}
	return err
}
