package stream

import (
	"reflect"

	"github.com/weirstream/weir/dataflow"
)

// A Change is one step of a result that changes: a row that comes or goes. An update is two of
// them, the row before and the row after. Whoever adds the rows that came and takes away those
// that went has the result of now, in whatever order they arrive.
//
// Aggregate, Last, TopChanges and JoinAll make streams of changes, and Map with Inserted makes
// one of rows that only come. Write gives them to sinks that can take rows back: delta.Table with
// delta.Key, kafka.To with kafka.Compacted. Aggregate, Top, JoinAll and JoinTable take rows back, too; to all
// other operators a Change is a row like any other.
//
// A retraction that differs from its row, as after an upgrade or behind a function that reads a clock, is
// matched by key where the key is known: that of kafka.Compacted, of Last, or of RetractByKey. A result
// without a key is a multiset. Retractions that find no row count in unmatched_retractions_total.
type Change[T any] struct {
	Kind ChangeKind
	Row  T
}

// ChangeKind says what a Change does.
type ChangeKind = dataflow.ChangeKind

// The kinds of changes.
const (
	Insert       = dataflow.Insert
	UpdateBefore = dataflow.UpdateBefore // goes, for an UpdateAfter
	UpdateAfter  = dataflow.UpdateAfter
	Delete       = dataflow.Delete
)

// Inserted returns the change that a row makes which comes and stays:
// stream.Map(orders, "orders that stay", stream.Inserted).
func Inserted[T any](row T) Change[T] { return Change[T]{Row: row} }

// Gone reports whether the row goes, by Delete or UpdateBefore.
func (c Change[T]) Gone() bool { return c.Kind == Delete || c.Kind == UpdateBefore }

// Sign returns -1 for a row that goes and 1 for one that comes: what a sum takes it times.
func (c Change[T]) Sign() int64 {
	if c.Gone() {
		return -1
	}
	return 1
}

// tell emits what makes a result of was one of now; nil is none.
func tell[T any](ctx Context[Change[T]], was, now *T) {
	switch {
	case was == nil && now == nil:
	case was == nil:
		ctx.Emit(Change[T]{Insert, *now})
	case now == nil:
		ctx.Emit(Change[T]{Delete, *was})
	case !same(was, now):
		ctx.Emit(Change[T]{UpdateBefore, *was})
		ctx.Emit(Change[T]{UpdateAfter, *now})
	}
}

// Takes says what a sink does with the rows of a result that changes.
type Takes string

// What sinks take.
const (
	TakesRows Takes = "" // that come and stay, and no changes
	// TakesChanges is a sink that gets the row of each change, in any order and at any subtask.
	// The Head of their batch tells what each does. Once an epoch's are summed up, the rows that
	// remain are the result.
	TakesChanges Takes = "changes"
	// TakesNewest is a sink with a hook "key", which gets for each key its row whenever that
	// changes, in order, or the last one as a Delete.
	TakesNewest Takes = "newest"
	// TakesAny is a sink that gets rows as they are: of a stream of changes each Change, as a struct.
	TakesAny Takes = "any"
)

// changing is any Change.
type changing interface {
	Gone() bool
	Sign() int64
	write(of any, name string, sink *Sink) Written
	withRowOf(other any) any
}

// withRowOf returns c with the row of another Change of its type.
func (c Change[T]) withRowOf(other any) any { return Change[T]{c.Kind, other.(Change[T]).Row} }

// same reports whether two rows say the same.
func same[T any](a, b *T) bool { return reflect.DeepEqual(a, b) }

// signOf returns how often a row counts: -1 times if it is a Change that is Gone.
func signOf[T any]() func(T) int64 {
	if !isChange[T]() {
		return func(T) int64 { return 1 }
	}
	return func(row T) int64 { return any(row).(changing).Sign() }
}

// isChange reports whether rows of type T are changes.
func isChange[T any]() bool {
	var row T
	_, ok := any(row).(changing)
	return ok
}

// write writes a stream of changes.
func (Change[T]) write(of any, name string, sink *Sink) Written {
	s := of.(Stream[Change[T]])
	var rows Stream[T]
	switch sink.Takes {
	case TakesChanges:
		rows = Process(s, name+" changes", func(out Emitter[T], c Change[T]) {
			out.e.Sides.Change = c.Kind
			out.Emit(c.Row)
		})
		rows.edge.op().typ = ChangesType
	case TakesNewest:
		rows = newestOf(s, name+" changes", sink.Hooks)
	default:
		s.g.fault("sink %q adds rows for good, and those of %v also go: write them to delta.Table with delta.Key or to kafka.To with kafka.Compacted, or Map them to rows that say what changed", name, reflect.TypeFor[T]())
		return s.g.writeRows(s.edge, name, sink)
	}
	w := s.g.writeRows(rows.edge, name, sink)
	w.by = rows.edge.op()
	return w
}

// ChangesType is the Type of the operator that Write puts between a stream of changes and its
// sink.
const ChangesType = "changes"
