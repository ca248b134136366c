package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// A mirror is the spi.Committer of a Mirror.
type mirror struct {
	maintained
	env    spi.Env
	app    string
	box    *outbox.Box
	stores objstore.Openers
	clock  clock.Clock
	tables map[string]*kept
}

// A kept is a table that is kept as one of the database is.
type kept struct {
	path   string
	store  deltalake.Store
	table  *deltalake.Table // nil: there is none yet
	upkeep *upkeep          // nil before the first commit
}

// OpenCommitter opens the outbox. Tables are opened when they change.
func (s Mirror) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	box, err := outbox.OpenBox(ctx, s.Stores, env, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", mirrorWho, err)
	}
	location, _ := Locate(env.Connector.Options["path"], env.Settings["lake.root"]) // open reports a bad path
	return &mirror{
		maintained: maintained{maintenance.NewScheduler(ctx, location, s.Clock, env.Log)},
		env:        env, app: appID(env), box: box, stores: s.Stores,
		clock: cmp.Or(s.Clock, clock.Wall()), tables: map[string]*kept{},
	}, nil
}

// Check has nothing to compare: what is done again changes nothing.
func (*mirror) Check(context.Context, dataflow.Epoch) error { return nil }

// Commit makes a version of each table that changed.
func (m *mirror) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	var all []portion
	var names []string
	for _, h := range handles {
		var some []portion
		if err := json.Unmarshal(h.Data, &some); err != nil {
			return "", fmt.Errorf("%s: what was prepared in epoch %d cannot be read: %w: %w", mirrorWho, h.Epoch, err, spi.ErrStop)
		}
		for _, p := range some {
			if all = append(all, p); !slices.Contains(names, p.Table) {
				names = append(names, p.Table)
			}
		}
	}
	var said []string
	for _, name := range names {
		own := slices.DeleteFunc(slices.Clone(all), func(p portion) bool { return p.Table != name })
		version, err := m.change(ctx, epoch, name, own)
		for try := 1; try < commitTries && errors.As(err, new(*deltalake.ConflictError)); try++ { // a compaction was faster
			version, err = m.change(ctx, epoch, name, own)
		}
		if err != nil {
			return "", fmt.Errorf("%s: table %s: %w", mirrorWho, name, err)
		}
		said = append(said, fmt.Sprintf("%s version %d", name, version))
	}
	for _, p := range all {
		if p.Object != "" {
			if err := m.box.Remove(ctx, p.Object); err != nil {
				return "", fmt.Errorf("%s: %w", mirrorWho, err)
			}
		}
	}
	return strings.Join(said, ", "), nil
}

// open finds a table, if there is one.
func (m *mirror) open(ctx context.Context, name string) (*kept, error) {
	if k := m.tables[name]; k != nil && k.table != nil {
		return k, nil
	}
	k := &kept{}
	var err error
	if k.path, err = mirroredAt(ctx, m.stores, m.env, name); err != nil {
		return nil, err
	}
	if k.store, err = tablestore.Open(ctx, m.stores, k.path); err != nil {
		return nil, err
	}
	m.tables[name] = k
	k.table, err = deltalake.Open(ctx, k.store, committerOptions)
	if errors.Is(err, deltalake.ErrNotFound) {
		return k, nil
	}
	return k, err
}

// change brings a table to what it is at an epoch, by one commit with the rows.
func (m *mirror) change(ctx context.Context, epoch dataflow.Epoch, name string, portions []portion) (int64, error) {
	if err := m.checkBound(ctx, name, portions); err != nil {
		return 0, err
	}
	k, err := m.open(ctx, name)
	if err != nil {
		return 0, err
	}
	var have []column.Field
	if k.table != nil {
		s, err := k.table.Refresh(ctx)
		if err != nil {
			return 0, err
		}
		if have, ok := s.TxnVersion(m.app); ok && have >= int64(epoch) {
			return s.Version(), nil // an attempt before has come so far
		}
		have = slices.DeleteFunc(slices.Clone(s.Schema().Fields), func(f column.Field) bool { return since(f, epoch) }) // they come again
	}
	memory := jobmem.FromContext(ctx).Pinned(mergedChanges)
	defer memory.Release()
	s, err := sumUp(ctx, m.box, name, have, portions, memory)
	if err != nil {
		return 0, err
	}
	once := deltalake.Once(ctx, m.app, int64(epoch))
	switch {
	case k.table == nil && s.begun == nil:
		return 0, fmt.Errorf("there is no table in %s, and what becomes of it is no copy: %s: %w",
			tablePath(k.path), spec.NewSnapshot, spi.ErrStop)
	case k.table == nil:
		k.table, err = deltalake.CreateFrom(once, k.store, deltalake.CreateOptions{
			Schema: s.schema, Properties: map[string]string{"delta.enableDeletionVectors": "true"}, Table: committerOptions,
		}, s.whole(ctx, m.box), deltalake.WriteOptions{})
	case s.begun != nil:
		_, err = k.table.Overwrite(once, s.whole(ctx, m.box), deltalake.OverwriteOptions{Schema: s.schema})
	default:
		if err = m.evolve(ctx, k.table, s.schema, epoch); err != nil {
			return 0, err
		}
		if s.empty {
			_, err = k.table.Overwrite(once, s.whole(ctx, m.box), deltalake.OverwriteOptions{})
		} else {
			err = m.merge(ctx, once, k.table, s, epoch)
		}
	}
	if err != nil {
		return 0, err
	}
	Announce(ctx, m.env.Operator, k.path, k.table)
	m.maintain(k)
	return k.table.Latest().Version(), nil
}

// sinceMark is the key of a column's metadata that has the epoch by which it came. Until that is committed, rows from
// before may have to be filled.
const sinceMark = "weir.since"

// since tells whether a column came with an epoch.
func since(f column.Field, epoch dataflow.Epoch) bool {
	return string(f.Metadata[sinceMark]) == strconv.FormatUint(uint64(epoch), 10)
}

// evolve adds columns that the database's table has got.
func (m *mirror) evolve(ctx context.Context, t *deltalake.Table, rows *column.Schema, epoch dataflow.Epoch) error {
	on, schema := "true", &column.Schema{Fields: slices.Clone(rows.Fields)}
	for k, f := range schema.Fields {
		have := t.Latest().Schema()
		i := have.Index(f.Name)
		if i < 0 {
			schema.Fields[k].Metadata = map[string]json.RawMessage{sinceMark: json.RawMessage(strconv.FormatUint(uint64(epoch), 10))}
		}
		if i >= 0 && !f.Type.Equal(have.Fields[i].Type) && column.Widens(have.Fields[i].Type, f.Type) {
			if _, err := t.SetProperties(ctx, map[string]*string{wideningProperty: &on}); err != nil {
				return err
			}
		}
	}
	_, err := t.EvolveSchema(ctx, schema)
	return err
}

// merge changes the rows that changed. Those that were there before a column have in it what the database gave them.
func (m *mirror) merge(ctx, once context.Context, t *deltalake.Table, s *sum, epoch dataflow.Epoch) error {
	if err := s.find(ctx, t); err != nil {
		return err
	}
	rows, err := s.batch(true)
	if err != nil {
		return err
	}
	parse := func(format string, args ...any) *deltalake.Expr {
		e, wrong := deltalake.ParseExpr(fmt.Sprintf(format, args...))
		err = errors.Join(err, wrong)
		return e
	}
	var on []string
	for _, i := range s.key {
		on = append(on, fmt.Sprintf("target.%[1]s = source.%[1]s", quoted(s.schema.Fields[i].Name)))
	}
	comes, stays := map[string]*deltalake.Expr{}, map[string]*deltalake.Expr{}
	for _, f := range s.schema.Fields {
		comes[f.Name] = parse("source.%s", quoted(f.Name))
		if stays[f.Name] = comes[f.Name]; rows.Column(keptColumn+f.Name) != nil {
			stays[f.Name] = parse("CASE WHEN source.%s THEN target.%[2]s ELSE source.%[2]s END", quoted(keptColumn+f.Name), quoted(f.Name))
		}
	}
	match := parse("%s", strings.Join(on, " AND "))
	clauses := []deltalake.MergeClause{
		{Action: deltalake.MatchedDelete, If: parse("source.%s", quoted(goneColumn))}, {Action: deltalake.MatchedUpdate, Set: stays},
		{Action: deltalake.NotMatchedInsert, If: parse("NOT source.%s", quoted(goneColumn)), Set: comes},
	}
	filled, wrong := s.filled(t.Latest(), epoch)
	if err = errors.Join(err, wrong); err != nil {
		return err
	}
	if len(filled) > 0 {
		clauses = append(clauses, deltalake.MergeClause{Action: deltalake.NotMatchedBySourceUpdate, Set: filled})
	}
	_, err = t.Merge(once, deltalake.Merge{Source: deltalake.Batches(rows), On: match, Clauses: clauses})
	return err
}

// find looks in the table for values of rows whose keys changed, where the log did not tell them.
func (s *sum) find(ctx context.Context, t *deltalake.Table) error {
	if len(s.moved) == 0 {
		return nil
	}
	for b, err := range t.Latest().Scan(ctx, deltalake.ScanOptions{}) {
		if err != nil {
			return err
		}
		keys := s.keys(b)
		for i := range int32(b.Len) {
			if key := string(appendRow(nil, keys, int(i))); len(s.moved[key]) > 0 {
				row := column.NewBatch(b.Schema)
				row.Gather(b, []int32{i})
				s.meet(key, row, 0)
			}
		}
	}
	return nil
}

// filled returns the values that rows from before have in columns which come with an epoch.
func (s *sum) filled(have *deltalake.Snapshot, epoch dataflow.Epoch) (map[string]*deltalake.Expr, error) {
	out := map[string]*deltalake.Expr{}
	for name, value := range s.fill {
		i := have.Schema().Index(name)
		if i < 0 || !since(have.Schema().Fields[i], epoch) {
			continue
		}
		v, err := filling(have.Schema().Fields[i], value)
		if err != nil {
			return nil, err
		}
		out[name] = &expr.Expr{Op: "lit", Val: column.ScalarAt(v, 0), Text: "'" + strings.ReplaceAll(value, "'", "''") + "'"}
	}
	return out, nil
}

// maintain schedules what a commit has made due. A table is compacted and vacuumed once it has had many small files.
func (m *mirror) maintain(k *kept) {
	s := k.table.Latest()
	if k.upkeep == nil {
		cfg := &config{path: tablePath(k.path), location: k.path, minFiles: 10, fileSize: s.TargetFileSize()}
		k.upkeep = m.newUpkeep(k.table, cfg, m.env, m.clock)
	}
	u := k.upkeep
	u.log.Committed()
	var small []*deltalake.AddFile
	for f := range s.AllFiles() {
		if f.Size < u.cfg.fileSize*3/4 {
			small = append(small, f)
		}
	}
	if len(small) >= u.cfg.minFiles {
		u.added(small)
	} else if u.recent != nil {
		u.added(nil)
	}
	u.written.Store(s.Timestamp().UnixMilli()) // a mirror prepares its rows outside the table
}
