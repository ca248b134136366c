package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// errAltered makes a snapshot start again.
var errAltered = errors.New("a table was altered during its snapshot")

// snapshot copies the tables that need it, with the columns that they have now.
func (r *reader) snapshot(ctx context.Context) error {
	c, err := r.session(ctx)
	if err != nil {
		return err
	}
	r.copying = nil
	for _, rel := range r.There() {
		if r.followed(rel) {
			continue
		}
		def, err := r.server.describe(ctx, c, rel.Name)
		if _, known := r.At.Tables[rel.Name]; known && errors.As(err, new(changes.MissingError)) {
			r.Gone(rel)
			continue
		}
		if err != nil {
			return err
		}
		_, begun := r.At.Tables[rel.Name]
		if own := r.schemas[rel.Name]; begun && (own == nil || own.Fingerprint != def.schema.Fingerprint) {
			r.Resnapshot(rel) // an interrupted snapshot cannot be continued with other columns
		}
		for name, t := range def.schema.Columns {
			t.Fill = nil // no row of the snapshot is older than a column
			def.schema.Columns[name] = t
		}
		r.schemas[rel.Name] = def.schema
		*rel = *def.Relation
		r.guardKey(rel)
		r.copying = append(r.copying, def)
	}
	if err := r.storeSchemas(); err != nil {
		return err
	}
	began := r.Clock.Monotonic()
	if len(r.copying) > 0 {
		err = r.Copy(ctx)
	} else {
		err = r.resume()
	}
	if isCode(err, mysql.ER_NO_SUCH_TABLE, mysql.ER_BAD_DB_ERROR, mysql.ER_BAD_FIELD_ERROR, mysql.ER_TABLE_DEF_CHANGED) {
		return fmt.Errorf("%w: %s", errAltered, err.Error()) // without the code, which would end the retries
	}
	if err != nil {
		return err
	}
	now := r.Clock.Monotonic()
	r.rested = now + min(max(4*(now-began), time.Second), time.Minute)
	return nil
}

// resume finishes a snapshot that has nothing left to copy: the checkpoint came right after its last row, or its table
// was dropped.
func (r *reader) resume() error {
	if r.At.Until == "" && len(r.At.Parts) > 0 {
		r.At.Until = r.At.Parts[len(r.At.Parts)-1].Seen
	}
	if r.At.Until == "" && r.Keeps {
		r.At.Until = r.At.At
	}
	return r.Moved(r.At.At, changes.Moment{Micros: r.Env.Now()})
}

// A logServer is the changes.Server of a reader. Its snapshots have a position in the log, and its polls know their range.
type logServer struct {
	*server
	r *reader
}

// Freeze starts the snapshot of the tables that are being copied, and makes sure that their definitions hold for it.
func (s logServer) Freeze(ctx context.Context, c changes.Session, logged bool) (seen, end string, err error) {
	if !logged {
		return s.server.Freeze(ctx, c, false)
	}
	r := s.r
	var exact []string
	for _, def := range r.copying {
		_, again := r.At.Tables[def.Name]
		// Changes that are applied twice do no harm by key, if nobody sees the rows before the log has passed the snapshot.
		hidden := r.Keeps || r.Replacing(def.Name)
		if !hidden && (again || !r.FromNow) && !slices.Contains(exact, def.SQL) {
			exact = append(exact, def.SQL)
		}
	}
	seen, end, err = s.locate(ctx, c.(*session), exact)
	if err != nil {
		return "", "", err
	}
	aside, err := r.session(ctx)
	if err != nil {
		return "", "", err
	}
	for _, def := range r.copying {
		now, err := s.describe(ctx, aside, def.Name)
		if errors.Is(err, spi.ErrStop) || err == nil && now.schema.Fingerprint != def.schema.Fingerprint {
			err = fmt.Errorf("%w: %s", errAltered, def.Name)
		}
		if err != nil {
			return "", "", err
		}
	}
	if r.At.At == "" {
		r.At.At = seen
	}
	return seen, end, nil
}

// snapshotAgain ends a transaction that changed rows without logging them. No checkpoint comes between its logged rows
// and the start of the new snapshot.
func (r *reader) snapshotAgain(ctx context.Context) error {
	if r.tx.cascaded { // cascades can be frequent, and one snapshot covers all that happen meanwhile
		if err := clock.Sleep(ctx, r.Clock, r.rested-r.Clock.Monotonic()); err != nil {
			return err
		}
	}
	for _, rel := range r.Relations {
		if why := r.tx.stale[rel.Name]; why != "" {
			r.Env.Log.Info(who+": a table gets a new snapshot", "connection", r.Connection, "table", rel.Name, "reason", why)
			r.Resnapshot(rel)
		}
	}
	r.At.At = r.position.String()
	if err := r.Hand(r.tx.at.Micros, "log "+r.At.At, true); err != nil {
		return err
	}
	return changes.ErrReplaced
}

// revive looks for tables that are not followed and exist again, and returns changes.ErrReplaced if one can be copied.
// It also reads the schemas that are not known yet.
func (r *reader) revive(ctx context.Context) error {
	c, err := r.session(ctx)
	if err != nil {
		return err
	}
	for _, rel := range r.Relations {
		if r.followed(rel) && r.schemas[rel.Name] != nil {
			continue
		}
		def, err := r.server.describe(ctx, c, rel.Name)
		switch {
		case errors.As(err, new(changes.MissingError)):
			continue
		case !r.followed(rel):
			err = r.Replaced(ctx, rel)
		case errors.Is(err, spi.ErrStop): // the log will tell what happened
			continue
		case err == nil:
			def.schema.AsOf, err = c.executed(ctx)
			if err == nil {
				r.schemas[rel.Name] = def.schema
				err = r.storeSchemas()
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
