package driver

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// idleReader returns a reader that only asks questions.
func idleReader(env spi.Env) (*reader, error) {
	cfg, err := read(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil {
		return nil, err
	}
	r := &reader{cfg: cfg, server: &server{cfg: cfg, log: env.Log}}
	r.Reader = &changes.Reader{Options: cfg.Options, Server: r.server, Env: env}
	return r, nil
}

// Columns implements spec.ChangeCapturer.
func (Source) Columns(ctx context.Context, env spi.Env) (map[string]*column.Schema, error) {
	r, err := idleReader(env)
	if err != nil {
		return nil, err
	}
	return changes.ColumnsOf(ctx, r.server, r.Tables)
}

// CheckPosition implements spec.ChangeCapturer.
func (Source) CheckPosition(ctx context.Context, env, _ spi.Env, read []dataflow.SplitState) error {
	r, err := idleReader(env)
	if err != nil || !r.Logged() {
		return err
	}
	at, err := changes.PlaceOf(read)
	if err != nil || at.At == "" {
		return err
	}
	system, err := r.server.identify(ctx)
	if err != nil {
		return err
	}
	database, err := r.server.ask(ctx,
		`SELECT database FROM pg_replication_slots WHERE slot_name = $1 AND wal_status IS DISTINCT FROM 'lost'`, r.cfg.slot)
	switch {
	case err != nil:
		return err
	case at.System != "" && at.System != system.SystemID:
		return spec.HistoryGap{Cause: "it reads another server now"}
	case database == "":
		return spec.HistoryGap{Cause: "the server no longer has the log of the replication slot " + r.cfg.slot}
	case database != system.DBName && env.Connector.Options["slot"] != "":
		return fmt.Errorf("the replication slot %s belongs to the database %s: name another one", r.cfg.slot, database)
	case database != system.DBName:
		return spec.HistoryGap{Cause: fmt.Sprintf("it reads the database %s in place of %s", system.DBName, database)}
	}
	r.At = at
	return changes.GapOf(r.probeHistory(ctx))
}

// CheckSnapshot implements spec.ChangeCapturer.
func (Source) CheckSnapshot(ctx context.Context, env spi.Env) error {
	r, err := idleReader(env)
	if err == nil {
		err = r.CheckSnapshot()
	}
	if err != nil {
		return err
	}
	if env.Connector.Options["slot"] != "" {
		return spec.HistoryGap{Cause: "it names the replication slot " + r.cfg.slot + ", which can have only one reader"}
	}
	// A change may need a slot for each one that the pipeline has.
	free, err := r.server.ask(ctx, `SELECT current_setting('max_replication_slots')::int - count(*)
			>= greatest(1, count(*) FILTER (WHERE strpos(obj_description(p.oid, 'pg_publication'), $1) > 0))
		FROM pg_replication_slots LEFT JOIN pg_publication p ON pubname = slot_name`,
		fmt.Sprintf(`%s{"pipeline":%q`, ownerPrefix, env.Pipeline))
	if err == nil && free != "t" {
		return spec.HistoryGap{Cause: "max_replication_slots leaves no room for a second reader"}
	}
	return err
}

// ask returns the value of a query in a session of its own.
func (s *server) ask(ctx context.Context, sql string, args ...string) (string, error) {
	c, err := s.connect(ctx, false)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return one(ctx, c, sql, args...)
}

// identify tells which server and database an address leads to.
func (s *server) identify(ctx context.Context) (id pglogrepl.IdentifySystemResult, err error) {
	c, err := s.connect(ctx, true)
	if err != nil {
		return id, err
	}
	defer c.Close()
	return pglogrepl.IdentifySystem(ctx, c.PgConn)
}

// ReleaseSlots drops the replication slots of some former sources in the database of a source, except those that the
// current sources read. It asks for these after it has listed the slots, so it cannot drop one that is being created.
func (Source) ReleaseSlots(ctx context.Context, env spi.Env, former []string, current func() ([]spi.Env, error)) error {
	r, err := idleReader(env)
	if err != nil || !r.Logged() {
		return err
	}
	here, err := r.server.identify(ctx)
	if err != nil {
		return err
	}
	listed, err := r.server.ask(ctx,
		`SELECT string_agg(slot_name, ' ') FROM pg_replication_slots WHERE database = current_database()`)
	if err != nil {
		return err
	}
	sources, err := current()
	if err != nil {
		return err
	}
	slots := slices.DeleteFunc(strings.Fields(listed), func(slot string) bool {
		return slot == env.Connector.Options["slot"] || !slices.ContainsFunc(former, func(name string) bool {
			return slot == slotOf(env.Pipeline, dataflow.OperatorID(name))
		})
	})
	for _, source := range sources {
		user, err := idleReader(source)
		if err != nil {
			return err
		}
		i := slices.Index(slots, user.cfg.slot)
		if i < 0 || !user.Logged() {
			continue
		}
		there, err := user.server.identify(ctx) // two addresses may lead to one server
		if err != nil {
			return err
		}
		if there.SystemID == here.SystemID {
			slots = slices.Delete(slots, i, i+1)
		}
	}
	return release(ctx, env, here.DBName, slots...)
}

// release drops those of some slots in a database that the pipeline of a source owns, with the publications that it has
// created for them.
func release(ctx context.Context, env spi.Env, database string, slots ...string) error {
	r, err := idleReader(env)
	if err != nil || len(slots) == 0 {
		return err
	}
	r.cfg.server.Database = database
	c, err := r.server.connect(ctx, false)
	if err != nil {
		return err
	}
	defer c.Close()
	own, k := r.cfg.slot, r.claim()
	for _, slot := range slots {
		r.cfg.slot = slot
		o, err := k.read(ctx, c)
		if err != nil {
			return err
		}
		ours := o.owner != nil && o.owner.Is(k.me) || o.owner == nil && slot == own
		if !ours || !o.exists {
			continue
		}
		if _, err := query(ctx, c, `SELECT pg_drop_replication_slot($1)`, slot); err != nil {
			return fmt.Errorf("replication slot %s: %w", slot, err)
		}
		env.Log.Info(who+": a replication slot that the job no longer reads was dropped", "slot", slot)
		if o.owner != nil && slot != r.cfg.publication {
			if _, err := query(ctx, c, "DROP PUBLICATION IF EXISTS "+r.server.Quote(slot)); err != nil {
				return fmt.Errorf("publication %s: %w", slot, err)
			}
		}
	}
	return nil
}

// leaveDatabase frees the name of the slot, if the source was told to start again in another database of its server.
func (r *reader) leaveDatabase(ctx context.Context, c *session) error {
	if r.At.Snapshot == "" || r.At.At != "" || r.Env.Connector.Options["slot"] != "" {
		return nil
	}
	o, err := r.claim().read(ctx, c)
	if err != nil || o.otherDatabase == "" {
		return err
	}
	return release(ctx, r.Env, o.otherDatabase, r.cfg.slot)
}
