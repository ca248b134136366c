package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

const (
	runRows   = 1024    // rows converted between two looks at the room
	batchRows = 8192    // rows at which a batch goes to the filer
	batchData = 4 << 20 // bytes of one column at which it does
)

// Sink is the spi.SinkDriver of kind "delta".
type Sink struct {
	Store tablestore.Opener // opens a table's store; nil opens only local folders
	Clock clock.Clock       // of maintenance; the wall clock
}

func (s Sink) clock() clock.Clock {
	if s.Clock == nil {
		return clock.Wall()
	}
	return s.Clock
}

// Check refuses unknown options, wrong types and paths that cannot be resolved.
func (s Sink) Check(c dataflow.Connector, settings map[string]string) error {
	_, err := read(c, settings)
	return err
}

// store opens the store at the declared place.
func (s Sink) store(ctx context.Context, cfg *config) (deltalake.Store, error) {
	st, err := s.Store.Open(ctx, cfg.location)
	if err != nil {
		return nil, fmt.Errorf("%s: table %q: %w", who, cfg.path, err)
	}
	return st, nil
}

// opened is a table that fits the rows.
type opened struct {
	cfg   *config
	table *deltalake.Table
	snap  *deltalake.Snapshot
	cols  []rowtype.Column
}

// declared returns the declaration of a table, the columns of its rows, and its place.
func (s Sink) declared(ctx context.Context, env spi.Env) (*config, []rowtype.Column, deltalake.Store, error) {
	cfg, err := read(env.Connector, env.Settings)
	if err != nil {
		return nil, nil, nil, err
	}
	cols, err := columnsOf(env.Elem, cfg)
	if err == nil && cfg.expansion != nil {
		cols, err = cfg.expansion.typed(cols)
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("%s: table %q: %w", who, cfg.path, err)
	}
	if cfg.location, err = Find(ctx, s.Store, string(cfg.path), env.Settings["lake.root"]); err != nil {
		return nil, nil, nil, fmt.Errorf("%s: table %q: %w", who, cfg.path, err)
	}
	store, err := s.store(ctx, cfg)
	return cfg, cols, store, err
}

// unmade refuses a table that is not there and could not be made.
func (c *config) unmade(cols []rowtype.Column, env spi.Env) error {
	for _, p := range c.partitionBy {
		if columnFor(cols, p) == nil {
			return fmt.Errorf("%s: table %q: partition_by names %q, which rows%s do not have", who, c.path, p, option.Of(env.Elem))
		}
	}
	return nil
}

// open creates or opens the table and refuses rows that do not fit it. Who makes no
// commit for each epoch forgets removed files.
func (s Sink) open(ctx context.Context, env spi.Env, forget bool) (*opened, error) {
	cfg, cols, store, err := s.declared(ctx, env)
	if err != nil {
		return nil, err
	}
	if bad := cfg.unmade(cols, env); bad != nil {
		// Only a table that is there can make the column.
		if _, err := deltalake.Open(ctx, store, deltalake.TableOptions{}); errors.Is(err, deltalake.ErrNotFound) {
			return nil, bad
		}
	}
	t, err := deltalake.Create(ctx, store, deltalake.CreateOptions{
		Schema: rowtype.TableSchema(cols), PartitionColumns: cfg.partitionBy, Name: cfg.name, Description: cfg.description,
		Properties: withCoverage(cfg.properties, env, false), IfNotExists: true,
		Table: deltalake.TableOptions{Engine: "weir", NoAutoCompact: true, ForgetRemoved: forget, DeferUpkeep: !forget},
	})
	if err != nil {
		return nil, explain(cfg, err)
	}
	o := &opened{cfg: cfg, table: t, cols: cols}
	if o.snap, err = t.Refresh(ctx); err != nil {
		return nil, explain(cfg, err)
	}
	if err := refuseView(cfg, o.snap); err != nil {
		return nil, err
	}
	cfg.settle(o.snap)
	keepDoubles(cols, o.snap.Schema())
	if err := o.fit(ctx, env, rowtype.TableSchema(cols)); err != nil {
		return o, err
	}
	return o, o.findKey()
}

// refuseView refuses a materialized view before any file is written for it.
func refuseView(cfg *config, s *deltalake.Snapshot) error {
	if !s.Protocol().IsView() {
		return nil
	}
	return explain(cfg, &deltalake.ViewError{Owner: s.Metadata().Configuration[deltalake.ViewOwnerProperty]})
}

// Probe implements spi.Prober.
func (s Sink) Probe(ctx context.Context, env spi.Env) error {
	cfg, cols, store, err := s.declared(ctx, env)
	if err != nil {
		return err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir", NoAutoCompact: true})
	if errors.Is(err, deltalake.ErrNotFound) {
		return cfg.unmade(cols, env)
	}
	if err != nil {
		return explain(cfg, err)
	}
	if err := refuseView(cfg, t.Latest()); err != nil {
		return err
	}
	keepDoubles(cols, t.Latest().Schema())
	o, schema := &opened{cfg: cfg, table: t, snap: t.Latest(), cols: cols}, rowtype.TableSchema(cols)
	if cfg.merge && len(mismatches(o.snap.Schema().Fields, schema.Fields, "")) > 0 {
		if _, err := deltalake.MergeSchema(o.snap.Metadata(), schema); err != nil {
			return explain(cfg, err)
		}
		return nil // what it lacks comes when it is opened
	}
	if err := o.fit(ctx, env, schema); err != nil {
		return err
	}
	return o.findKey()
}

// fit brings schema and table together, or says why they are not.
func (o *opened) fit(ctx context.Context, env spi.Env, schema *deltalake.Schema) (err error) {
	have := o.snap.Metadata().PartitionColumns
	if len(o.cfg.partitionBy) > 0 && !slices.EqualFunc(have, o.cfg.partitionBy, strings.EqualFold) {
		return fmt.Errorf("%s: table %q is partitioned by [%s], the job says [%s]: correct partition_by, or write to a new table", who, o.cfg.path, strings.Join(have, ", "), strings.Join(o.cfg.partitionBy, ", "))
	}
	if bad := overruled(o.snap.Schema().Fields, schema.Fields); len(bad) > 0 {
		return fmt.Errorf("%s: table %q cannot be written by a job: %s", who, o.cfg.path, strings.Join(bad, "; "))
	}
	if o.cfg.merge && len(mismatches(o.snap.Schema().Fields, schema.Fields, "")) > 0 {
		if o.snap, err = o.table.EvolveSchema(ctx, schema); err != nil {
			return explain(o.cfg, err)
		}
	}
	if bad := mismatches(o.snap.Schema().Fields, schema.Fields, ""); len(bad) > 0 {
		cure := "change the rows, or write to a new table"
		if !o.cfg.merge && lacksColumns(o.snap.Schema().Fields, schema.Fields) {
			cure = option.Advice(env.Elem, "set add_columns: true", "use delta.MergeSchema()") + " to add columns, or change the rows"
		}
		return fmt.Errorf("%s: table %q does not fit rows%s: %s: %s", who, o.cfg.path, option.Of(env.Elem), strings.Join(bad, "; "), cure)
	}
	if diff := o.cfg.differing(o.snap.Metadata().Configuration); len(diff) > 0 {
		env.Log.Warn("delta sink: the table exists already and keeps its own properties", "table", o.cfg.path.String(), "differing", diff)
	}
	return nil
}
