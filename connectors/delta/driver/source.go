package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/stream/spi"
)

const (
	readWho = "delta source"
	shares  = 64    // of the files at the start: each subtask reads some
	commits = "log" // the split of what is committed later
	feed    = "feed"
	static  = "static"
)

// Source is the spi.SourceDriver of kind "delta".
//
// The files that the table has at the start are dealt out to the subtasks by their paths.
// What is committed later is read by one of them, in the order of the commits: else no
// subtask could tell whether another one has rows of an earlier time still to come.
// shared_snapshot.go explains how that works if commits retract rows, and shared_commits.go how
// that subtask passes the work of large commits on where their order does not matter.
type Source struct {
	Store tablestore.Opener // opens a table's store; nil opens only local folders
	Clock clock.Clock       // of looks for new commits; nil: the wall clock

	sharedRows int64 // replaces the constant in tests
}

// reading is a checked declaration.
type reading struct {
	path     tablePath
	location string
	from     func(ctx context.Context, t *deltalake.Table) (place, error)
	once     bool
	changes  string
	every    time.Duration
	objects  bool          // rows are JSON
	static   bool          // rows are those of delta.Static
	refresh  time.Duration // of a static table; 0: it is read once
	follow   string        // how a query reads the table, as spec.FollowOption; "" for flows and Go jobs
	atomic   bool          // the first snapshot is, as spi.CatchUpHook says
	columns  []string      // that a query reads; nil: all
	most     weight        // of what is read between two checkpoints; 0: no limit

	newRowsBy []string // the key that tells the new rows of a commit from those that it replaces, or nil
	fixedPoll bool     // every was given, and does not back off
}

func readReading(c dataflow.Connector, settings map[string]string) (*reading, error) {
	o, err := option.Read(readWho, sourceOptions, c.Options, nil)
	if err != nil {
		return nil, err
	}
	r := &reading{
		path: tablePath(o.Text("path")), once: o.Switch("once"), changes: o.Text("changes"), every: o.Span("look_interval"), objects: o.Text("rows") == "json",
		static: o.Text("rows") == static, refresh: o.Span("refresh"), most: weight{o.Whole("max_files"), o.Size("max_bytes")},
		from: func(_ context.Context, t *deltalake.Table) (place, error) { return placeOf(t.Latest().Start()), nil },
	}
	if o.Has(spec.NewRowsOption) {
		r.newRowsBy = o.List(spec.NewRowsOption)
	}
	r.fixedPoll = o.Has("look_interval")
	if !r.fixedPoll {
		r.every = tablewatch.ShortestPause
	}
	starts := 0
	if o.Has("start_version") {
		starts++
		r.from = func(_ context.Context, t *deltalake.Table) (place, error) {
			from, newest := o.Whole("start_version"), t.Latest().Version()
			if r.once && from > newest+1 {
				return place{}, fmt.Errorf("it is to be read from version %d to the newest, which is %d: name an earlier one", from, newest)
			}
			return place{Table: t.Latest().Metadata().ID, Version: from}, nil
		}
	}
	if o.Has("start_time") {
		starts++
		r.from = func(ctx context.Context, t *deltalake.Table) (place, error) {
			c, err := t.Since(ctx, o.Moment("start_time"))
			return placeOf(c), err
		}
	}
	if o.Text("start") == "now" {
		starts++
		r.from = func(_ context.Context, t *deltalake.Table) (place, error) { return placeOf(t.Latest().End()), nil }
	}
	if o.Has(spec.VersionOption) {
		version := o.Whole(spec.VersionOption)
		r.from = func(_ context.Context, t *deltalake.Table) (place, error) {
			return place{Table: t.Latest().Metadata().ID, Version: version, Initial: true, Until: &version}, nil
		}
	}
	if r.static {
		r.from, r.once = staticStart(o), r.once || r.refresh == 0
	}
	if starts > 1 {
		return nil, fmt.Errorf("%s: more than one start is given: a version, a time or now", readWho)
	}
	if err := r.readFollowing(o, starts > 0); err != nil {
		return nil, fmt.Errorf("%s: table %q: %w", readWho, r.path, err)
	}
	if r.location, err = Locate(string(r.path), settings["lake.root"]); err != nil {
		return nil, fmt.Errorf("%s: %w", readWho, err)
	}
	return r, nil
}

// stopsAtChanges reports whether a reader of appends fails at every commit that updates or deletes rows.
func (r *reading) stopsAtChanges() bool { return r.changes == "fail" && r.newRowsBy == nil }

// Check refuses unknown options, wrong types and paths that cannot be resolved.
func (s Source) Check(c dataflow.Connector, settings map[string]string) error {
	_, err := readReading(c, settings)
	return err
}

// Open opens the table, refuses rows that do not fit it, and starts to read.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	if env.Connector.Options[spec.SeedOption] == "true" {
		return s.openSeed(ctx, env, restored, gen), nil
	}
	return s.open(ctx, env, restored, gen)
}

func (s Source) open(
	ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner,
) (spi.Reader, error) {
	r, err := s.reader(ctx, env)
	if errors.Is(err, deltalake.ErrNotFound) && len(restored) > 0 {
		return nil, fmt.Errorf("%s: table %q, which the job was reading, was dropped, renamed or deleted: %s", readWho, tablePath(env.Connector.Options["path"]), sourceCure)
	}
	if err != nil {
		return nil, err
	}
	r.gen = gen
	r.cfg.atomic = spec.HasHook(env, spi.CatchUpHook) && r.cfg.follow != "" && r.cfg.most == weight{}
	err = r.restore(ctx, restored)
	var log position
	if err == nil {
		log, err = logPositionIn(restored)
	}
	if err == nil {
		err = cmp.Or(r.openColumns(log.Columns), r.openTracker(log.upstream))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: table %q: %w", readWho, r.cfg.path, err)
	}
	r.changed = sync.NewCond(&r.mu)
	r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	r.notes.start(ctx, r)
	r.watchLog(ctx)
	if r.log != nil && r.tracker.column != nil {
		r.watch.Subscribe(env.Wake)
	}
	if r.has() {
		r.wg.Go(r.follow)
	}
	return r, nil
}

// Rereadable implements spi.Rereadable.
func (Source) Rereadable(dataflow.Connector) bool { return true }

// Bound implements spi.Bounder.
func (s Source) Bound(dataflow.Connector) (map[string]string, error) {
	return map[string]string{"once": "true"}, nil
}

// Probe implements spi.Prober.
func (s Source) Probe(ctx context.Context, env spi.Env) error {
	_, err := s.reader(ctx, env)
	return err
}

// reader opens the table and refuses rows that do not fit it.
func (s Source) reader(ctx context.Context, env spi.Env) (*reader, error) {
	cfg, err := readReading(env.Connector, env.Settings)
	if err != nil {
		return nil, err
	}
	fail := func(err error) (*reader, error) {
		return nil, fmt.Errorf("%s: table %q: %w", readWho, cfg.path, err)
	}
	var cols []rowtype.Column
	var json *objector
	var offset uintptr
	if cfg.objects {
		json, err = newObjector(env.Elem)
	} else if cfg.static {
		cols, env.Elem, offset, err = staticColumns(env.Elem)
	} else {
		cols, err = rowtype.Columns(env.Elem)
	}
	if err != nil {
		return fail(err)
	}
	store, err := s.openStore(ctx, cfg, env.Settings)
	if err != nil {
		return fail(err)
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir", ForgetRemoved: true})
	if errors.Is(err, deltalake.ErrNotFound) {
		return fail(fmt.Errorf("there is no table yet: run what writes it first: %w", err))
	}
	if err != nil {
		return fail(err)
	}
	r := &reader{env: env, cfg: cfg, table: t, cols: cols, offset: offset, json: json, clock: s.Clock, unsure: true}
	r.clock, r.sharedRows = cmp.Or(r.clock, clock.Wall()), cmp.Or(s.sharedRows, sharedRows)
	r.openedAt, r.openedWith = t.Latest().Version(), t.Latest().Schema()
	if err := r.fit(t.Latest().Schema().Fields); err != nil && env.Connector.Options[spec.VersionOption] == "" {
		return fail(err)
	}
	if err := checkNewRowsKey(cfg.newRowsBy, t.Latest(), t.Latest()); err != nil {
		return fail(err)
	}
	if cfg.changes == feed && !cfg.once && !strings.EqualFold(t.Latest().Metadata().Configuration["delta.enableChangeDataFeed"], "true") {
		return fail(fmt.Errorf("it keeps no change feed: set its property delta.enableChangeDataFeed to true, or %s",
			option.Advice(env.Elem, "remove changes: feed from the source", "read it without delta.Changes()")))
	}
	return r, nil
}

// openStore finds the table of a declaration, and notes its location there.
func (s Source) openStore(ctx context.Context, cfg *reading, settings map[string]string) (deltalake.Store, error) {
	var err error
	cfg.location, err = Find(ctx, s.Store, string(cfg.path), settings["lake.root"])
	if err != nil {
		return nil, err
	}
	return s.Store.Open(ctx, cfg.location)
}

// fit refuses rows whose columns the table does not have.
func (r *reader) fit(fields []deltalake.Field) error {
	if r.json != nil {
		for _, name := range r.cfg.columns {
			if column.FieldIndex(fields, name) < 0 {
				return explainFollowing(&deltalake.MissingColumnError{Column: name, Version: r.table.Latest().Version()})
			}
		}
		return nil
	}
	own := r.cols
	if r.cfg.changes == feed {
		fields = append(fields[:len(fields):len(fields)], changeFields...)
		if columnFor(own, deltalake.ChangeType) == nil {
			return fmt.Errorf("rows of %v cannot tell a deleted row from an inserted one: give them a field with the tag weir:%q", r.env.Elem, deltalake.ChangeType)
		}
	}
	if bad := unread(own, fields, ""); len(bad) > 0 {
		return fmt.Errorf("rows of %v do not fit it: %s", r.env.Elem, strings.Join(bad, "; "))
	}
	return nil
}

// A place is where reading goes on: at row Row of the live ones of data file File of a
// commit, or at row Row of the change feed of a version.
type place struct {
	Table   string `json:"table"`
	Version int64  `json:"version"`
	Initial bool   `json:"initial,omitempty"` // all rows of Version, not those that its commit added
	Feed    bool   `json:"feed,omitempty"`
	Retract bool   `json:"retract,omitempty"` // rows are read as spec.FollowChanges says
	File    int    `json:"file,omitempty"`
	Row     int64  `json:"row,omitempty"`
	Until   *int64 `json:"until,omitempty"` // the last version to read
	// DeletesFirst says that Row counts the deletes and preimages of the version before its other changes.
	DeletesFirst bool `json:"deletes_first,omitempty"`
	// Shared identifies a shared snapshot that retractions follow. Its shares have it in place of Retract, so that an
	// older release, which would not wait for them, refuses them.
	Shared string `json:"shared,omitempty"`
	// OldestFirst says that File counts the files of a snapshot by their modification times, and not by their paths.
	OldestFirst bool `json:"oldest_first,omitempty"`
	// Seen is the newest version that the reader knew of. Only checkpoints have it, and older ones do not.
	Seen *deltalake.Fingerprint `json:"seen,omitempty"`

	// Of a static table, of which the job has Version, or is getting it if that is Initial.
	Static bool  `json:"static,omitempty"`
	To     int64 `json:"to,omitempty"`   // the version that it is being changed to; 0: none
	From   int64 `json:"from,omitempty"` // the time of the last refresh, or that of To, in microseconds
}

func placeOf(c deltalake.Cursor) place {
	return place{Table: c.Table, Version: c.Version, Initial: c.Initial}
}

// then returns the beginning of a version behind p.
func (p place) then(version int64) place {
	return place{Table: p.Table, Version: version, Feed: p.Feed, Retract: p.Retract, Until: p.Until, Static: p.Static, From: p.From}
}

// restore finds what this subtask reads, and from where.
func (r *reader) restore(ctx context.Context, states []dataflow.SplitState) error {
	places, checked := map[string]place{}, map[deltalake.Fingerprint]bool{}
	for _, st := range states {
		var p place
		if err := json.Unmarshal(st.Position, &p); err != nil {
			return fmt.Errorf("restored state of split %q is damaged: %q", st.Split, st.Position)
		}
		if id := r.table.Latest().Metadata().ID; p.Table != id {
			return fmt.Errorf("the checkpoint was reading table %s, and this is another one, %s, made anew in its place: %s", p.Table, id, sourceCure)
		}
		if p.Seen != nil && !checked[*p.Seen] {
			if err := p.Seen.Check(ctx, r.table.Store()); err != nil {
				return withReadCure(err)
			}
			checked[*p.Seen] = true
		}
		p.Seen = nil
		if p.OldestFirst {
			p.Shared = "" // see Snapshot
		}
		if p.Feed != (r.cfg.changes == feed) {
			return errors.New("the checkpoint's place is of the other way to read, with or without the change feed: " +
				spec.StartFresh)
		}
		if (p.Retract || p.Shared != "") != r.cfg.retracts() {
			return errors.New("the checkpoint's place is of the other way to read, with or without updates and deletes: " +
				spec.StartFresh)
		}
		if p.Static != r.cfg.static {
			return errors.New("the checkpoint's place is of the other way to read, by Read or by Static: give the source another name")
		}
		places[st.Split] = p
	}
	if states == nil {
		start, err := r.start(ctx)
		if err != nil {
			return err
		}
		places[commits] = start
		if start.Initial && !start.Feed && !start.Retract && !start.Static || start.Shared != "" {
			places[commits] = start.then(start.Version + 1)
			start.Retract = false
			for k := range shares {
				places[strconv.Itoa(k)] = start
			}
		}
	}
	r.shares = map[int]place{}
	for k := range shares {
		if p, ok := places[strconv.Itoa(k)]; ok {
			r.assignShare(k, p)
		}
	}
	if p, ok := places[commits]; ok && r.owner(0) == r.env.Index {
		p = r.bounded(p)
		r.log, r.backlog = &p, backlog{next: p.firstCommit(), checked: r.clock.Monotonic()}
	}
	return nil
}

// bounded returns a place with the end that the declaration asks for.
func (r *reader) bounded(p place) place {
	if !r.cfg.once {
		p.Until = nil
	} else if p.Until == nil {
		p.Until = new(r.table.Latest().Version())
	}
	return p
}

// withReadCure adds to a *ReplacedError how the job can run again.
func withReadCure(err error) error {
	if errors.As(err, new(*deltalake.ReplacedError)) {
		return fmt.Errorf("%w: %s", err, sourceCure)
	}
	return err
}

// has tells whether the subtask has anything to read.
func (r *reader) has() bool { return r.log != nil || len(r.shares) > 0 }

// start decides where a job without state begins.
func (r *reader) start(ctx context.Context) (place, error) {
	p, err := r.cfg.from(ctx, r.table)
	if err != nil {
		return p, err
	}
	p.Feed, p.Retract = r.cfg.changes == feed, r.cfg.retracts()
	p = r.bounded(p)
	// Spark cuts the first snapshot into batches in the order of writing, and scripts rely on the last write winning.
	p.OldestFirst = p.Initial && r.cfg.most != weight{} && spec.HasHook(r.env, spi.MicroBatchHook)
	switch {
	case r.env.Parallelism == 1 || p.Feed || p.Static || !p.Initial:
		return p, nil
	case p.Retract:
		return r.shareStart(ctx, p)
	}
	return r.agree(ctx, p)
}
