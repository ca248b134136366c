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

// This file has helpers for the keyed operators of a plan: emitting batches, handing state over in an upgrade, and
// state TTL. Aggregates, joins and top-n without windows are built on stream.ProcessKeyed. They get rows as columns,
// with the binary key as the last column, and emit columns. An aggregate may get partial sums instead.
//
// They share one rule. A retraction may overtake its own insertion, so they count rows with signed numbers, and a row
// exists while its count is positive. With a TTL, a retraction that finds no row is dropped instead, because its row
// may have expired.

// UnmatchedRetractionsMetric counts the retractions that were dropped because they found no row.
const UnmatchedRetractionsMetric = "unmatched_retractions_total"

// OutputRows is the number of rows in the batches that keyed operators emit.
const OutputRows = 1024

// HeldBytes limits the memory for the previous results of held keys, whose changes are not yet emitted.
const HeldBytes = 8 << 20

// HoldsNothing is embedded in a stream.KeyedProcessor that neither holds keys nor lets them expire.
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

// Gather copies the first len(to) columns of rows into empty columns. It skips the elements of to that are nil.
func Gather(to []*column.Vector, rows []Row) {
	// If the rows span several batches, size each text column once, instead of growing it for each batch.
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

// EmitInserts emits the given number of rows of a batch as insertions.
func EmitInserts[S any](keys stream.Keys[S, Row], batch *column.Batch, rows int) {
	EmitBatch(keys, batch, slices.Repeat([]stream.ChangeKind{stream.Insert}, rows))
}

// InheritedState returns the state that a node takes over from its predecessor in the previous version of the plan, as
// a stream of rows (see plan.Inherit). ok is false if there is none.
func (b *Builder) InheritedState(n *plan.Node) (state Rows, ok bool) {
	in := n.Inputs[0]
	if in.Predecessor() != nil && !b.Replays {
		return b.Rows[in.Inputs[1]], true
	}
	return state, false
}

// AddSeed adds a plan.Seed, which emits the restored state of its input for nodes that an upgrade has added. rows is
// the output of that input.
func (b *Builder) AddSeed(n *plan.Node, rows Rows) Rows {
	if b.Replays {
		return rows
	}
	// If only seeds read the input, its ordinary output has no reader and must be discarded.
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

// SourceTTL returns the option for the state from which a source derives retractions. That state must never expire, or
// an update would duplicate its key and a delete would be lost. Older releases gave it the plan's TTL, so it keeps the
// layout with expiry times if it began with one.
func (b *Builder) SourceTTL() stream.StateOption { return NeverExpires((b.TTL > 0) != b.TTLToggled) }

// NeverExpires returns the option for state that is kept forever. If timed is set, the state has the stored layout of
// state with a TTL.
func NeverExpires(timed bool) stream.StateOption {
	if !timed {
		return stream.TTL(0)
	}
	return stream.TTL(math.MaxInt64)
}

// TTLWarner returns a function whose first call logs that a node is exempt from the TTL, if it is. The warning is
// logged at run time, because a job that continues from an older release, where that state expired, is not checked
// again.
func (b *Builder) TTLWarner(n *plan.Node) func() {
	return sync.OnceFunc(func() {
		why := b.Plan.TTLWarning(n)
		if why != "" && !b.Test {
			slog.Warn("some state does not expire", "pipeline", b.Pipeline, "reason", why)
		}
	})
}
