package index

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
)

// Options configure a Set. Lake is required.
type Options struct {
	Lake       string
	Dir        string       // keeps the stores between runs; "": a folder in Temp, which Close removes
	Temp       string       // the system's temporary folder
	CacheBytes int64        // of memory, for all indexes together; 256 MiB
	Clock      clock.Clock  // the wall clock
	Log        *slog.Logger // none
}

// A Set has the indexes of one lake on one server.
type Set struct{ opts Options }

// Open returns a Set, which builds and updates its indexes in the background until Close.
func Open(_ context.Context, o Options) (*Set, error) {
	if o.Clock == nil {
		o.Clock = clock.Wall()
	}
	return &Set{opts: o}, nil
}

// Close stops the Set. Later lookups get no answer.
func (s *Set) Close() error { return nil }

// Now returns a value for Freshness.After.
func (s *Set) Now() time.Duration { return s.opts.Clock.Monotonic() }

// Find returns a Handle of an index whose first columns are the given ones, in any order and letter case. The database
// and the table are spelled as in the catalog. maxLag is as in Freshness: it starts an index that declares no bound.
//
// Find returns nil if there is no such index, or it is not built yet. That takes no I/O, so ask again each time.
func (s *Set) Find(database, table string, columns []string, maxLag time.Duration) *Handle {
	return nil
}

const rowTag = 'r'

type shape struct {
	schema *column.Schema
	key    []int
}

type result struct{ batch *column.Batch }

func (r *result) reset(s *shape) { r.batch = column.NewBatch(s.schema) }

type index struct {
	name  string
	shape atomic.Pointer[shape]
}

func (x *index) read(*Handle, Freshness) (int64, bool) { return 0, false }
