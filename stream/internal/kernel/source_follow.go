package kernel

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Follows implements spi.Follower.
func (s *source[T]) Follows() bool { return s.o.Follow > 0 }

// follow sets t for a source whose silent splits follow the clock. No split is ever idle there: it holds
// time at its own watermark until it has been dry for the delay, and at the clock's from then on.
func (s *source[T]) follow(t *spi.EventTime, now int64, supply []spi.Supply) {
	if len(s.splits) == 0 {
		return
	}
	byClock := now - s.o.Follow - s.o.Lag - 1
	least, seen := dataflow.MaxTime, int64(0)
	for i := range s.splits {
		p := &s.splits[i]
		has := spi.Waiting
		if i < len(supply) {
			has = supply[i]
		}
		if has == spi.Waiting {
			p.seen = s.clock
		} else if has == spi.Dry && s.clock-p.seen >= s.o.Follow {
			p.mark = max(p.mark, byClock)
		}
		t.High, seen = max(t.High, p.mark), max(seen, p.seen)
		if has != spi.Over && p.mark < least {
			least, t.Last = p.mark, i
		}
	}
	if t.Last < 0 { // all splits are over, as files are, and the source waits for new ones
		if least = t.High; s.clock-seen >= s.o.Follow {
			least = max(least, byClock)
		}
	}
	s.out = max(s.out, least)
	t.Low, t.High, t.Idle = s.out, max(t.High, s.out), false
}

// newestCounted returns the newest time above floor and up to limit among the rows from index from on that
// SourceOptions.Only accepts, or dataflow.MinTime. It asks about the newest rows first, so usually about one.
func (s *source[T]) newestCounted(rows *Rows[T], from int, floor, limit int64) int64 {
	times := rows.Meta.Times
	newest := -1
	s.order = s.order[:0]
	for i := from; i < len(times); i++ {
		if times[i] > floor && times[i] <= limit {
			s.order = append(s.order, i)
			if newest < 0 || times[i] > times[newest] {
				newest = i
			}
		}
	}
	if newest < 0 {
		return dataflow.MinTime
	}
	if s.o.Only(rows.Values[newest]) {
		return times[newest]
	}
	slices.SortFunc(s.order, func(a, b int) int { return cmp.Compare(times[b], times[a]) })
	for _, i := range s.order {
		if i != newest && s.o.Only(rows.Values[i]) {
			return times[i]
		}
	}
	return dataflow.MinTime
}
