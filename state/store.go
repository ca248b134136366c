package state

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// This file defines the Store, which holds one subtask's keyed state in a Pebble database, and opens, configures and
// closes that database. Rows enter it only as sorted files, one for each checkpoint (epoch). Beside Pebble, the store
// keeps the chain, which is the ordered list of files that restores it, and the absence filter, a Bloom filter over all
// its keys. Reading, writing, checkpointing and restoring have files of their own, which doc.go lists.
//
// Invariants:
//   - Ingesting the files of the chain in order yields exactly the rows that Pebble holds in the owned key groups. A
//     checkpoint is therefore just a copy of that list.
//   - Every row that Pebble holds of a declared state is in the absence filter, unless the filter is nil.
//   - Pebble's directory is only a cache. Open wipes it and Close removes it. The sorted files beside it outlive Close,
//     so that the next attempt need not download them.
//   - The first fatal error is kept, and every later read, write or restore returns it.

// Options configures a Store. Dir, Shared and Total are required. Any other zero field means the default that its
// comment ends with.
type Options struct {
	Dir     string             // used by this store alone; Open removes an earlier store's files
	Shared  *Shared            // the worker's caches and limits
	Groups  dataflow.KeyGroups // the key groups that the store owns
	Total   int                // the number of key groups of the pipeline
	Objects Objects            // the checkpoint store; if nil, only local files can be restored
	Infos   []dataflow.StateInfo
	Log     *slog.Logger // logs are discarded

	FileBytes    int64       // an epoch's file is split at about this size; 64 MiB
	MergeFiles   int         // a chain with more epoch files than this is merged; 48
	MergeFanIn   int         // the number of files in one merge; 16
	RebaseBytes  int64       // a smaller chain is never rebased; 1 MiB
	FS           FS          // the local disk
	Clock        clock.Clock // for retries, throttling and time limits; the wall clock
	NoBackground bool        // runs background work inline, for deterministic simulation
}

// FS is the file system that holds local state.
type FS = vfs.FS

// Disk returns the file system of this machine.
func Disk() FS { return vfs.Default }

func (o Options) withDefaults() Options {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.FileBytes = cmp.Or(o.FileBytes, 64<<20)
	o.MergeFiles = cmp.Or(o.MergeFiles, 48)
	o.MergeFanIn = cmp.Or(o.MergeFanIn, 16)
	o.RebaseBytes = cmp.Or(o.RebaseBytes, 1<<20)
	o.Clock = cmp.Or(o.Clock, clock.Wall())
	o.FS = cmp.Or(o.FS, Disk())
	return o
}

func (o Options) validate() error {
	var errs []error
	if o.Dir == "" {
		errs = append(errs, errors.New("Dir is missing"))
	}
	if o.Shared == nil {
		errs = append(errs, errors.New("Shared is missing"))
	}
	if o.Total < 1 || o.Total > dataflow.MaxKeyGroups {
		errs = append(errs, fmt.Errorf("Total %d is outside 1..%d", o.Total, dataflow.MaxKeyGroups))
	}
	if o.Groups.From < 0 || o.Groups.To > o.Total || o.Groups.Len() < 0 {
		errs = append(errs, fmt.Errorf("Groups %v is not within [0,%d)", o.Groups, o.Total))
	}
	if o.FileBytes < 1<<10 {
		errs = append(errs, fmt.Errorf("FileBytes %d is below 1 KiB", o.FileBytes))
	}
	if o.MergeFiles < 1 {
		errs = append(errs, fmt.Errorf("MergeFiles %d is below 1", o.MergeFiles))
	}
	if o.MergeFanIn < 2 {
		errs = append(errs, fmt.Errorf("MergeFanIn %d is below 2", o.MergeFanIn))
	}
	seen := map[dataflow.StateID]bool{}
	for _, s := range o.Infos {
		if s.ID == 0 || seen[s.ID] {
			errs = append(errs, fmt.Errorf("state %q has id %d, which is zero or another's", s.Name, s.ID))
		}
		seen[s.ID] = true
	}
	if len(errs) > 0 {
		return fmt.Errorf("state: %w", errors.Join(errs...))
	}
	return nil
}

// A Store holds the rows of one subtask.
type Store struct {
	opts       Options
	fs         vfs.FS
	dir        string // holds the sorted files
	db         *pebble.DB
	scheduler  *compactionScheduler
	storage    *storage
	hasPanes   map[dataflow.StateID]bool // by declared state: whether its row keys contain a window pane
	ctx        context.Context           // canceled by Close
	cancel     context.CancelCauseFunc
	background sync.WaitGroup // the goroutines of spawn
	// lastFileNum numbers new files. No number is used twice, so two files with equal content still have different
	// names, and removing the obsolete one cannot hit the other.
	lastFileNum atomic.Int64

	filter           atomic.Pointer[filter] // nil from a restore until it is rebuilt
	standby          atomic.Bool            // see Ahead
	compactionPaused atomic.Bool            // the store was held at the last WriteEpoch; see Hold
	misses           atomic.Int64           // lookups that found no row while there was no filter
	presence         presence
	failure          atomic.Pointer[error] // the first fatal error
	replacedBadCopy  atomic.Bool           // a local copy failed its verification
	verifyUrgent     chan struct{}         // closed when verification is no longer throttled
	verifyNow        func()                // closes verifyUrgent; idempotent and safe on any goroutine
	scanErr          error                 // of the last Scan; used only on the subtask's turn
	cursors          cursorCache
	loadBuffer       []int // reused by Load; only on the subtask's turn
	pointGetsLeft    int   // rows that Load will still read without a cursor; likewise

	// writeMu is held by everything that changes Pebble's rows: WriteEpoch and Restore. It is taken before mu.
	writeMu sync.Mutex

	mu                 sync.Mutex          // guards the fields below
	groups             dataflow.KeyGroups  // the key groups that the store owns
	chain              []dataflow.FileRef  // the files that restore the store, in order
	holdLimit          int                 // the store is held while the chain is shorter than this
	pauseEnd           time.Duration       // monotonic time at which a held store compacts again
	epoch              dataflow.Epoch      // the newest epoch that was written
	listed             []listedFiles       // what Files returned for the epochs that may be restored
	ownedFiles         map[string]struct{} // paths in dir that this store removes when obsolete
	pins               map[uint64]*pin     // Pebble's tables that are kept for a rebase, by number
	filterBuild        *filterBuild        // the filter that is being built, or nil
	keysAtLastBuild    int64               // the number of keys that the last build found
	downloading        int                 // calls of Restore whose files are not all local yet
	unverified         int                 // calls of Restore whose files are not all verified yet
	awaitsFirstEpoch   bool                // no epoch was written since the last restore
	hasOverlappingRuns bool                // the chain still has a restore's overlapping sorted runs
	verified           chan struct{}       // closed while unverified is 0
	merging            bool                // a merge of epoch files is running
	pinning            bool                // pinAhead is running
	buildingFilter     bool                // buildFilter is running
	written            Written
	closed             bool
}

// Written counts what a store has written since Open.
type Written struct {
	Rows        int64 // frozen rows written to epoch files
	RowBytes    int64 // bytes of their keys and values
	EpochBytes  int64 // bytes of epoch files
	MergeBytes  int64 // bytes of merged epoch files
	RebaseBytes int64 // bytes of Pebble's tables that rebases added to the chain
	Merges      int64
	Rebases     int64
}

// listedFiles is the set of all files that Files has returned for one epoch.
type listedFiles struct {
	epoch dataflow.Epoch
	files map[string]bool // local paths
}

// filesDir is where a store keeps its sorted files, below Options.Dir.
const filesDir = "files"

// Open returns an empty store. It removes the files of any earlier store in Dir.
func Open(o Options) (*Store, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := &Store{
		opts: o, groups: o.Groups,
		hasPanes:   map[dataflow.StateID]bool{},
		pins:       map[uint64]*pin{},
		ownedFiles: map[string]struct{}{},
		verified:   make(chan struct{}),
	}
	s.storage = &storage{store: s, files: map[string]*backingFile{}}
	s.fs = noSyncFS{o.FS}
	s.scheduler = &compactionScheduler{shared: o.Shared, store: s, enabled: true}
	close(s.verified) // nothing is restored yet
	s.verifyUrgent = make(chan struct{})
	s.verifyNow = sync.OnceFunc(func() { close(s.verifyUrgent) })
	// Verification runs inline then, so its pauses would block the caller.
	if o.NoBackground {
		s.verifyNow()
	}
	s.dir = s.fs.PathJoin(o.Dir, filesDir)
	for _, i := range o.Infos {
		s.hasPanes[i.ID] = i.Panes
	}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	dbDir := s.fs.PathJoin(o.Dir, "pebble")
	for _, d := range []string{dbDir, s.dir} {
		if err := s.fs.RemoveAll(d); err != nil {
			return nil, fmt.Errorf("state: emptying %s: %w", d, err)
		}
		if err := s.fs.MkdirAll(d, 0o755); err != nil {
			return nil, fmt.Errorf("state: making %s: %w", d, err)
		}
	}
	db, err := pebble.Open(dbDir, s.pebbleOptions())
	if err == nil {
		err = limitReadAhead(db, s.storage)
		if err != nil {
			err = errors.Join(err, db.Close())
		}
	}
	if err != nil {
		s.cancel(ErrClosed)
		return nil, fmt.Errorf("state: opening Pebble in %s: %w", dbDir, err)
	}
	s.db, s.cursors.db = db, db
	s.setFilter(newFilter(0))
	return s, nil
}

// compactSubLevels is the number of sorted runs in level 0 at which Pebble compacts them. It is high, because epoch
// files arrive far more often than memtables would be flushed. The absence filter answers most lookups of missing keys,
// so more runs cost few reads and save much rewriting.
const compactSubLevels = 12

func (s *Store) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		Cache:                 s.opts.Shared.cache,
		FileCache:             s.opts.Shared.files,
		FS:                    newPebbleFS(s),
		FormatMajorVersion:    storeFormat,
		DisableWAL:            true,
		MemTableSize:          256 << 10,            // the memtable is never written
		L0CompactionThreshold: 2 * compactSubLevels, // Pebble starts to compact at half of this
		LBaseMaxBytes:         baseBytes(s.opts.Shared.opts.CacheBytes),
		L0StopWritesThreshold: 1 << 30, // never stall: ingestion is the only way to write
		Logger:                pebbleLog{s.opts.Log},
		// This limits one store. The compactionScheduler enforces the same limit for the whole worker.
		CompactionConcurrencyRange: func() (int, int) { return 1, s.opts.Shared.opts.Compactions },
	}
	for i := range o.Levels {
		o.Levels[i].BlockSize = blockBytes
		o.Levels[i].IndexBlockSize = indexBlockBytes
		o.Levels[i].FilterPolicy = bloomBits
		o.Levels[i].FilterType = pebble.TableFilter
		o.Levels[i].Compression = func() *block.CompressionProfile { return block.FastestCompression }
	}
	for i := range o.TargetFileSizes {
		o.TargetFileSizes[i] = 8 << 20
	}
	// By default, Pebble ends the process on corruption. Here the reader gets the error, and verification replaces a
	// bad local copy (see awaitVerification).
	o.EventListener = &pebble.EventListener{DataCorruption: func(i pebble.DataCorruptionInfo) {
		s.opts.Log.Warn("corrupt state file", "dir", s.opts.Dir, "path", i.Path, "error", i.Details)
		s.verifyNow()
	}}
	o.Experimental.CompactionScheduler = s.scheduler
	o.Experimental.RemoteStorage = s.storage
	return o
}

// baseBytes returns the target size of Pebble's base level, into which epoch files are compacted, for a block cache of
// the given size. With little memory or slowly changing rows, epoch files are small. A large base level would then be
// rewritten for every few new rows.
func baseBytes(cache int64) int64 { return min(16*cache, 64<<20) }

// setFilter replaces the absence filter, and updates the worker's count of filter memory. With nil, every lookup goes
// to Pebble.
func (s *Store) setFilter(f *filter) {
	var grown int64
	if f != nil {
		_, grown = f.stats()
	}
	old := s.filter.Swap(f)
	if old != nil {
		_, n := old.stats()
		grown -= n
	}
	s.opts.Shared.filterBytes.Add(grown)
}

// Groups returns the key groups that the store owns.
func (s *Store) Groups() dataflow.KeyGroups {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.groups
}

// FilesDir returns the directory of the files that Files lists.
func (s *Store) FilesDir() string { return s.dir }

// Written returns the totals since Open. Any goroutine may call it.
func (s *Store) Written() Written {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.written
}

// SubLevels returns the number of sorted runs in Pebble's level 0, each of which a read may have to search. Any
// goroutine may call it.
func (s *Store) SubLevels() int { return int(s.db.Metrics().Levels[0].Sublevels) }

// Bytes returns the size of the files that Pebble holds, including obsolete rows that compactions have not removed yet.
// Any goroutine may call it.
func (s *Store) Bytes() int64 {
	n, _, _, err := s.tableBytes()
	if err != nil {
		return 0
	}
	return n
}

// Err returns the store's fatal error, such as a *CorruptError, or nil. Any goroutine may call it.
func (s *Store) Err() error {
	p := s.failure.Load()
	if p != nil {
		return *p
	}
	return nil
}

// fail records a fatal error. Only the first one is kept.
func (s *Store) fail(err error) {
	if s.failure.CompareAndSwap(nil, &err) && !errors.Is(err, ErrClosed) {
		s.opts.Log.Error("state store failed", "dir", s.opts.Dir, "error", err)
	}
}

// Local returns a channel that is closed when every restored file is on the local disk and has passed its checksum, or
// has failed the store (see Err). Calling it ends the throttling of that verification. Any goroutine may call it.
func (s *Store) Local() <-chan struct{} {
	s.verifyNow()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.verified
}

// spawn runs f on a goroutine that Close waits for, or inline with Options.NoBackground. f must return soon after s.ctx
// is canceled. A closed store does not run f. s.mu must not be held.
func (s *Store) spawn(f func()) {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	s.background.Add(1)
	s.mu.Unlock()
	if s.opts.NoBackground {
		defer s.background.Done()
		f()
		return
	}
	go func() {
		defer s.background.Done()
		f()
	}()
}

// Close stops the background work and closes Pebble. The sorted files stay on disk for the next attempt. No Scan may be
// in progress. Close is idempotent.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()
	s.cancel(ErrClosed)
	s.background.Wait()
	s.writeMu.Lock() // waits for a WriteEpoch that is in progress
	defer s.writeMu.Unlock()
	s.cursors.clear() // Pebble reports open iterators as an error
	err := s.db.Close()
	s.setFilter(nil)
	s.fail(ErrClosed)
	dir := s.fs.PathJoin(s.opts.Dir, "pebble")
	if rerr := s.fs.RemoveAll(dir); err == nil {
		err = rerr
	}
	if err != nil {
		return fmt.Errorf("state: closing the store in %s: %w", s.opts.Dir, err)
	}
	return nil
}

// Remove closes the store and removes everything under its directory.
func (s *Store) Remove() error {
	err := s.Close()
	if rerr := s.fs.RemoveAll(s.opts.Dir); err == nil && rerr != nil {
		err = fmt.Errorf("state: removing %s: %w", s.opts.Dir, rerr)
	}
	return err
}

// pebbleLog forwards Pebble's log messages to the store's logger.
type pebbleLog struct{ log *slog.Logger }

func (l pebbleLog) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("pebble", "message", fmt.Sprintf(format, args...))
	}
}

func (l pebbleLog) Errorf(format string, args ...any) {
	l.log.Error("pebble", "message", fmt.Sprintf(format, args...))
}

// Fatalf panics, because Pebble expects it not to return.
func (l pebbleLog) Fatalf(format string, args ...any) {
	l.Errorf(format, args...)
	panic("state: pebble: " + fmt.Sprintf(format, args...))
}
