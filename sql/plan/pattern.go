package plan

import (
	"errors"
	"fmt"
	"slices"
)

// A Pattern is a regular expression over the variables of a Match.
type Pattern struct {
	Kind     PatternKind `plan:"Kind"`
	Variable string      `plan:"Variable"` // of PatternRow and PatternAbsent
	Parts    []Pattern   `plan:"Parts"`    // one for PatternRepeat

	// Of PatternRepeat. Max is negative if there is no upper bound.
	Min       int  `plan:"Min"`
	Max       int  `plan:"Max"`
	Reluctant bool `plan:"Reluctant"`
}

// A PatternKind is what a Pattern is.
type PatternKind uint8

// These numbers are stored, so they never change.
const (
	PatternRow      PatternKind = 0 // one row of the variable
	PatternSequence PatternKind = 1 // the parts, one after the other
	PatternChoice   PatternKind = 2 // one of the parts, the first preferred
	PatternRepeat   PatternKind = 3 // the part, from Min to Max times
	PatternAbsent   PatternKind = 4 // any number of rows that are not of the variable, and are not part of the match
)

// MaxPatternSize is how many elements a pattern may have when its quantifiers are written out.
const MaxPatternSize = 10_000

func (p Pattern) String() string { return p.Signature() }

// Elements returns the parts of a sequence, or else the pattern itself.
func (p Pattern) Elements() []Pattern {
	if p.Kind == PatternSequence {
		return p.Parts
	}
	return []Pattern{p}
}

// Contains reports whether f is true for the pattern or any part of it.
func (p Pattern) Contains(f func(Pattern) bool) bool {
	return f(p) || slices.ContainsFunc(p.Parts, func(part Pattern) bool { return part.Contains(f) })
}

// Variables returns the names of the variables, in the order of their first use.
func (p Pattern) Variables() (names []string) {
	p.Contains(func(part Pattern) bool {
		if part.Variable != "" && !slices.Contains(names, part.Variable) {
			names = append(names, part.Variable)
		}
		return false
	})
	return names
}

// Least returns the smallest number of rows that match.
func (p Pattern) Least() (n int) {
	switch p.Kind {
	case PatternRow:
		return 1
	case PatternRepeat:
		return p.Min * p.Parts[0].Least()
	}
	for i, part := range p.Parts {
		if least := part.Least(); p.Kind == PatternSequence {
			n += least
		} else if i == 0 || least < n {
			n = least
		}
	}
	return n
}

// before returns the smallest number of rows that a match has before one of a variable. It is MaxPatternSize if the
// pattern lacks the variable.
func (p Pattern) before(variable string) int {
	if p.Variable == variable {
		return 0
	}
	n, passed := MaxPatternSize, 0
	for _, part := range p.Parts {
		if n = min(n, passed+part.before(variable)); p.Kind == PatternSequence {
			passed += part.Least()
		}
	}
	return n
}

// size returns the number of elements with the quantifiers written out, or a number above MaxPatternSize.
func (p Pattern) size() int {
	n := 0
	for _, part := range p.Parts {
		n += part.size()
	}
	if p.Kind == PatternRepeat {
		n *= min(max(p.Min, p.Max), MaxPatternSize) + 1
	}
	return min(max(n, 1), MaxPatternSize+1)
}

func isAbsent(p Pattern) bool { return p.Kind == PatternAbsent }

// Check returns what is wrong with a whole pattern. timed says whether its matches have a time limit.
func (p Pattern) Check(timed bool) error {
	if p.size() > MaxPatternSize {
		return fmt.Errorf("the pattern has more than %d elements when its quantifiers are written out: use + or *, and limit count(*) in DEFINE", MaxPatternSize)
	}
	if p.Least() == 0 {
		return fmt.Errorf("the pattern (%s) can match no rows at all: let it require at least one", p)
	}
	var err error
	p.Contains(func(part Pattern) bool {
		switch {
		case part.Kind != PatternRepeat:
		case part.Min < 0 || part.Max == 0 || part.Max > 0 && part.Max < part.Min:
			err = fmt.Errorf("the quantifier of %s allows no repetition: its upper bound must be at least 1, and not below its lower bound", part)
		case part.Max != 1 && part.Parts[0].Least() == 0:
			err = fmt.Errorf("%s repeats a group that can match no rows: let the group require at least one", part)
		}
		return err != nil
	})
	elements := p.Elements()
	for i := 0; i < len(elements) && err == nil; i++ {
		before, after := Pattern{Kind: PatternSequence, Parts: elements[:i]}, elements[i+1:]
		switch e := elements[i]; {
		case !e.Contains(isAbsent):
		case !isAbsent(e):
			err = fmt.Errorf("%s has [^..] within a group, an alternative or a quantifier: it can only stand in the outermost sequence", e)
		case before.Least() == 0:
			err = fmt.Errorf("%s must follow at least one row: put a variable before it", e)
		case len(after) > 0 && after[0].Least() == 0:
			err = fmt.Errorf("%s must be the end of the pattern, or be followed by an element that requires a row, which %s does not", e, after[0])
		case len(after) == 0 && !timed:
			err = errors.New("a pattern that ends in " + e.String() + " matches when its time is over: give it a time, as in WITHIN INTERVAL '30' MINUTE")
		}
	}
	return err
}
