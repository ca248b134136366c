package operator

import (
	"log/slog"
	"math"
	"slices"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Aggregates, joins and top-n without windows are operators of stream.ProcessKeyed. They get rows as columns, with the
// binary key as one more, and emit columns.
//
// A retraction may overtake its own insertion. They therefore count rows with signed numbers, and a row is there while
// its number is above zero. With a TTL, a retraction that finds no row is dropped instead: its row has expired.

// UnmatchedRetractionsMetric counts those that were dropped.
const UnmatchedRetractionsMetric = "unmatched_retractions_total"

// OutputRows is the size of the batches that those operators emit.
const OutputRows = 1024

// HeldBytes bounds the memory for the earlier results of the keys that an operator holds.
const HeldBytes = 8 << 20

// HoldsNothing completes a stream.KeyedProcessor that neither holds keys nor lets them expire.
type HoldsNothing[S, Out any] struct{}

// Full implements stream.KeyedProcessor.
func (HoldsNothing[S, Out]) Full() bool { return false }

// Release implements stream.KeyedProcessor.
func (HoldsNothing[S, Out]) Release(stream.Keys[S, Out]) error { return nil }

// Expire implements stream.KeyedProcessor.
func (HoldsNothing[S, Out]) Expire(stream.Keys[S, Out]) {}

// StringView returns bytes as a string without a copy. They must not change while the string is in use.
func StringView(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// SignOf returns 1 for a row that is added, and -1 for one that is retracted.
func SignOf(r Row) int64 {
	if r.Gone() {
		return -1
	}
	return 1
}

// EmitBatch emits the rows of a batch, each with its kind of change.
func EmitBatch[S any](keys stream.Keys[S, Row], batch *column.Batch, kinds []stream.ChangeKind) {
	batch.Len = len(kinds)
	for i, kind := range kinds {
		keys.Emit(Row{Batch: batch, At: int32(i), Change: kind})
	}
}

// Gather adds the first columns of rows to empty columns. It skips those that are nil.
func Gather(to []*column.Vector, rows []Row) {
	for c, v := range to {
		if v != nil && v.Offsets != nil && v.Children == nil && rows[0].Batch != rows[len(rows)-1].Batch {
			size := 0
			for _, r := range rows {
				size += len(r.Batch.Columns[c].Bytes(int(r.At)))
			}
			v.Data, v.Offsets = slices.Grow(v.Data, size), slices.Grow(v.Offsets, len(rows))
		}
	}
	for _, run := range record.Runs(rows) {
		for c, v := range to {
			if v != nil {
				v.Gather(run.Batch.Columns[c], run.At)
			}
		}
	}
}

// EmitInserts emits a batch that has so many rows, each as an insertion.
func EmitInserts[S any](keys stream.Keys[S, Row], batch *column.Batch, rows int) {
	EmitBatch(keys, batch, slices.Repeat([]stream.ChangeKind{stream.Insert}, rows))
}

// InheritedState returns the state that such a node takes, if there is any.
func (b *Builder) InheritedState(n *plan.Node) (state Rows, ok bool) {
	in := n.Inputs[0]
	if in.Predecessor() != nil && !b.Replays {
		return b.Rows[in.Inputs[1]], true
	}
	return state, false
}

// AddSeed adds a plan.Seed. rows are those of its input.
func (b *Builder) AddSeed(n *plan.Node, rows Rows) Rows {
	if b.Replays {
		return rows
	}
	if !slices.ContainsFunc(ReadersOf(b.Plan, n.Inputs[0]), func(reader *plan.Node) bool {
		_, seeds := reader.Op.(plan.Seed)
		return !seeds
	}) {
		stream.Discard(rows, n.Name+" end")
	}
	seed := b.Seeds[n.Inputs[0]]
	if seed != nil {
		return seed(n)
	}
	return stream.Seed(rows, n.Name, SeedPart(n))
}

// SeedPart returns the part of its input's state that a plan.Seed emits.
func SeedPart(seed *plan.Node) string { return seed.Op.(plan.Seed).Part }

// SourceTTL is for the state by which a source retracts its rows. If that expired, an update would double its key
// and a delete would be lost. Released versions gave it the plan's TTL, so it keeps the layout of state that has one.
func (b *Builder) SourceTTL() stream.StateOption { return NeverExpires((b.TTL > 0) != b.TTLToggled) }

// NeverExpires returns the option of state that is kept for ever. timed says that its rows have an expiry time anyway.
func NeverExpires(timed bool) stream.StateOption {
	if !timed {
		return stream.TTL(0)
	}
	return stream.TTL(math.MaxInt64)
}

// TTLWarner returns a function whose first call logs that a node is exempt from the TTL, if it is. Nobody checks a job
// that runs on from a release in which that state expired.
func (b *Builder) TTLWarner(n *plan.Node) func() {
	return sync.OnceFunc(func() {
		why := b.Plan.TTLWarning(n)
		if why != "" && !b.Test {
			slog.Warn("some state does not expire", "pipeline", b.Pipeline, "reason", why)
		}
	})
}
