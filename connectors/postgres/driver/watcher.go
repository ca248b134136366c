package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// A watcher compares the catalog with the definitions that the tables had at their snapshots. It stops the job at a
// table that can no longer be followed, and asks for a new snapshot where the log has missed changes.
//
// Except for due, it belongs to the goroutine that reads the log.
type watcher struct {
	r   *reader
	due atomic.Bool // the next poll reads the catalog

	stored    storedCatalog
	stale     map[string]string        // tables whose changes are left out until their snapshot, and why
	await     map[string]pglogrepl.LSN // how far the log is read before something is done about a table
	truncated map[string]string        // the transaction of each table's last TRUNCATE in the log
	inspected map[string]snapshot      // when each table's definition was last accepted
	prepared  map[string]string        // definition.Published of the tables whose snapshot is prepared
}

// storedCatalog is the field catalog of a position.
type storedCatalog struct {
	Formats map[string]string      `json:"formats"`
	Tables  map[string]*definition `json:"tables"`
}

func newWatcher(ctx context.Context, r *reader, c *session) (*watcher, error) {
	w := &watcher{
		r: r, stored: storedCatalog{Tables: map[string]*definition{}}, stale: map[string]string{}, await: map[string]pglogrepl.LSN{},
		truncated: map[string]string{}, inspected: map[string]snapshot{}, prepared: map[string]string{},
	}
	if r.At.Catalog != nil {
		if err := json.Unmarshal(r.At.Catalog, &w.stored); err != nil {
			return nil, fmt.Errorf("the restored table definitions are damaged: %w", err)
		}
	}
	maps.DeleteFunc(w.stored.Tables, func(name string, _ *definition) bool { return !slices.Contains(r.Tables, name) })
	if w.stored.Formats == nil { // intervals and money are read as text, whose format must not change later
		rows, err := query(ctx, c, `SELECT name, current_setting(name) FROM unnest(ARRAY['intervalstyle', 'lc_monetary']) name`)
		if err != nil {
			return nil, err
		}
		w.stored.Formats = map[string]string{}
		for _, row := range rows {
			w.stored.Formats[string(row[0])] = string(row[1])
		}
	}
	r.server.formats = w.stored.Formats
	if r.At.Tables == nil {
		r.At.Tables = map[string]uint32{}
	}
	return w, nil
}

// save puts the definitions into the position.
func (w *watcher) save() (err error) {
	w.r.At.Catalog, err = json.Marshal(w.stored)
	return err
}

// definition returns the stored definition of a relation, or nil.
func (w *watcher) definition(rel *changes.Relation) *definition {
	if t := w.stored.Tables[rel.Name]; t.is(rel) {
		return t
	}
	return nil
}

// copied reports whether a relation's snapshot is complete.
func (w *watcher) copied(rel *changes.Relation) bool { return w.r.At.Tables[rel.Name] == rel.ID }

// exact reports whether a table's changes are applied by key and column name, and so are useless after these change.
// Otherwise they are records, which are delivered up to the change.
func (w *watcher) exact(rel *changes.Relation) bool { return w.r.Follows() || w.r.Resumed(rel) }

// poll reads the catalog if that is due. It is called between transactions, and returns changes.ErrReplaced if a table
// needs a snapshot.
func (w *watcher) poll(ctx context.Context) error {
	if !w.due.Swap(false) {
		return nil
	}
	aside, err := w.r.Aside(ctx)
	if err != nil {
		return err
	}
	c, relations := aside.(*session), slices.Clone(w.r.Relations)
	now, err := w.r.server.readCatalog(ctx, c, relations...)
	if err != nil {
		return err
	}
	replaced, following := false, len(w.r.There())
	for i, rel := range relations {
		switch t := now.tables[i]; {
		case t == nil:
			delete(w.await, rel.Name)
			w.r.Gone(rel)
		case t.is(rel) && w.copied(rel):
			err = w.pollTable(ctx, c, rel, t, now)
		case w.reached(rel, now.end): // the log of the old table is read first
			if err = w.replace(ctx, c, rel, t); errors.Is(err, changes.ErrReplaced) {
				replaced, err = true, nil
			}
		}
		if err != nil {
			return err
		}
	}
	if w.resnapshotStale() || replaced {
		return changes.ErrReplaced
	}
	if len(w.r.There()) < following && w.r.cfg.publication == "" { // a renamed table does not stay published
		err = w.r.publishOwn(ctx, c)
	}
	return errors.Join(err, w.save())
}

// replace turns to the table that now has a relation's name. It waits while that has no key or is unlogged, as is usual
// during a bulk load. Anything else that cannot be followed stops the job.
func (w *watcher) replace(ctx context.Context, c *session, rel *changes.Relation, t *definition) error {
	if t.ID != 0 && len(t.key()) > 0 && !t.Members[0].Unlogged {
		if err := t.refusal(rel.Name, w.r.Keeps); err != nil {
			return w.r.withdraw(ctx, c, err)
		}
	}
	return w.r.Replaced(ctx, rel)
}

// reached reports whether the log has been read up to where it ended at the first call for a table.
func (w *watcher) reached(rel *changes.Relation, end pglogrepl.LSN) bool {
	if w.await[rel.Name] == 0 {
		w.await[rel.Name] = end
	}
	if parseLSN(w.r.At.At) < w.await[rel.Name] {
		return false
	}
	delete(w.await, rel.Name)
	return true
}

func (w *watcher) pollTable(ctx context.Context, c *session, rel *changes.Relation, t *definition, now *catalog) error {
	why, err := w.inspect(ctx, c, rel, t, now.seen)
	stored := w.definition(rel)
	switch {
	case err != nil:
		return err
	case why != "":
		if w.exact(rel) || w.reached(rel, now.end) {
			w.stale[rel.Name] = why
		}
	case !stored.Announce:
		delete(w.await, rel.Name)
	case w.reached(rel, now.end):
		stored.Announce = false
		return w.announce(rel, stored)
	}
	return nil
}

// announce tells a mirror of new columns, which it would otherwise get with the table's next change.
func (w *watcher) announce(rel *changes.Relation, t *definition) error {
	if err := w.save(); err != nil {
		return err
	}
	return w.r.Altered(t.table(rel.Name))
}

// inspect compares a table's definition with the stored one. It stores the new one, or returns why the table needs a snapshot.
func (w *watcher) inspect(ctx context.Context, c *session, rel *changes.Relation, now *definition, seen snapshot) (why string, err error) {
	if err := now.refusal(rel.Name, w.r.Keeps); err != nil {
		return "", w.r.withdraw(ctx, c, err)
	}
	was := w.definition(rel)
	if was == nil { // the checkpoint is from a version that stored no definitions
		was = now
		if was.Announce = w.r.Keeps; len(now.Columns) < now.LastColumn {
			was.Dropped = []attribute{{}} // of unknown name
		}
	}
	if was.Published != now.Published || was.LastColumn != now.LastColumn {
		if err := w.r.publish(ctx, c); err != nil {
			return "", err
		}
	}
	d := drift{was: was, now: now, columns: w.r.Keeps || w.r.Resumed(rel), reads: w.r.Reads}
	if !d.columns {
		d.truncated = w.truncated[rel.Name]
	}
	if why, err = d.reason(ctx, c); err != nil || why != "" && !w.r.FromNow {
		return why, err
	}
	if why != "" {
		if err := w.r.CheckColumns(now.table(rel.Name)); err != nil {
			return "", err
		}
		w.r.Env.Log.Warn(who+": rows may have changed without change records, and start: now takes no snapshot", "table", rel.Name, "reason", why)
	}
	merged := d.merged()
	if !w.r.Keeps {
		merged.Announce, merged.Dropped = false, nil
	} else if len(d.added()) > 0 {
		delete(w.await, rel.Name)
	}
	w.stored.Tables[rel.Name], w.inspected[rel.Name] = merged, seen
	return "", nil
}

// resnapshotStale marks the stale tables for a snapshot, and reports whether there were any.
func (w *watcher) resnapshotStale() bool {
	if len(w.stale) == 0 {
		return false
	}
	for _, rel := range w.r.Relations {
		if why := w.stale[rel.Name]; why != "" {
			w.r.Env.Log.Warn(who+": a table gets a new snapshot", "table", rel.Name, "reason", why)
			w.r.Resnapshot(rel)
			delete(w.await, rel.Name)
		}
	}
	clear(w.stale)
	return true
}
