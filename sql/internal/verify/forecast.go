package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/viewdiff"
)

// A forecast computes the rows that views will have after a change, at the positions of their live versions. If
//
//	gold@7 records silver@5, and silver@5 records offset 90 of a topic,
//
// then gold@7 is compared with the new gold over the new silver over 90 records, whatever has arrived since.
type forecast struct {
	checker  *Checker
	now      streaming.Lake
	views    map[string]*changedView // by tableKey
	computed map[TableVersion]*futureRows
	altered  map[string]*column.Schema // the Tables of the view that is being compiled
}

type changedView struct {
	viewdiff.View
	compiled *matview.Definition // nil if the definition does not compile
	err      error
}

// futureRows are those of a view after the change.
type futureRows struct {
	*changedView
	live    *verifier // the version that they correspond to; nil for a new view
	table   string    // in DuckDB
	stamped []string  // the columns that depend on the time of the computation
	notes   []string
}

func tableKey(name string) string { return strings.TrimPrefix(strings.ToLower(name), "default.") }

// Diff says how the rows of views will change. Each must come after those that it reads.
func (checker *Checker) Diff(ctx context.Context, views []viewdiff.View) (all []viewdiff.Result) {
	f := &forecast{checker, checker.lake.ForJobs(ctx), map[string]*changedView{}, map[TableVersion]*futureRows{}, nil}
	for _, v := range views {
		c := &changedView{View: v}
		f.altered = v.Tables
		c.compiled, c.err = checker.session.Definition(f, v.Name, v.Definition)
		if v.Unknown != "" {
			c.err = errors.New(v.Unknown)
		}
		f.views[tableKey(v.Name)] = c
		var result viewdiff.Result
		rows, err := f.rows(ctx, c, -1)
		if err == nil {
			result, err = checker.diffRows(ctx, rows)
		}
		if err != nil {
			result = viewdiff.Result{View: v.Name, Unknown: duck.WithoutLine(duck.CleanError(err)).Error()}
		}
		all = append(all, result)
	}
	return all
}

// Table implements streaming.Lake with the columns that the views will have.
func (f *forecast) Table(name string) (*streaming.LakeTable, error) {
	c := f.views[tableKey(name)]
	if schema := f.altered[tableKey(name)]; c == nil && schema != nil {
		return &streaming.LakeTable{Schema: schema}, nil
	}
	if c == nil {
		return f.now.Table(name)
	}
	if c.compiled == nil {
		return nil, fmt.Errorf("its input %s changes, and is not computed", name)
	}
	n := c.compiled.View.Node
	t := &streaming.LakeTable{Schema: new(column.Schema), View: true, AppendOnly: n.Mode != plan.Retract}
	for _, field := range n.Schema.Fields {
		t.Schema.Fields = append(t.Schema.Fields, column.Col(field.Name, field.Type))
	}
	return t, nil
}

// rows returns what becomes of a version of a view. A negative version is the newest.
func (f *forecast) rows(ctx context.Context, c *changedView, version int64) (r *futureRows, err error) {
	if c.err != nil {
		return nil, c.err
	}
	r = &futureRows{changedView: c}
	if r.live, err = f.openLive(ctx, c.Live, version); err != nil {
		return nil, err
	}
	if r.live != nil {
		version = r.live.Version
	}
	at := TableVersion{Name: c.Name, Version: version}
	if known := f.computed[at]; known != nil {
		return known, nil
	}
	var columns []string
	for _, field := range c.fields() {
		columns = append(columns, sqltext.Ident(field.Name)+" "+ducksql.TypeName(field.Type))
	}
	r.table, err = f.checker.db.CreateTemporary(ctx, "("+strings.Join(columns, ", ")+")")
	switch stored := f.overStored(r); {
	case err != nil:
	case stored != nil:
		err = f.project(ctx, r, stored)
	case c.Way == model.WayContinue || c.Way == model.WayKeep:
		err = f.carry(ctx, r)
	default:
		err = f.compute(ctx, r)
	}
	if err == nil {
		f.computed[at] = r
	}
	return r, err
}

// openLive returns nil for a view that does not exist, or whose job has never committed a result.
func (f *forecast) openLive(ctx context.Context, name string, version int64) (*verifier, error) {
	if t, err := f.now.Table(name); t == nil {
		return nil, err
	}
	v := f.checker.newVerifier(name, version)
	err := v.open(ctx)
	if err != nil && version < 0 && v.Definition != nil && v.View.Node != nil && v.stored.record == nil {
		return nil, nil
	}
	return v, err
}

func (c *changedView) fields() []column.Field { return c.compiled.View.Node.Schema.Fields }

// predecessor returns the live column that a new one succeeds, or nil.
func (r *futureRows) predecessor(name string) *column.Field {
	if r.From != nil {
		name = r.From[name]
	}
	if r.live == nil || r.live.schema.Index(name) < 0 {
		return nil
	}
	return &r.live.schema.Fields[r.live.schema.Index(name)]
}

func (f *forecast) insert(ctx context.Context, r *futureRows, q duck.Query) error {
	return f.checker.db.Exec(ctx, duck.Query{Text: fmt.Sprintf("INSERT INTO %s FROM (%s)", r.table, q.Text)})
}

// compute runs the new query over the inputs of the live version.
func (f *forecast) compute(ctx context.Context, r *futureRows) error {
	v := f.checker.newVerifier(r.Name, -1)
	v.Definition, v.behavior = r.compiled, replay.Examine(r.compiled.View.Node)
	v.stored = &storedVersion{record: new(view.Record)}
	v.stored.record.Clock = clock.Wall().Now().UnixMicro()
	if r.live != nil {
		v.stored.record.Clock = cmp.Or(r.live.stored.record.Clock, v.stored.record.Clock)
	}
	if err := v.checkBatchForm(); err != nil {
		return err
	}
	for _, scan := range v.behavior.Scans {
		table := tableOfScan(scan.Name)
		at := slices.IndexFunc(v.Tables, func(t *streaming.Table) bool {
			return tableOfScan(t.Name) == table && t.Rows != nil
		})
		if at < 0 || v.inputs[table] != nil && v.inputs[table].Loaded {
			return fmt.Errorf("the job reads %s in several ways", table)
		}
		in, err := f.read(ctx, r, v.Tables[at], scan)
		if err != nil {
			return fmt.Errorf("its input %s cannot be read: %w", table, err)
		}
		v.inputs[table] = in
		if in.Skipped > 0 {
			r.notes = append(r.notes, fmt.Sprintf("%d bad records in %s are left out", in.Skipped, table))
		}
	}
	r.stamped = v.behavior.Stamped
	for how := r.timing(v.behavior); ; how.SkipBadRows = true {
		printed, err := v.print(how)
		if err != nil {
			return err
		}
		q, err := f.checker.session.PreparePrinted(ctx, printed)
		if err != nil {
			return err
		}
		if printed.Ranking.Exists {
			r.notes = append(r.notes, "the job may order tied rows differently")
		}
		err = f.insert(ctx, r, q)
		if !isBadRow(err) || how.SkipBadRows {
			return err
		}
		r.notes = append(r.notes, fmt.Sprint("the query fails for some rows, which are left out: ",
			duck.WithoutLine(duck.CleanError(err))))
	}
}

// timing returns the variant that closes the windows at the live watermark, and notes what else depends on time.
func (r *futureRows) timing(b replay.Behavior) (how variant) {
	hasWatermark := r.live != nil && r.live.stored.record.Watermark != nil
	if b.Closes && hasWatermark && r.live.watermark != math.MaxInt64 {
		how.ClosedAt = new(r.live.watermark - b.Lag.Microseconds())
	}
	if b.Waits || b.Closes && !hasWatermark {
		r.notes = append(r.notes, "it includes rows that the job emits only when its watermark advances")
	}
	if b.Timed {
		r.notes = append(r.notes, "it includes records that the job may drop as late")
	}
	if b.Doubt != "" {
		r.notes = append(r.notes, b.Doubt)
	}
	return how
}

// read returns an input as far as the live version has read it, and all of one that is new to the view.
func (f *forecast) read(
	ctx context.Context, r *futureRows, t *streaming.Table, scan *plan.Node,
) (*external.Input, error) {
	op, name, loader := scan.Op.(plan.Scan), external.DeltaName(scan), f.checker.loader
	if name == nil {
		var until []dataflow.SplitState
		var overrides []dataflow.Override
		if at := r.position(func(old plan.Scan) bool { return optimize.SameInput(old, op) }); at != nil {
			until, overrides = splitsOf(*at), overridesOf(*at)
		}
		if r.Way == model.WayLoseHistory {
			return loader.ScanRemains(ctx, t, scan, until, overrides...)
		}
		return loader.Scan(ctx, t, scan, until, true, overrides...)
	}
	table, version := op.Source.Options["table"][0], int64(-1)
	changed := f.views[tableKey(table)]
	if changed != nil {
		table = changed.Live
	}
	same := func(old plan.Scan) bool {
		return old.Follow != 0 && tableKey(old.Source.Options["table"][0]) == tableKey(table)
	}
	if at := r.position(same); at != nil {
		recorded, whole := versionOf(*at)
		if !whole {
			return nil, errors.New("the view reflects only a part of one of its commits: try again")
		}
		version = recorded.Version
	}
	if changed == nil {
		in, _, err := loader.Delta(ctx, t, name, version)
		return in, err
	}
	upstream, err := f.rows(ctx, changed, version)
	if err != nil {
		return nil, err
	}
	if len(upstream.notes)+len(upstream.stamped) > 0 {
		r.notes = append(r.notes, "the notes on "+changed.Name+" apply too")
	}
	return &external.Input{Table: t, From: upstream.table, Schema: changed.compiled.View.Node.Schema}, nil
}

// position returns that of the live version in the first of its scans that matches, or nil.
func (r *futureRows) position(matches func(plan.Scan) bool) *view.Input {
	if r.live == nil {
		return nil
	}
	for _, scan := range r.live.behavior.Scans {
		if at := r.live.stored.positionsOf(scan); at != nil && matches(scan.Op.(plan.Scan)) {
			return &at[0]
		}
	}
	r.notes = append(r.notes, "an input in which the live view has no position is read to its end")
	return nil
}
