package delta

import (
	"errors"
	"time"

	"github.com/weirstream/weir/stream"
)

// Static reads a table as the static side of stream.JoinTable: its rows as changes, each with the
// event time from which it holds. The job begins with the version that the table has at its start, or
// that of FromVersion or FromTime, and that holds for all earlier times. Without RefreshEvery it is
// the only one; with it, the table may be changed in any way and needs no change data feed.
//
// The source has the name given and one subtask. A test pushes rows of StaticRow to it.
func Static[T any](g *stream.Graph, name, path string, options ...ReadOption) stream.Stream[stream.Change[T]] {
	src := Read[StaticRow[T]](path, append([]ReadOption{reading("rows", "static")}, options...)...)
	if src.Options["changes"] != "" {
		src.Err = errors.Join(src.Err, errors.New("delta: Static compares whole versions: leave out Changes, SkipChanges and AddedOnly"))
	}
	from := func(r StaticRow[T]) time.Time { return r.From }
	rule := stream.Punctuated(from, func(r StaticRow[T]) (time.Time, bool) { return r.From, r.Mark })
	return stream.Process(stream.Read(g, name, src, rule).Parallelism(1), name+" changes", func(out stream.Emitter[stream.Change[T]], r StaticRow[T]) {
		switch {
		case r.Mark:
		case r.Gone:
			out.Emit(stream.Change[T]{Kind: stream.Delete, Row: r.Row})
		default:
			out.Emit(stream.Inserted(r.Row))
		}
	}).Parallelism(1)
}

// A StaticRow is what the source of Static gives: a row that comes or goes, or a mark.
type StaticRow[T any] struct {
	From time.Time // zero for the first version
	Gone bool
	Mark bool // there is no row: all changes before From were given
	Row  T
}

// RefreshEvery lets a Static table follow its commits at each multiple of d, counted from 1970-01-01
// 00:00 UTC: from then on the newest version holds that was committed by then. So which version a row
// meets depends on its event time and on the table's log, and not on when the row is read. Only the
// files that differ between two versions are read.
//
// The table's event time follows the clock, in steps of LookEvery, and stands for two seconds at each
// refresh, for commits that are under way. Option refresh.
func RefreshEvery(d time.Duration) ReadOption {
	return func(decl *declaration) {
		if d < time.Millisecond || d%time.Millisecond != 0 {
			decl.fault("delta: a table cannot be refreshed every %v: give whole milliseconds, or leave RefreshEvery out to read it once", d)
		}
		decl.options["refresh"] = d.String()
	}
}
