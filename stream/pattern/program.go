package pattern

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	maxSteps  = 62 // they and the end are bits of partial.Open
	never     = math.MaxInt64
	someLimit = 10_000
)

// A program is a pattern as runs use it.
type program[T any] struct {
	steps       []step[T] // those of each round of a group
	places      []*instance[T]
	begin       uint64    // steps that may take the first row of a match
	start       []visit   // and how they are asked
	exits       []uint64  // by step: those that may take the next, and the end if it has to be waited for
	paths       [][]visit // by step: how they are asked
	ends        []bool    // by step: a match may be complete with it
	within, gap int64     // in microseconds, or never
	skip        skip
	to          string // the step of skipToFirst and skipToLast
	limit       int
	drops       bool // the pattern has set the limit, and so accepts that partial matches are dropped
	strict      bool // rows that no step asks for may end a match

	kept    uint64 // a hash of what partial matches depend on
	rule    any    // that it was made of; nil: none
	refused bool   // it is at fault, and was not counted yet
}

// compile returns the program of a pattern and everything that is wrong with it.
func compile[T any](p Pattern[T]) (*program[T], error) {
	g := &program[T]{within: never, gap: never, skip: p.skip, to: p.to, limit: p.limit, drops: p.limit != 0}
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(p.kept()))
	g.kept = hash.Sum64()
	if g.limit == 0 {
		g.limit = someLimit
	}
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	all := leaves(p.steps)
	for i, s := range all {
		if s.name == "" || index(all, s.name) != i {
			wrong("step %d of its pattern is named %q: give each a name of its own", i+1, s.name)
		}
	}
	errs = append(errs, g.checkSteps(p.steps)...)
	if errs != nil {
		return g, errors.Join(errs...)
	}
	if err := g.plan(p.steps); err != nil {
		return g, err
	}
	var told []string
	for i, x := range g.places {
		greedy := x.greedy && !slices.Contains(told, x.name)
		for in := x.in; in != nil; in = in.in {
			greedy = greedy || in.greedy && !slices.Contains(told, x.name)
		}
		if greedy && g.ends[i] {
			told = append(told, x.name)
			wrong("step %q of its pattern is greedy, but a match may end with it and would do so with each row: let a step follow, such as NotFollowedBy what ends it", x.name)
		}
	}
	for _, d := range []struct {
		what string
		time time.Duration
		to   *int64
	}{{"Within", p.within, &g.within}, {"Gap", p.gap, &g.gap}} {
		switch {
		case d.time == 0:
		case d.time < time.Microsecond:
			wrong("its pattern has %s(%v): give a microsecond or more", d.what, d.time)
		default:
			*d.to = d.time.Microseconds()
		}
	}
	if p.within == 0 && p.gap == 0 && (len(g.steps) > 1 || g.steps[0].most > 1 || p.steps[0].most > 1) {
		wrong("its pattern has no end in time, so that half a match would be kept for ever: give it Within or Gap")
	}
	if to := index(all, p.to); p.skip >= skipToFirst && (to < 0 || all[to].not) {
		wrong("its pattern skips to step %q: name one that takes rows", p.to)
	}
	if p.limit < 0 {
		wrong("its pattern has Limit(%d): give 1 or more", p.limit)
	}
	return g, errors.Join(errs...)
}

// checkSteps returns what is wrong with steps and groups by themselves.
func (g *program[T]) checkSteps(steps []step[T]) (errs []error) {
	for i := range steps {
		s := &steps[i]
		g.strict = g.strict || s.first == strict || s.again == strict
		what := fmt.Sprintf("step %q", s.name)
		if s.group != nil {
			what = fmt.Sprintf("the group (%v)", s.group)
			errs = append(errs, g.checkSteps(s.group.steps)...)
			if err := s.checkGroup(); err != nil {
				errs = append(errs, fmt.Errorf("%s of its pattern %w", what, err))
			}
		}
		if err := s.check(); err != nil {
			errs = append(errs, fmt.Errorf("%s of its pattern %w", what, err))
		}
	}
	return errs
}

// Check returns what is wrong with the pattern, nil if Find takes it.
func (p Pattern[T]) Check() error {
	_, err := compile(p)
	return err
}

// mayBegin reports whether a match may begin at a row, as far as that depends on it alone.
func (p *program[T]) mayBegin(row T) bool {
	for i := range p.steps {
		if p.begin>>i&1 != 0 && (p.steps[i].is == nil || p.steps[i].is(row)) {
			return true
		}
	}
	return false
}

// heeds reports whether a row can make a difference, whatever came before it.
func (p *program[T]) heeds(row T) bool {
	return p.strict || slices.ContainsFunc(p.steps, func(s step[T]) bool {
		return s.is == nil || s.is(row) || s.until != nil && s.until(row)
	})
}

func (s *step[T]) check() error {
	repeats := s.most > 1
	switch {
	case s.not && (s.least != 1 || repeats || s.optional || s.greedy || s.among || s.until != nil):
		return errors.New("takes no rows: say how often behind a step that does")
	case s.least < 1 || s.most < s.least:
		return fmt.Errorf("takes between %d and %d rows: give 1 or more, the smaller number first; Optional allows none", s.least, s.most)
	case !repeats && (s.among || s.until != nil):
		return errors.New("takes one row: Until, Consecutive and AllowCombinations are for steps with Times or OneOrMore")
	case s.greedy && s.least == s.most && !s.optional:
		return fmt.Errorf("is greedy, but takes %d rows in any case: drop Greedy", s.least)
	}
	return nil
}

func index[T any](steps []step[T], name string) int {
	return slices.IndexFunc(steps, func(s step[T]) bool { return s.name == name })
}

// kept is what partial matches depend on.
func (p Pattern[T]) kept() string { return "steps " + p.names() }

func (p Pattern[T]) names() string {
	names := make([]string, len(p.steps))
	for i, s := range p.steps {
		switch {
		case s.group != nil:
			names[i] = fmt.Sprintf("(%s){%d,%d}", s.group.names(), s.least, s.most)
		case s.not:
			names[i] = "not " + s.name
		default:
			names[i] = s.name
		}
	}
	return strings.Join(names, ", ")
}

// String describes the pattern for people.
func (p Pattern[T]) String() string {
	var b strings.Builder
	for i, s := range p.steps {
		switch {
		case i == 0:
		case s.not:
			b.WriteString([...]string{relaxed: " not followed by ", strict: " not next "}[s.first])
		default:
			b.WriteString([...]string{relaxed: " followed by ", strict: " next ", loose: " followed by any "}[s.first])
		}
		if b.WriteString(s.name); s.group != nil {
			fmt.Fprintf(&b, "(%v)", s.group)
		}
		switch {
		case s.most == endless:
			fmt.Fprintf(&b, "{%d,}", s.least)
		case s.most > 1:
			fmt.Fprintf(&b, "{%d,%d}", s.least, s.most)
		}
		if s.optional {
			b.WriteString("?")
		}
	}
	if p.within != 0 {
		fmt.Fprintf(&b, " within %v", p.within)
	}
	if p.gap != 0 {
		fmt.Fprintf(&b, " with gaps below %v", p.gap)
	}
	return b.String()
}
