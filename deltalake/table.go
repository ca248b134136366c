package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// TableOptions configures a Table. A zero field means its default.
type TableOptions struct {
	Now         func() time.Time // stamps commits; time.Now
	Engine      string           // engineInfo of commits; "weir-deltalake"
	Parallelism int              // large files that are read at once, and 8 times as many small ones; 8
	Attempts    int              // of one commit before a conflict that never ends is reported; 1000
	Patience    time.Duration    // for a store that fails while a commit is written; 5s
	Memory      int64            // bytes of decoded rows that one scan may hold; 256 MiB
	// SkipChecksums leaves out the version checksum file after each commit, which
	// costs one small write and lets others check the table and open it faster.
	SkipChecksums bool
	// NoAutoCompact leaves compaction to the caller, whatever
	// delta.autoOptimize.autoCompact of the table says.
	NoAutoCompact bool
	// ForgetRemoved keeps no removed files in memory, of which a table that is written
	// and compacted all the time has many for a week. It is for who reads for long or
	// writes data files: a Delta checkpoint and Vacuum then read them from the log.
	ForgetRemoved bool
	// MaintainsView allows writes to a materialized view, which otherwise fail with a *ViewError. It is for the view's job.
	MaintainsView bool
	// DeferUpkeep keeps Delta checkpoints, log compaction and log cleaning out of commits. The caller runs Upkeep and
	// ExpireLog instead.
	DeferUpkeep bool
}

func (o TableOptions) filled() (TableOptions, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Engine = cmp.Or(o.Engine, "weir-deltalake")
	o.Parallelism = cmp.Or(o.Parallelism, 8)
	o.Attempts = cmp.Or(o.Attempts, 1000)
	o.Patience = cmp.Or(o.Patience, 5*time.Second)
	o.Memory = cmp.Or(o.Memory, 256<<20)
	var errs []error
	if o.Parallelism < 0 {
		errs = append(errs, fmt.Errorf("deltalake: Parallelism %d is negative", o.Parallelism))
	}
	if o.Attempts < 0 {
		errs = append(errs, fmt.Errorf("deltalake: Attempts %d is negative", o.Attempts))
	}
	if o.Patience < 0 {
		errs = append(errs, fmt.Errorf("deltalake: Patience %v is negative", o.Patience))
	}
	if o.Memory < 0 {
		errs = append(errs, fmt.Errorf("deltalake: Memory %d is negative", o.Memory))
	}
	return o, errors.Join(errs...)
}

// Table is an open Delta table. It remembers the newest snapshot that it has
// seen, so that a commit reads only what is new. It is safe for concurrent use,
// and any number of Tables, processes and machines may use one table.
//
// A Table stays with the table that it opened. When that is dropped, renamed or
// replaced by another folder, reads of the log and commits return a *ReplacedError.
type Table struct {
	store Store
	opts  TableOptions

	mu struct {
		sync.Mutex
		latest    *Snapshot // newest seen; never nil
		refreshed time.Time
		cleaned   time.Time    // when old log files were last looked for
		written   writtenFiles // of the last Delta checkpoint
		replaced  replacements
		deferred  deferredUpkeep
	}
}

// Open reads the newest version of the table at the root of store. A folder
// without a Delta log gives an error that wraps ErrNotFound.
func Open(ctx context.Context, store Store, opts TableOptions) (*Table, error) {
	return openAt(ctx, store, -1, opts)
}

// openAt is Open for one version; below 0 is the newest.
func openAt(ctx context.Context, store Store, version int64, opts TableOptions) (*Table, error) {
	o, err := opts.filled()
	if err != nil {
		return nil, err
	}
	t := &Table{store: store, opts: o}
	s, err := t.load(ctx, version)
	if err != nil {
		return nil, err
	}
	t.mu.latest, t.mu.refreshed = s, o.Now()
	return t, nil
}

// ReadVersion reads one version of the table at the root of store. Unlike Open it
// has no need of the newest one, which may be damaged or ask for a feature that this
// package lacks. It refuses what At refuses.
func ReadVersion(ctx context.Context, store Store, version int64, opts TableOptions) (*Snapshot, error) {
	if version < 0 {
		return nil, fmt.Errorf("deltalake: version %d is negative", version)
	}
	t, err := openAt(ctx, store, version, opts)
	if err != nil {
		return nil, err
	}
	return t.mu.latest, nil
}

// ReadTime reads the newest version of the table at the root of store that is not
// younger than at. Like ReadVersion it has no need of the newest one, unless that is
// damaged and only it tells whether it is younger.
func ReadTime(ctx context.Context, store Store, at time.Time, opts TableOptions) (*Snapshot, error) {
	l, err := openStream(ctx, store, -1, anyCheckpoint, opts)
	if l == nil || l.head.metadata == nil || ctx.Err() != nil {
		return nil, err
	}
	// Whatever is wrong with the newest version, what the log says up to there tells how
	// the table keeps the times of the older ones.
	version, err := l.t.versionUpTo(ctx, l.head.version, l.head.metadata, at)
	if err != nil {
		return nil, err
	}
	return ReadVersion(ctx, store, version, opts)
}

// Store returns the store that the table lives in.
func (t *Table) Store() Store { return t.store }

// Latest returns the newest snapshot seen so far, without I/O.
func (t *Table) Latest() *Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.latest
}

// staleAfter is when a snapshot is so old that the log behind it may have been
// cleaned up, so that a look at the next version proves nothing.
const staleAfter = 24 * time.Hour

// Refresh reads the commits made since the newest snapshot seen and returns the
// newest one.
func (t *Table) Refresh(ctx context.Context) (*Snapshot, error) {
	t.mu.Lock()
	s, at := t.mu.latest, t.mu.refreshed
	t.mu.Unlock()
	now := t.opts.Now()
	var err error
	if now.Sub(at) > staleAfter {
		s, err = t.loadSame(ctx, -1)
	} else {
		s, err = t.advance(ctx, s)
	}
	if err != nil {
		return nil, err
	}
	return t.keep(s, now), nil
}

// fresh returns the newest snapshot seen, after a look at the log if that was
// long ago.
func (t *Table) fresh(ctx context.Context) (*Snapshot, error) {
	t.mu.Lock()
	s, at := t.mu.latest, t.mu.refreshed
	t.mu.Unlock()
	if s.version >= 0 && t.opts.Now().Sub(at) > staleAfter {
		return t.Refresh(ctx)
	}
	return s, nil
}

// keep remembers s when it is the newest, and returns the newest. now is zero if the log may go on after s.
func (t *Table) keep(s *Snapshot, now time.Time) *Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.version > t.mu.latest.version {
		t.mu.latest = s
	}
	if !now.IsZero() {
		t.mu.refreshed = now
	}
	return t.mu.latest
}

// At returns the snapshot of one version. A *VersionError says that it does not
// exist or no longer does.
func (t *Table) At(ctx context.Context, version int64) (*Snapshot, error) {
	if version < 0 {
		return nil, fmt.Errorf("deltalake: version %d is negative", version)
	}
	if s := t.Latest(); s.version == version {
		return s, nil
	}
	return t.loadSame(ctx, version)
}

// loadSame is load for a table that is open already: it refuses a version of another one.
func (t *Table) loadSame(ctx context.Context, version int64) (*Snapshot, error) {
	known := t.Latest()
	s, err := t.load(ctx, version)
	if cerr := known.stillThere(ctx); cerr != nil {
		return nil, cerr
	}
	return s, err
}

// AtTime returns the newest snapshot that is not younger than at.
func (t *Table) AtTime(ctx context.Context, at time.Time) (*Snapshot, error) {
	v, err := t.versionAt(ctx, at)
	if err != nil {
		return nil, err
	}
	return t.At(ctx, v)
}

// CreateOptions describes a new table. Schema is required.
type CreateOptions struct {
	Schema           *Schema
	PartitionColumns []string
	ClusterBy        []string          // columns that Optimize clusters rows by; not with PartitionColumns
	Properties       map[string]string // for example delta.appendOnly
	Name             string
	Description      string
	IfNotExists      bool // open the table when there is one, whatever its schema
	Table            TableOptions
}

// Create makes a table at the root of store with version 0 and opens it. An
// error that wraps ErrExists says that there is one already.
func Create(ctx context.Context, store Store, opts CreateOptions) (*Table, error) {
	return create(ctx, store, opts, Commit{Operation: "CREATE TABLE"}, nil)
}

// CreateFrom is Create with rows: version 0 has them all.
func CreateFrom(ctx context.Context, store Store, opts CreateOptions, source iter.Seq2[*Batch, error], o WriteOptions) (*Table, error) {
	return create(ctx, store, opts, Commit{Operation: "CREATE TABLE AS SELECT"}, func(t *Table, first *Commit) error {
		w, err := t.writeSource(ctx, t.mu.latest, source, o, nil)
		if err != nil {
			return err
		}
		first.Adds, first.Metrics = w.adds, writeMetrics(w.adds, w.rows)
		return nil
	})
}

// create makes a table whose first commit also holds what first says, and what fill, which
// may be nil, adds to it.
func create(ctx context.Context, store Store, opts CreateOptions, first Commit, fill func(*Table, *Commit) error) (*Table, error) {
	o, err := opts.Table.filled()
	if err != nil {
		return nil, err
	}
	if opts.Schema == nil {
		return nil, errors.New("deltalake: CreateOptions.Schema is not set")
	}
	t, err := Open(ctx, store, o)
	switch {
	case err == nil && opts.IfNotExists:
		return t, nil
	case err == nil:
		return nil, fmt.Errorf("%w: the table is at version %d", ErrExists, t.Latest().version)
	case !errors.Is(err, errNoTable):
		return nil, err
	}
	meta, protocol, err := newMetadata(&opts, o.Now())
	if err != nil {
		return nil, err
	}
	var system []DomainMetadata
	if opts.ClusterBy != nil {
		spec, err := NewFileSpec(meta)
		if err == nil {
			err = spec.clusterable(opts.ClusterBy)
		}
		if err != nil {
			return nil, fmt.Errorf("deltalake: create table: %w", err)
		}
		system = append(system, spec.clusteringAction(opts.ClusterBy))
	}
	t = &Table{store: store, opts: o}
	t.mu.latest = &Snapshot{
		table: t, version: -1, protocol: protocol, metadata: meta, files: newFileSet(), removes: newRemoveMap(),
		txns: map[string]Txn{}, domains: map[string]DomainMetadata{}, steady: -1, base: -1,
	}
	if err := t.mu.latest.finish(); err != nil {
		return nil, err
	}
	if err := t.mu.latest.spec.holdsData(); err != nil {
		return nil, err
	}
	t.mu.refreshed = o.Now()
	if first.Parameters == nil {
		first.Parameters = map[string]string{"partitionBy": plainjson.Text(meta.PartitionColumns), "properties": plainjson.Text(meta.Configuration), "isManaged": "false"}
	}
	if fill != nil {
		if err := fill(t, &first); err != nil {
			return nil, err
		}
	}
	first.Protocol, first.Metadata, first.create, first.system = protocol, meta, true, system
	_, err = t.Commit(ctx, first)
	if err != nil && fill != nil && certain(err) {
		err = errors.Join(err, t.drop(ctx, first.Adds))
	}
	if opts.IfNotExists && (errors.Is(err, ErrExists) || errors.As(err, new(*ConflictError))) { // another writer created the table first
		return Open(ctx, store, o)
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}
