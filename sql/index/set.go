package index

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

// Options configure a Set. Lake is required.
type Options struct {
	Lake       string
	Dir        string       // keeps the stores between runs; "": a folder in Temp, which Close removes
	Temp       string       // the system's temporary folder
	CacheBytes int64        // of memory, for all indexes together; 256 MiB
	OnDemand   bool         // even an index that declares a bound is built only when Find asks for it
	Erased     func() error // empties the server's other caches after an erasure; may be nil
	Clock      clock.Clock  // the wall clock
	Log        *slog.Logger // none
}

// A Set has the indexes of one lake on one server.
type Set struct {
	opts   Options
	names  *catalog.Catalog
	billed bool // the lake is in an object store
	rights *catalog.SharedRights
	env    environment
	folder folder
	builds *semaphore.Weighted // one at a time, which bounds their memory
	stop   func() error

	running map[string]*running                         // by storeName; it belongs to watch
	erased  int64                                       // the last announcement that watch has followed
	byTable atomic.Pointer[map[catalog.Folder][]*index] // in lower case, shortest keys first
}

// running is a follower with its goroutine.
type running struct {
	*follower
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// Open returns a Set, which builds and updates its indexes in the background until Close.
func Open(ctx context.Context, o Options) (*Set, error) {
	ctx = context.WithoutCancel(ctx)
	s, err := newSet(ctx, o)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { s.watch(ctx) })
	watching.Go(func() { s.rights.Renew(ctx) })
	s.stop = sync.OnceValue(func() error {
		cancel()
		watching.Wait()
		defer s.env.cache.Unref()
		return errors.Join(s.follow(ctx, nil), s.folder.close())
	})
	return s, nil
}

func newSet(ctx context.Context, o Options) (s *Set, err error) {
	o.Clock, o.Log = cmp.Or(o.Clock, clock.Wall()), cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	s = &Set{opts: o, folder: folder{kept: o.Dir, temp: o.Temp}, builds: semaphore.NewWeighted(1)}
	s.byTable.Store(new(map[catalog.Folder][]*index))
	s.names, err = catalog.Open(ctx, o.Lake, o.Clock)
	if err == nil && o.Dir != "" {
		_, err = s.folder.open()
	}
	if err != nil {
		return nil, err
	}
	s.billed = !strings.HasPrefix(s.names.Location(catalog.Default, ""), "file:")
	s.rights = s.names.ShareRights()
	cache := pebble.NewCache(cmp.Or(o.CacheBytes, 256<<20) + 2*memtableBytes) // or they could take all of a small one
	s.env = environment{vfs.Default, cache, defaultLimits}
	return s, nil
}

// Close stops the Set. Later lookups get no answer.
func (s *Set) Close() error { return s.stop() }

// Now returns a value for Freshness.After.
func (s *Set) Now() time.Duration { return s.opts.Clock.Monotonic() }

// Rights returns the lake's grants, mostly without a request.
func (s *Set) Rights(ctx context.Context) (*catalog.Rights, error) { return s.rights.Get(ctx) }

// Find returns a Handle of an index whose first columns are the given ones, in any order and letter case. The database
// and the table are spelled as in the catalog. maxLag is as in Freshness: it starts an index that declares no bound.
//
// Find returns nil if there is no such index, or it is not built yet. That takes no I/O, so ask again each time.
func (s *Set) Find(database, table string, columns []string, maxLag time.Duration) *Handle {
	name := catalog.Folder{Database: database, Name: table}
	for _, x := range (*s.byTable.Load())[lowerCase(name)] {
		order := prefixOrder(x.columns, columns)
		if order == nil || x.want(maxLag) <= 0 {
			continue
		}
		if sh := x.shape.Load(); sh != nil && sh.table == name {
			return &Handle{index: x, shape: sh, order: order}
		}
	}
	return nil
}

func lowerCase(f catalog.Folder) catalog.Folder {
	return catalog.Folder{Database: strings.ToLower(f.Database), Name: strings.ToLower(f.Name)}
}

// watch follows the declarations until ctx ends.
func (s *Set) watch(ctx context.Context) {
	every := time.Second
	if s.billed {
		every *= 10
	}
	for failing := false; ctx.Err() == nil; {
		declared, erased, err := s.names.IndexesAndErasure(ctx)
		if err == nil {
			err = s.follow(ctx, declared)
		}
		if err == nil && erased != s.erased {
			err = s.purge(erased)
		}
		if err == nil {
			err = s.folder.keepOnly(s.running)
		}
		if err != nil && !failing && ctx.Err() == nil {
			s.opts.Log.Warn("indexes cannot follow the catalog", "error", err)
		}
		failing = err != nil
		_ = clock.Sleep(ctx, s.opts.Clock, clock.InStep(s.opts.Clock, every)) // the loop looks at ctx
	}
}

// purge has each stored index look for a seal, even if it waits for its first lookup since the server started.
func (s *Set) purge(erased int64) error {
	for name, r := range s.running {
		if s.folder.has(name) {
			r.index.behind.Store(true)
			signal(r.index.wake)
		}
	}
	RemoveAbandoned(cmp.Or(s.opts.Temp, os.TempDir()))
	if s.opts.Erased != nil {
		if err := s.opts.Erased(); err != nil {
			return err
		}
	}
	s.erased = erased
	return nil
}

// follow starts a follower for each new declaration, and stops those that have none.
func (s *Set) follow(ctx context.Context, declared []catalog.Index) (err error) {
	slices.SortStableFunc(declared, func(a, b catalog.Index) int { return len(a.Columns) - len(b.Columns) })
	next, byTable := map[string]*running{}, map[catalog.Folder][]*index{}
	for _, d := range declared {
		name := storeName(d)
		r := cmp.Or(next[name], s.running[name])
		if r == nil {
			ctx, cancel := context.WithCancel(ctx)
			r = &running{follower: s.newFollower(d), cancel: cancel}
			r.done.Go(func() { r.run(ctx) })
		}
		if r.index.maxLag.Swap(int64(d.MaxLag)) != int64(d.MaxLag) {
			signal(r.index.wake)
		}
		table := lowerCase(r.index.table)
		next[name], byTable[table] = r, append(byTable[table], r.index)
	}
	s.byTable.Store(&byTable)
	for name, r := range s.running {
		if next[name] == nil {
			r.cancel()
			r.done.Wait()
			err = errors.Join(err, r.close(s.opts.Dir != ""))
		}
	}
	s.running = next
	return err
}

func (s *Set) newFollower(d catalog.Index) *follower {
	x := newIndex(d, s.opts.Clock)
	table := source{lake: s.opts.Lake, names: s.names, name: x.table}
	return &follower{set: s, index: x, folder: storeName(d), source: table}
}
