package pattern

import (
	"math"
	"slices"
	"time"
)

// A Pattern is a sequence of steps. Each method returns a changed copy; those that say how
// often a step takes rows mean the last one. What is wrong with a pattern is reported by
// stream.Build.
type Pattern[T any] struct {
	steps  []step[T]
	within time.Duration
	gap    time.Duration
	skip   skip
	to     string // of skipToFirst and skipToLast
	limit  int
}

// A contiguity says what may lie before a row that a step takes.
type contiguity uint8

const (
	relaxed contiguity = iota // rows that the step would not take
	strict                    // nothing
	loose                     // anything
)

type skip uint8

const (
	noSkip skip = iota
	skipToNext
	skipPastLast
	skipToFirst
	skipToLast
)

const endless = math.MaxInt32

type step[T any] struct {
	name  string
	group *Pattern[T]  // whose steps are taken as one; nil: it is a step
	is    func(T) bool // nil: any row
	where []func(T, Match[T]) bool
	until func(T) bool // nil: never
	not   bool
	first contiguity // before its first row
	again contiguity // before its others

	least, most      int32
	optional, greedy bool
	among            bool // again was set
}

// Begin starts a pattern with a step that takes one row for which is returns true; nil takes
// any row. A match begins at each such row, whatever came before.
func Begin[T any](name string, is func(T) bool) Pattern[T] {
	return Pattern[T]{}.add(name, is, loose, false)
}

// Next adds a step whose row comes directly behind the row before it.
func (p Pattern[T]) Next(name string, is func(T) bool) Pattern[T] {
	return p.add(name, is, strict, false)
}

// FollowedBy adds a step that takes the first row, behind the one before it, for which is
// returns true.
func (p Pattern[T]) FollowedBy(name string, is func(T) bool) Pattern[T] {
	return p.add(name, is, relaxed, false)
}

// FollowedByAny adds a step that takes any later row for which is returns true: each makes a
// match of its own.
func (p Pattern[T]) FollowedByAny(name string, is func(T) bool) Pattern[T] {
	return p.add(name, is, loose, false)
}

// NotNext rules out matches in which the row directly behind the one before is of that kind,
// also where a later step would take it. At the end of a pattern see NotFollowedBy.
func (p Pattern[T]) NotNext(name string, is func(T) bool) Pattern[T] {
	return p.add(name, is, strict, true)
}

// NotFollowedBy rules out matches with a row of that kind between the row before and the one
// behind; a row that the next step takes is not between them. At the end of a pattern it
// rules out all such rows until the time of the match is over, which is when, and with which
// event time, the match is returned.
func (p Pattern[T]) NotFollowedBy(name string, is func(T) bool) Pattern[T] {
	return p.add(name, is, relaxed, true)
}

func (p Pattern[T]) add(name string, is func(T) bool, first contiguity, not bool) Pattern[T] {
	p.steps = append(slices.Clip(p.steps), step[T]{name: name, is: is, first: first, not: not, least: 1, most: 1})
	return p
}

// last returns a copy whose last step may be changed.
func (p Pattern[T]) last(change func(s *step[T])) Pattern[T] {
	if len(p.steps) == 0 {
		return p // reported as a pattern without steps
	}
	p.steps = slices.Clone(p.steps)
	change(&p.steps[len(p.steps)-1])
	return p
}

// Where adds a condition to the step, which sees the rows that the match has so far.
func (p Pattern[T]) Where(is func(row T, m Match[T]) bool) Pattern[T] {
	return p.last(func(s *step[T]) { s.where = append(slices.Clip(s.where), is) })
}

// Times lets the step take n rows or, with a second number, between n and that many.
func (p Pattern[T]) Times(n int, most ...int) Pattern[T] {
	return p.last(func(s *step[T]) {
		s.least, s.most = clamp(n), clamp(n)
		for _, m := range most {
			s.most = clamp(m)
		}
	})
}

// AtLeast lets the step take n rows or more.
func (p Pattern[T]) AtLeast(n int) Pattern[T] {
	return p.last(func(s *step[T]) { s.least, s.most = clamp(n), endless })
}

// OneOrMore lets the step take one row or more. Each number of rows makes a match of its own;
// see Greedy.
func (p Pattern[T]) OneOrMore() Pattern[T] { return p.AtLeast(1) }

func clamp(n int) int32 { return int32(max(-1, min(n, endless))) }

// Optional lets a match do without the step. Where there is a row for it, matches with it and
// without it are returned, unless the step is Greedy.
func (p Pattern[T]) Optional() Pattern[T] { return p.last(func(s *step[T]) { s.optional = true }) }

// Greedy lets the step take all rows that it can: none of them is left to a later step, or
// left out. A step that has as many rows as it may is not in the way of others, as it is in
// Flink.
func (p Pattern[T]) Greedy() Pattern[T] { return p.last(func(s *step[T]) { s.greedy = true }) }

// Until ends the step, which has to repeat, at the first row for which end returns true. The
// step does not take that row; a later one may.
func (p Pattern[T]) Until(end func(T) bool) Pattern[T] {
	return p.last(func(s *step[T]) { s.until = end })
}

// Consecutive asks that no row lies between those of the step.
func (p Pattern[T]) Consecutive() Pattern[T] {
	return p.last(func(s *step[T]) { s.again, s.among = strict, true })
}

// AllowCombinations lets the step leave out rows that it could take, so that each choice of
// them makes a match. There are 2ⁿ of n rows: see Limit. The step's first row is found as
// Next, FollowedBy or FollowedByAny says; in Flink's manual, any row may be the first.
func (p Pattern[T]) AllowCombinations() Pattern[T] {
	return p.last(func(s *step[T]) { s.again, s.among = loose, true })
}

// Within sets the time of a match: its last row comes less than d after its first. It holds
// for the whole pattern, whichever step it is called behind.
func (p Pattern[T]) Within(d time.Duration) Pattern[T] { p.within = d; return p }

// Gap sets the time between rows: each row of a match comes less than d after the one before
// it.
func (p Pattern[T]) Gap(d time.Duration) Pattern[T] { p.gap = d; return p }

// Limit sets how many partial matches are kept for a key. When a row makes more, those that began
// first are dropped and counted in partial_matches_dropped_total. Without a limit, nothing is
// dropped: the job fails if a key has more than 10,000.
func (p Pattern[T]) Limit(n int) Pattern[T] { p.limit = n; return p }

// The Skip methods say which matches can still come once one was returned: by default all.
// Of matches that end together those come first that begin earlier and, of these, those that
// took their rows earlier. A match is returned as soon as it is complete; Flink holds it back
// while one that began earlier is under way.

// SkipToNext returns one match for each first row.
func (p Pattern[T]) SkipToNext() Pattern[T] { p.skip = skipToNext; return p }

// SkipPastLast lets matches begin behind the last row of the one before, so that no row is in
// two.
func (p Pattern[T]) SkipPastLast() Pattern[T] { p.skip = skipPastLast; return p }

// SkipToFirst lets matches begin at the first row that the named step took, or later. If it
// took none, nothing is skipped.
func (p Pattern[T]) SkipToFirst(step string) Pattern[T] {
	p.skip, p.to = skipToFirst, step
	return p
}

// SkipToLast lets matches begin at the last row that the named step took, or later. If it
// took none, nothing is skipped.
func (p Pattern[T]) SkipToLast(step string) Pattern[T] { p.skip, p.to = skipToLast, step; return p }
