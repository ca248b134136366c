package pattern

import (
	"fmt"
	"slices"
)

// A run is what is kept of one pattern for one key.
//
// Partial matches share their beginnings: each names the node of its last row, which names
// the node before it. They are in the order of their rows, so that those which a row completes
// come in the order that the Skip methods promise.
type run[T any] struct {
	Seq      int64 // rows matched so far
	Due      int64 // when the first partial match is over
	Partials []partial
	Nodes    []node
	Rows     []kept[T] // that nodes name
	Sweep    int32     // number of nodes from which on those without a match are looked for
}

type partial struct {
	Node        int32
	Count       int32  // rows of its last step
	Open        uint64 // steps that may take the next row; behind them a bit for the end
	First, Last int64  // Seq of these rows
	Over        int64  // when its time is over
	Due         int64  // the same, or the gap after its last row
}

type node struct {
	Prev  int32 // -1: none
	Row   int32
	Step  int32
	Seq   int64
	Found bool // a match came of it
}

type kept[T any] struct {
	At  int64
	Row T
}

// A fork is what is known of a row on the way along the steps that may take it.
type fork struct {
	now, later   bool // whether the steps from here on may take this row, and later ones
	took, greedy bool // whether one has, and one that is greedy
}

// A turn shows one row to a run.
type turn[T any] struct {
	*run[T]
	p          *program[T]
	row        kept[T]
	place      int32     // in Rows; -1 as long as no match has it
	asked, yes uint64    // steps whose condition on the row alone is known, and whether it holds
	next       []partial // in the place of Partials as long as none is overwritten that was not offered
	offered    int
	whole      []partial // those that the row completes
	forks      []fork    // around the one at hand
}

// take matches a row, which the steps in begin may take as the first of a match. It calls found
// with each match that the row completes, and returns how many partial matches were dropped for
// the limit.
func (r *run[T]) take(p *program[T], begin uint64, row kept[T], found func(Match[T])) (dropped int) {
	if !p.heeds(row.Row) {
		return 0
	}
	r.Seq++
	t := turn[T]{run: r, p: p, row: row, place: -1, next: r.Partials[:0]}
	for _, q := range r.Partials {
		t.offer(q)
		t.offered++
	}
	t.offer(partial{Node: -1, Open: begin})
	r.Partials = t.next
	r.finish(p, t.whole, func(partial) bool { return true }, found, nil)
	if dropped = len(r.Partials) - p.limit; dropped > 0 {
		if !p.drops {
			panic(fmt.Sprintf("pattern: a key has more than %d partial matches: shorten Within, "+
				"or call Limit to drop the oldest ones", p.limit))
		}
		r.Partials = slices.Delete(r.Partials, 0, dropped)
	}
	r.tidy()
	return max(0, dropped)
}

// finish calls found with each of some partial matches that is a match, and ends those that it
// skips. The others go to late, unless a match came of them.
func (r *run[T]) finish(p *program[T], some []partial, isMatch func(q partial) bool, found, late func(Match[T])) {
	var over skipped
	for _, q := range some {
		switch {
		case over.has(q):
		case isMatch(q):
			found(Match[T]{r, p, q.Node})
			for i := q.Node; i >= 0 && !r.Nodes[i].Found; i = r.Nodes[i].Prev {
				r.Nodes[i].Found = true
			}
			r.skip(p, q, &over)
		case !r.Nodes[q.Node].Found:
			late(Match[T]{r, p, q.Node})
		}
	}
	if over.before > 0 || over.firsts != nil {
		r.Partials = slices.DeleteFunc(r.Partials, over.has)
	}
}

// skipped says which partial matches end with the matches that were found.
type skipped struct {
	before int64   // those that began before this row
	firsts []int64 // those that began with one of these, in order
}

func (s *skipped) has(q partial) bool {
	_, first := slices.BinarySearch(s.firsts, q.First)
	return first || q.First < s.before
}

// skip adds what a match skips.
func (r *run[T]) skip(p *program[T], m partial, to *skipped) {
	switch p.skip {
	case skipToNext:
		to.firsts = append(to.firsts, m.First) // matches come in the order of their first rows
	case skipPastLast:
		to.before = max(to.before, m.Last+1)
	case skipToFirst, skipToLast:
		from := int64(0)
		for i := m.Node; i >= 0; i = r.Nodes[i].Prev {
			if p.steps[r.Nodes[i].Step].name == p.to && (from == 0 || p.skip == skipToFirst) {
				from = r.Nodes[i].Seq
			}
		}
		to.before = max(to.before, from)
	}
}

// offer shows the row to a partial match, which goes on with it and, if it may, without it.
// One without a node is the beginning of all, which takes the row now or not at all.
func (t *turn[T]) offer(q partial) {
	path, began := t.p.start, q.Node >= 0
	if began {
		path = t.p.paths[t.Nodes[q.Node].Step]
	}
	f := fork{now: true, later: true}
	around := t.forks[:0]
	for k := range path {
		v := &path[k]
		if q.Open&v.open == 0 {
			break
		}
		i, bit := v.place, uint64(1)<<v.place
		switch v.what {
		case enter:
			around = append(around, f)
			f.took, f.greedy = false, false
			continue
		case leave:
			outer := around[len(around)-1]
			around = around[:len(around)-1]
			if f.greedy || v.greedy && f.took {
				outer.now, outer.later, outer.greedy = false, false, true
			}
			outer.took = outer.took || f.took
			f = outer
			continue
		case waits:
			continue
		case rules:
			if began && f.now && (v.how == relaxed || q.Last+1 == t.Seq) && t.fits(i, q) {
				f.now, f.later = v.how == relaxed, false
			}
			continue
		}
		if q.Open&bit == 0 {
			continue
		}
		s := &t.p.steps[i]
		over := s.until != nil && s.until(t.row.Row)
		fits := f.now && !over && t.fits(i, q)
		if fits {
			t.grow(q, i)
			f.took = true
		}
		if !f.later || over || v.how == strict || v.how == relaxed && fits {
			q.Open &^= bit
		}
		if fits && s.greedy {
			f.now, f.later, f.greedy = false, false, true
		}
	}
	t.forks = around[:0]
	if !f.later {
		q.Open &^= 1 << len(t.p.steps)
	}
	if began && q.Open != 0 {
		t.keep(q)
	}
}

func (t *turn[T]) keep(q partial) {
	if n := len(t.next); n > t.offered && n <= len(t.Partials) && &t.next[0] == &t.Partials[0] {
		t.next = append(make([]partial, 0, 2*len(t.Partials)), t.next...)
	}
	t.next = append(t.next, q)
}

// fits reports whether the row fulfils the conditions of a step behind a partial match.
func (t *turn[T]) fits(i int, q partial) bool {
	s, bit := &t.p.steps[i], uint64(1)<<i
	if t.asked&bit == 0 {
		t.asked |= bit
		if s.is == nil || s.is(t.row.Row) {
			t.yes |= bit
		}
	}
	if t.yes&bit == 0 {
		return false
	}
	for _, is := range s.where {
		if !is(t.row.Row, Match[T]{t.run, t.p, q.Node}) {
			return false
		}
	}
	return true
}

// grow adds what becomes of a partial match when a step takes the row.
func (t *turn[T]) grow(q partial, i int) {
	if t.place < 0 {
		t.place = int32(len(t.Rows))
		t.Rows = append(t.Rows, t.row)
	}
	g := partial{Node: int32(len(t.Nodes)), Count: 1, First: q.First, Last: t.Seq, Over: q.Over}
	switch {
	case q.Node < 0:
		g.First, g.Over = t.Seq, after(t.row.At, t.p.within)
	case int(t.Nodes[q.Node].Step) == i && t.p.steps[i].most > 1: // else it is that of another round
		g.Count = min(q.Count, endless-1) + 1
	}
	g.Due = min(g.Over, after(t.row.At, t.p.gap))
	t.Nodes = append(t.Nodes, node{Prev: q.Node, Row: t.place, Step: int32(i), Seq: t.Seq})
	if g.Count < t.p.steps[i].most {
		g.Open = 1 << i
	}
	if g.Count >= t.p.steps[i].least {
		g.Open |= t.p.exits[i]
	}
	if t.p.ends[i] && g.Count >= t.p.steps[i].least {
		t.whole = append(t.whole, g)
	}
	if g.Open != 0 {
		t.keep(g)
	}
}

func after(at, d int64) int64 {
	if d == never || at > never-d {
		return never
	}
	return at + d
}

// expire ends the partial matches whose time is over at r.Due: it calls found with those that
// may end there, and late with those that wait for rows in vain.
func (r *run[T]) expire(p *program[T], found, late func(Match[T])) {
	var over []partial
	r.Partials = slices.DeleteFunc(r.Partials, func(q partial) bool {
		if q.Due <= r.Due {
			over = append(over, q)
		}
		return q.Due <= r.Due
	})
	r.finish(p, over, func(q partial) bool { return q.Open>>len(p.steps) != 0 }, found, late)
	r.tidy()
}

// tidy sets Due and drops what no partial match needs any more.
func (r *run[T]) tidy() {
	if len(r.Partials) == 0 {
		*r = run[T]{Due: never}
		return
	}
	r.Due = never
	for i := range r.Partials {
		r.Due = min(r.Due, r.Partials[i].Due)
	}
	if len(r.Nodes) <= int(r.Sweep) {
		return
	}
	used := make([]int32, len(r.Nodes)+len(r.Rows)) // by node, then by row: 1 behind its new place
	nodes, rows := used[:len(r.Nodes)], used[len(r.Nodes):]
	for _, q := range r.Partials {
		nodes[q.Node] = 1
	}
	for i := len(nodes) - 1; i >= 0; i-- {
		if nodes[i] == 0 {
			continue
		}
		if r.Nodes[i].Prev >= 0 {
			nodes[r.Nodes[i].Prev] = 1
		}
		rows[r.Nodes[i].Row] = 1
	}
	r.Rows = sweep(r.Rows, rows)
	r.Nodes = sweep(r.Nodes, nodes)
	for i := range r.Nodes {
		n := &r.Nodes[i]
		n.Row = rows[n.Row] - 1
		if n.Prev >= 0 {
			n.Prev = nodes[n.Prev] - 1
		}
	}
	for i := range r.Partials {
		r.Partials[i].Node = nodes[r.Partials[i].Node] - 1
	}
	r.Sweep = int32(2*len(r.Nodes) + 16)
}

// sweep returns the elements that are used, and sets used to their new places, counted from 1.
func sweep[E any](all []E, used []int32) []E {
	var left []E
	for i, u := range used {
		if u != 0 {
			left = append(left, all[i])
			used[i] = int32(len(left))
		}
	}
	return left
}
