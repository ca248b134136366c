package kernel

import "github.com/weirstream/weir/stream/spi"

// longestBatch is how long a micro-batch waits for a backlog, which a source may never work off.
const longestBatch = 600_000_000

// batchTime is the micro-batch of a source with SourceOptions.Batched.
type batchTime struct {
	newest int64 // the highest watermark of a split, which may be gone
	ending bool  // it ends when no split is behind
	since  int64 // clock when it began to end
}

// Batched implements spi.Batcher.
func (s *source[T]) Batched() bool { return s.o.Batched }

// EndBatch implements spi.Batcher.
func (s *source[T]) EndBatch() {
	if s.batch.ending {
		return
	}
	s.batch.ending, s.batch.since = true, s.clock
	for i := range s.splits {
		s.splits[i].behind = true
	}
}

// advanceByBatch moves the watermark if the batch has ended. It passes no split that is still behind.
func (s *source[T]) advanceByBatch(supply []spi.Supply) {
	for _, p := range s.splits {
		s.batch.newest = max(s.batch.newest, p.mark)
	}
	to, waits := s.batch.newest, false
	for i := range s.splits {
		p := &s.splits[i]
		p.behind = p.behind && (i >= len(supply) || supply[i] == spi.Waiting)
		if p.behind {
			to, waits = min(to, p.mark), true
		}
	}
	if s.batch.ending && (!waits || s.clock-s.batch.since >= longestBatch) {
		s.out, s.batch.ending = max(s.out, to), false
	}
}

// Batched implements spi.Batcher.
func (a *assigner[T]) Batched() bool { return a.source.Batched() }

// EndBatch implements spi.Batcher.
func (a *assigner[T]) EndBatch() { a.source.EndBatch() }
