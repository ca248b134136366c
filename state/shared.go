package state

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// This file has the resources that all stores of a worker process share: one block cache, one cache of open files, and
// the limits on concurrent compactions and downloads. Sharing them keeps the worker's memory and background work
// bounded, however many subtasks it runs. Flink likewise shares memory among the RocksDB instances of a slot.
//
// Invariant: a Shared outlives its stores. The worker closes it after all of them.

// SharedOptions configures a Shared. A zero field means the default that its comment ends with.
type SharedOptions struct {
	CacheBytes  int64 // the maximum size of the block cache (see SetCacheBytes); 64 MiB
	OpenFiles   int   // files that Pebble keeps open; 4,096
	Compactions int   // concurrent compactions; half the CPUs, at least 1
	Fetches     int   // concurrent downloads; 16
}

func (o SharedOptions) withDefaults() SharedOptions {
	o.CacheBytes = cmp.Or(o.CacheBytes, 64<<20)
	o.OpenFiles = cmp.Or(o.OpenFiles, 4096)
	o.Compactions = cmp.Or(o.Compactions, max(1, runtime.GOMAXPROCS(0)/2))
	o.Fetches = cmp.Or(o.Fetches, 16)
	return o
}

func (o SharedOptions) validate() error {
	var errs []error
	if o.CacheBytes < 1<<20 {
		errs = append(errs, fmt.Errorf("CacheBytes %d is below 1 MiB", o.CacheBytes))
	}
	if o.OpenFiles < 64 {
		errs = append(errs, fmt.Errorf("OpenFiles %d is below 64", o.OpenFiles))
	}
	if o.Compactions < 1 {
		errs = append(errs, fmt.Errorf("Compactions %d is below 1", o.Compactions))
	}
	if o.Fetches < 1 {
		errs = append(errs, fmt.Errorf("Fetches %d is below 1", o.Fetches))
	}
	if len(errs) > 0 {
		return fmt.Errorf("state: %w", errors.Join(errs...))
	}
	return nil
}

// A Shared holds what the stores of one worker share. It is safe for concurrent use.
type Shared struct {
	opts          SharedOptions
	cache         *pebble.Cache
	files         *pebble.FileCache
	downloadSlots chan struct{} // a semaphore, with one token for each running download
	filterBytes   atomic.Int64  // bytes of all absence filters
	wakeup        chan struct{} // wakes grantLoop
	stop          chan struct{}
	done          sync.WaitGroup

	mu         sync.Mutex // guards the fields below, and those of the schedulers
	callsDone  *sync.Cond // signaled when a scheduler's calls reach zero
	schedulers []*compactionScheduler
	running    int // running compactions of all stores

	sizeMu     sync.Mutex // guards the fields below
	cacheBytes int64      // the current size of the block cache
	unreserve  func()     // releases the reservation that shrinks the cache; nil before the first
}

// NewShared returns a Shared without stores.
func NewShared(o SharedOptions) (*Shared, error) {
	o = o.withDefaults()
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := &Shared{
		opts:          o,
		cache:         pebble.NewCache(o.CacheBytes),
		files:         pebble.NewFileCache(runtime.GOMAXPROCS(0), o.OpenFiles),
		downloadSlots: make(chan struct{}, o.Fetches),
		wakeup:        make(chan struct{}, 1),
		stop:          make(chan struct{}),
		cacheBytes:    o.CacheBytes,
	}
	s.callsDone = sync.NewCond(&s.mu)
	s.done.Add(1)
	go s.grantLoop()
	return s, nil
}

// SetCacheBytes resizes the block cache, up to SharedOptions.CacheBytes. Pebble's cache has a fixed capacity, so the
// difference is reserved in it.
func (s *Shared) SetCacheBytes(n int64) {
	n = min(n, s.opts.CacheBytes)
	s.sizeMu.Lock()
	defer s.sizeMu.Unlock()
	if n == s.cacheBytes {
		return
	}
	if s.unreserve != nil {
		// The old reservation goes first. Both together could empty the cache for a moment.
		s.unreserve()
	}
	s.cacheBytes, s.unreserve = n, s.cache.Reserve(int(s.opts.CacheBytes-n))
}

// Memory returns the bytes of the block cache and of the absence filters. The cache counts with its whole current size
// even if it is not full, so that the caller can subtract it from a memory limit. With cgo, it is outside the Go heap.
func (s *Shared) Memory() (blocks, filters int64) {
	s.sizeMu.Lock()
	defer s.sizeMu.Unlock()
	return s.cacheBytes, s.filterBytes.Load()
}

// cacheFull reports whether at least seven eighths of the block cache are in use.
func (s *Shared) cacheFull() bool {
	blocks, _ := s.Memory()
	return s.cache.Size() >= blocks-blocks/8
}

// Close releases the caches. All stores must be closed first.
func (s *Shared) Close() {
	close(s.stop)
	s.done.Wait()
	s.files.Unref()
	s.cache.Unref()
}
