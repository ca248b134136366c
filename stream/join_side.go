package stream

import (
	"math"
	"slices"
)

// A side keeps the rows of one stream by key and time: in buckets of width microseconds,
// each in parts, so that a row costs the same however many there are.
type side[T any] struct {
	rows     *MapState[bucket, part[T]]
	width    int64
	from, to int64 // of the other side's rows that a row may join, relative to it
}

type bucket struct {
	At   int64
	Part int32
}

// A part is some rows of a bucket; the first one tells how many parts there are.
type part[T any] struct {
	Parts int32
	Rows  []kept[T]
}

type kept[T any] struct {
	At     int64
	Joined bool
	Row    T
}

const partRows = 32

func floorDiv(a, b int64) int64 {
	if a < 0 {
		return -((-a + b - 1) / b)
	}
	return a / b
}

// add keeps a row and returns the buckets that hold some.
func (s *side[T]) add(ctx Scope, buckets []int64, row kept[T]) []int64 {
	at := bucket{At: floorDiv(row.At, s.width)}
	first, ok := s.rows.Get(ctx, at)
	if !ok {
		i, _ := slices.BinarySearch(buckets, at.At)
		s.rows.Put(ctx, at, part[T]{1, []kept[T]{row}})
		return slices.Insert(slices.Clone(buckets), i, at.At)
	}
	last := first
	if first.Parts > 1 {
		at.Part = first.Parts - 1
		last, _ = s.rows.Get(ctx, at)
	}
	if len(last.Rows) < partRows {
		last.Rows = append(slices.Clip(last.Rows), row)
		s.rows.Put(ctx, at, last)
		return buckets
	}
	first.Parts++
	s.rows.Put(ctx, bucket{At: at.At}, first)
	s.rows.Put(ctx, bucket{at.At, first.Parts - 1}, part[T]{Rows: []kept[T]{row}})
	return buckets
}

// join calls match with each row whose time lies in [from, to] and notes that it was joined if match
// says so. Unless all is set it stops before a bucket of many rows, and returns the buckets that are left.
func (s *side[T]) join(ctx Scope, buckets []int64, from, to int64, all bool, match func(*kept[T]) bool) (left []int64) {
	i, _ := slices.BinarySearch(buckets, floorDiv(from, s.width))
	for ; i < len(buckets) && buckets[i] <= floorDiv(to, s.width); i++ {
		if !s.each(ctx, buckets[i], all, func(at bucket, p part[T]) {
			rows := p.Rows
			for j := range p.Rows {
				row := &p.Rows[j]
				if row.At < from || row.At > to {
					continue
				}
				if match(row) && !row.Joined {
					if &rows[0] == &p.Rows[0] {
						rows = slices.Clone(rows) // what is stored is not changed
					}
					rows[j].Joined = true
				}
			}
			if len(rows) > 0 && &rows[0] != &p.Rows[0] {
				s.rows.Put(ctx, at, part[T]{p.Parts, rows})
			}
		}) {
			return buckets[i:]
		}
	}
	return nil
}

// each calls f with the parts of a bucket, unless it has many and all is not set.
func (s *side[T]) each(ctx Scope, at int64, all bool, f func(bucket, part[T])) bool {
	p, _ := s.rows.Get(ctx, bucket{At: at})
	if !all && p.Parts > fewRows/partRows {
		return false
	}
	parts := p.Parts
	f(bucket{At: at}, p)
	for n := int32(1); n < parts; n++ {
		p, _ := s.rows.Get(ctx, bucket{at, n})
		f(bucket{at, n}, p)
	}
	return true
}

// end is the last event time at which a row of the other side may join one of the bucket.
func (s *side[T]) end(at int64) int64 { return (at+1)*s.width - 1 + s.to }

// reach drops the buckets that nothing can join any more at now, and returns those that are left. Unless alone
// is nil it gets the rows without a match that are due, and next is told when more are.
func (s *side[T]) reach(ctx Scope, buckets []int64, now int64, known **fullParts, next *deadline, alone func(*kept[T])) []int64 {
	gone := 0
	for ; gone < len(buckets) && s.end(buckets[gone]) < now; gone++ {
		s.each(ctx, buckets[gone], true, func(at bucket, p part[T]) {
			for i := range p.Rows {
				if alone != nil && !p.Rows[i].Joined {
					alone(&p.Rows[i])
				}
			}
			s.rows.Delete(ctx, at)
		})
		*known = nil // a late row may begin that bucket anew
	}
	if alone != nil {
		s.settle(ctx, buckets[gone:], now, known, next, alone)
	}
	return slices.Clone(buckets[gone:])
}

// A deadline is the earliest event time at which some rows of a key are due, or one before.
type deadline struct {
	Set bool
	At  int64
}

func (d *deadline) by(at int64) {
	if !d.Set || at < d.At {
		*d = deadline{true, at}
	}
}

// fullParts remembers a time before which no row without a match lies, for each part of a bucket that takes no more
// rows. Without it each timer of a hot key would read its whole bucket.
type fullParts struct {
	bucket   int64
	earliest []int64
}

// due is when nothing can join a row of that time any more, but not before the row.
func (s *side[T]) due(at int64) int64 { return at + max(s.to, 0) }

// owing returns how many rows there may be in the buckets that reach would read.
func (s *side[T]) owing(ctx Scope, buckets []int64, now int64) (rows int) {
	for _, at := range buckets {
		if at*s.width+s.to > now {
			break
		}
		p, _ := s.rows.Get(ctx, bucket{At: at})
		rows += int(p.Parts) * partRows
	}
	return rows
}

// settle takes out the rows without a match that are due by now, from buckets that stay.
func (s *side[T]) settle(ctx Scope, buckets []int64, now int64, known **fullParts, next *deadline, alone func(*kept[T])) {
	for _, b := range buckets {
		if s.due(b*s.width) > now {
			next.by(s.due(b * s.width))
			return
		}
		first, _ := s.rows.Get(ctx, bucket{At: b})
		full := *known
		if full == nil || full.bucket != b {
			full = &fullParts{bucket: b}
		}
		for n := range first.Parts {
			earliest := int64(math.MaxInt64)
			if int(n) < len(full.earliest) && (full.earliest[n] == earliest || s.due(full.earliest[n]) > now) {
				earliest = full.earliest[n]
			} else if earliest = s.settlePart(ctx, bucket{b, n}, now, alone); n < first.Parts-1 {
				full.earliest = append(full.earliest, make([]int64, max(0, int(n)+1-len(full.earliest)))...)
				full.earliest[n], *known = earliest, full
			}
			if earliest < math.MaxInt64 {
				next.by(s.due(earliest))
			}
		}
	}
}

// settlePart returns the time of the earliest row without a match that it leaves.
func (s *side[T]) settlePart(ctx Scope, at bucket, now int64, alone func(*kept[T])) (earliest int64) {
	p, _ := s.rows.Get(ctx, at)
	goes := func(row kept[T]) bool { return !row.Joined && s.due(row.At) <= now }
	earliest, gone := math.MaxInt64, false
	for i, row := range p.Rows {
		if goes(row) {
			alone(&p.Rows[i])
			gone = true
		} else if !row.Joined {
			earliest = min(earliest, row.At)
		}
	}
	if gone {
		s.rows.Put(ctx, at, part[T]{p.Parts, slices.DeleteFunc(slices.Clone(p.Rows), goes)})
	}
	return earliest
}
