package exec

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
)

// never is the time of what does not happen.
const never = int64(math.MaxInt64)

// reached returns the watermark for OnTimer. At the end of the input everything is due.
func reached[Out any](ctx stream.Context[Out]) int64 {
	if ctx.Ended() {
		return never
	}
	return ctx.Watermark().UnixMicro()
}

// renew sets the processing-time timer at which a key's state has been unchanged for a plan's TTL, if that is not 0.
func renew[Out any](ctx stream.Context[Out], ttl time.Duration) {
	if ttl > 0 {
		ctx.SetProcessingTimer("ttl", ctx.ProcessingTime().Add(ttl))
	}
}

// inPortionsIf runs f as the rest of an actor's call.
func inPortionsIf[Out any](ctx stream.Context[Out], many bool, f func()) {
	if many {
		ctx.InPortions(f)
		return
	}
	f()
}

// A timedRow is a row that is kept until the watermark has reached Until. Times include the lag of their columns.
type timedRow struct {
	Row       column.Packed
	At, Until int64
	Matched   bool
}

// A rowBuffer holds the timed rows of one key. The newest are part of the actor. The others are stored in chunks, so
// that they can be on disk and that a checkpoint writes only what has changed.
type rowBuffer struct {
	Recent []timedRow
	Chunks []chunkBounds
	NextID int64
}

// chunkBounds tell which rows a chunk has without reading it.
type chunkBounds struct {
	ID                        int64
	MinAt, MinUntil, MaxUntil int64
}

type chunk struct{ Rows []timedRow }

// chunkRows is the size of a new chunk.
const chunkRows = 128

// A chunkStore has the chunks of the buffers of one input.
type chunkStore struct {
	*stream.MapState[int64, chunk]

	// punctual says that rows must be handled as soon as they expire. Otherwise they may wait for their neighbors,
	// which saves timers.
	punctual bool
}

func newChunkStore(name string, punctual bool) chunkStore {
	return chunkStore{stream.NewMap[int64, chunk](name), punctual}
}

func boundsOf(id int64, rows []timedRow) chunkBounds {
	b := chunkBounds{id, never, never, math.MinInt64}
	for i := range rows {
		r := &rows[i]
		b.MinAt, b.MinUntil, b.MaxUntil = min(b.MinAt, r.At), min(b.MinUntil, r.Until), max(b.MaxUntil, r.Until)
	}
	return b
}

func (s chunkStore) due(b chunkBounds) int64 {
	if s.punctual {
		return b.MinUntil
	}
	return b.MaxUntil
}

func (b *rowBuffer) empty() bool { return len(b.Recent)+len(b.Chunks) == 0 }

// large reports whether emitting a result for each row needs portions.
func (b *rowBuffer) large() bool { return len(b.Chunks)*chunkRows >= fewRows }

// add keeps a row. It returns a time at which expire must be called at the latest, or never.
func (b *rowBuffer) add(ctx stream.Scope, s chunkStore, row timedRow) (due int64) {
	if due = never; s.punctual || len(b.Recent) == 0 {
		due = row.Until
	}
	if b.Recent = append(b.Recent, row); len(b.Recent) < chunkRows {
		return due
	}
	bounds := boundsOf(b.NextID, b.Recent)
	s.Put(ctx, bounds.ID, chunk{b.Recent})
	b.Recent, b.Chunks, b.NextID = nil, append(b.Chunks, bounds), b.NextID+1
	return s.due(bounds)
}

// probe calls match for each row that is not after until and does not expire before at. It marks those for which match
// returns true.
func (b *rowBuffer) probe(ctx stream.Scope, s chunkStore, at, until int64, match func(r *timedRow) bool) {
	marks := func(r *timedRow) bool { return r.At <= until && at <= r.Until && match(r) && !r.Matched }
	for _, bounds := range b.Chunks {
		if bounds.MinAt > until || at > bounds.MaxUntil {
			continue
		}
		stored, _ := s.Get(ctx, bounds.ID)
		var marked []timedRow // stored values must not change
		for i := range stored.Rows {
			if marks(&stored.Rows[i]) {
				if marked == nil {
					marked = slices.Clone(stored.Rows)
				}
				marked[i].Matched = true
			}
		}
		if marked != nil {
			s.Put(ctx, bounds.ID, chunk{marked})
		}
	}
	for i := range b.Recent {
		if marks(&b.Recent[i]) {
			b.Recent[i].Matched = true
		}
	}
}

// expire removes the rows that are due by now, and returns when it must be called again. If the store is punctual, it
// calls expired for each, in the order in which they were added.
func (b *rowBuffer) expire(ctx stream.Scope, s chunkStore, now int64, expired func(r timedRow)) (due int64) {
	goes := func(r timedRow) bool {
		if r.Until <= now && s.punctual {
			expired(r)
		}
		return r.Until <= now
	}
	due, kept := never, b.Chunks[:0]
	for _, bounds := range b.Chunks {
		if s.due(bounds) <= now {
			var rest []timedRow
			if s.punctual {
				stored, _ := s.Get(ctx, bounds.ID)
				rest = slices.DeleteFunc(slices.Clone(stored.Rows), goes)
			}
			if len(rest) == 0 {
				s.Delete(ctx, bounds.ID)
				continue
			}
			bounds = boundsOf(bounds.ID, rest)
			s.Put(ctx, bounds.ID, chunk{rest})
		}
		due, kept = min(due, s.due(bounds)), append(kept, bounds)
	}
	b.Chunks = kept
	if b.Recent = slices.DeleteFunc(b.Recent, goes); len(b.Recent) == 0 {
		b.Recent = nil
		return due
	}
	return min(due, s.due(boundsOf(0, b.Recent)))
}

// An alarm is the one timer of an actor that keeps timed rows.
type alarm struct {
	Set bool
	At  int64
}

// by makes sure that the timer fires at a time or before it.
func (a *alarm) by(ctx timers, at int64) {
	if at != never && (!a.Set || at < a.At) {
		*a = alarm{true, at}
		ctx.SetTimer("close", time.UnixMicro(at))
	}
}

// reset is for after the timer has fired. It sets it again, or forgets the key if the actor keeps nothing.
func (a *alarm) reset(ctx timers, at int64, keeps bool) {
	if *a = (alarm{}); keeps {
		a.by(ctx, at)
	} else {
		ctx.ClearExceptMaps()
	}
}

// timers is a stream.Context of any output type.
type timers interface {
	SetTimer(name string, at time.Time)
	ClearExceptMaps()
}
