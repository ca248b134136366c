package order

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// A patternStep is a state of the automaton of a pattern. Partial matches are stored with its number, so a pattern must
// always compile to the same steps.
type patternStep struct {
	kind     patternStepKind
	variable int
	next     int // after the row; of a fork, the preferred way
	other    int // without the row; of a fork, the other way
}

type patternStepKind uint8

const (
	accept     patternStepKind = iota // the match is complete; this is step 0
	take                              // one row of the variable
	takeIfAny                         // one row of the variable if the row is one, and only otherwise the other way
	fork                              // both ways
	skipOthers                        // rows that are not of the variable, until the next step takes one or time is over
)

// An automaton is a plan.Pattern with its quantifiers written out.
type automaton struct {
	steps     []patternStep
	start     int
	variables []string

	// eager makes the first partial match of a starting row that completes the winner, as in Flink. Otherwise a complete
	// match waits for those that the pattern prefers, as in the SQL standard.
	eager bool
}

func newAutomaton(p plan.Pattern) *automaton {
	a := &automaton{steps: []patternStep{{kind: accept}}, variables: p.Variables()}
	a.eager = !p.Contains(func(p plan.Pattern) bool {
		return p.Kind == plan.PatternChoice || p.Kind == plan.PatternRepeat && p.Parts[0].Kind != plan.PatternRow
	})
	a.start = a.compile(p, 0, true)
	return a
}

func (a *automaton) add(s patternStep) int {
	a.steps = append(a.steps, s)
	return len(a.steps) - 1
}

// compile returns the first step of a pattern that leads to next. last says whether a match may end after it.
func (a *automaton) compile(p plan.Pattern, next int, last bool) int {
	variable := slices.Index(a.variables, p.Variable)
	switch p.Kind {
	case plan.PatternRow:
		return a.add(patternStep{kind: take, variable: variable, next: next})
	case plan.PatternAbsent:
		return a.add(patternStep{kind: skipOthers, variable: variable, next: next})
	case plan.PatternRepeat:
		return a.compileRepeat(p, next, last)
	case plan.PatternChoice:
		first := a.compile(p.Parts[len(p.Parts)-1], next, last)
		for _, part := range slices.Backward(p.Parts[:len(p.Parts)-1]) {
			first = a.add(patternStep{kind: fork, next: a.compile(part, next, last), other: first})
		}
		return first
	}
	for _, part := range slices.Backward(p.Parts) {
		next, last = a.compile(part, next, last), last && part.Least() == 0 && part.Kind != plan.PatternAbsent
	}
	return next
}

func (a *automaton) compileRepeat(p plan.Pattern, exit int, last bool) int {
	body := p.Parts[0]
	// As in Flink, a greedy variable gives no row back, but an optional one leaves its row to what follows.
	possessive := body.Kind == plan.PatternRow && !p.Reluctant && (p.Max != 1 || last && a.eager)
	optional := func(then int) patternStep {
		switch {
		case possessive:
			return patternStep{kind: takeIfAny, variable: slices.Index(a.variables, body.Variable), next: then, other: exit}
		case p.Reluctant:
			return patternStep{kind: fork, next: exit, other: a.compile(body, then, false)}
		}
		return patternStep{kind: fork, next: a.compile(body, then, false), other: exit}
	}
	next := exit
	if p.Max < 0 {
		next = a.add(patternStep{})
		loop := optional(next)
		a.steps[next] = loop
	}
	for range p.Max - p.Min {
		next = a.add(optional(next))
	}
	for range p.Min {
		next = a.compile(body, next, false)
	}
	return next
}

// acceptingSteps returns for each step whether a partial match there is complete if no more rows can join it. Only the way into
// the body of a loop leads to a later step, and a body requires a row.
func (a *automaton) acceptingSteps() []bool {
	ends := make([]bool, len(a.steps))
	for i, s := range a.steps {
		ends[i] = s.kind == accept || (s.kind == fork || s.kind == skipOthers) && ends[s.next] || (s.kind == fork || s.kind == takeIfAny) && ends[s.other]
	}
	return ends
}
