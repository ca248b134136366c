package order

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// This file compiles the PATTERN of MATCH_RECOGNIZE into a nondeterministic automaton, which match_partition.go runs.
// Bounded quantifiers are unrolled. The pattern is compiled from its end, so that each step knows its successor.
//
//	PATTERN (A B* C)    3: take A       next 2
//	                    2: takeIfAny B  next 2, other 1
//	                    1: take C       next 0
//	                    0: accept
//
// Checkpoints store partial matches with their step numbers, so a pattern must always compile to the same steps.

// A patternStep is a state of the automaton.
type patternStep struct {
	kind     patternStepKind
	variable int
	next     int // the step after taking a row; of a fork, the preferred branch
	other    int // the step if the row is not taken; of a fork, the other branch
}

type patternStepKind uint8

const (
	accept     patternStepKind = iota // the match is complete; this is step 0
	take                              // takes one row of the variable
	takeIfAny                         // takes the row if it fits the variable, and only otherwise goes to other
	fork                              // follows both branches without taking a row
	skipOthers                        // [^X]: skips rows that do not fit X, until next takes one or time runs out
)

// An automaton is a compiled plan.Pattern.
type automaton struct {
	steps     []patternStep
	start     int
	variables []string

	// eager means that, among the partial matches with the same first row, the first to complete wins, as in Flink.
	// Otherwise a complete match waits for those that the pattern prefers, as in the SQL standard.
	eager bool
}

func newAutomaton(p plan.Pattern) *automaton {
	a := &automaton{steps: []patternStep{{kind: accept}}, variables: p.Variables()}
	// Flink has neither alternatives nor quantified groups, so patterns with those follow the standard.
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
	// As in Flink, a greedy variable never gives a row back, but an optional one (A?) may leave its row to what
	// follows.
	possessive := body.Kind == plan.PatternRow && !p.Reluctant && (p.Max != 1 || last && a.eager)
	optional := func(then int) patternStep {
		switch {
		case possessive:
			variable := slices.Index(a.variables, body.Variable)
			return patternStep{kind: takeIfAny, variable: variable, next: then, other: exit}
		case p.Reluctant:
			return patternStep{kind: fork, next: exit, other: a.compile(body, then, false)}
		}
		return patternStep{kind: fork, next: a.compile(body, then, false), other: exit}
	}
	next := exit
	if p.Max < 0 {
		// The loop's body leads back to this step, so its number is reserved first.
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

// acceptingSteps returns for each step whether a partial match there is complete if no more rows arrive. One pass is
// enough: only the branch into a loop's body leads to a higher step, and a body requires a row.
func (a *automaton) acceptingSteps() []bool {
	ends := make([]bool, len(a.steps))
	for i, s := range a.steps {
		ends[i] = s.kind == accept || (s.kind == fork || s.kind == skipOthers) && ends[s.next] ||
			(s.kind == fork || s.kind == takeIfAny) && ends[s.other]
	}
	return ends
}
