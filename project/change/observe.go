package change

import (
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// Which facts a decision needs depends on the decision: a view that is kept must not fail because its topic cannot be
// reached. So Decide takes the zero Answer for a question that is open, and lists it. Observe answers all open questions
// at once and decides again, until a decision has used only real answers. That takes two or three rounds.

// A Question asks for a fact that needs I/O.
type Question struct {
	Kind QuestionKind
	Scan Reread // of WhatIsLeft and WhatIsLost
	Name string // of the others
	// Changes is the option with which the source of IsStuck would go on, or "" for its own.
	Changes string
	Lookup  LoggedLookup // of WhichVersionIsLost
}

// A QuestionKind says which function of an Observer answers a Question.
type QuestionKind int

// The kinds of questions.
const (
	WhatIsLeft QuestionKind = iota
	WhatIsLost
	IsStuck
	HasOwnHistory
	IsShown
	MayReplace
	WhichVersionIsLost
)

// An Answer has the fields that the function of its Question returns.
type Answer struct {
	Input Input
	Lost  string
	Yes   bool
	Err   error
}

// An Observer answers questions. Its functions are called concurrently, and at most once for each question. One that is
// nil gives the zero Answer, except that every table shows its sink.
type Observer struct {
	// Input returns what a new reader would get of a scan. An error refuses the change.
	Input func(Reread) (Input, error)
	// Lost returns which records that a scan of the previous plan has read are gone, or "".
	Lost func(Reread) string
	// Stuck reports whether a source of one of Facts.Tables cannot get from its position to the newest version.
	Stuck func(source, changes string) (bool, error)
	// HasOwnHistory reports whether a view that is new to the job has rows of records that its state may not have seen.
	HasOwnHistory func(view string) bool
	// Shows reports whether the table of a view's sink in the previous plan has that sink's rows, and not those of an
	// earlier build.
	Shows func(sink string) (bool, error)
	// MayReplace reports whether a Delta sink of the previous plan could replace all rows of its table.
	MayReplace func(sink string) bool
	// LostVersion returns why some records of a lookup cannot meet their first version of its table again, or "".
	LostVersion func(LoggedLookup) string
}

// questionsAtOnce limits the concurrent requests to the systems of the inputs.
const questionsAtOnce = 16

// Observe is Decide with the answers of facts.Observer.
func Observe(next, previous *Version, facts Facts) Decision {
	facts.Answers = map[Question]Answer{}
	for {
		d := Decide(next, previous, facts)
		if d.Open == nil {
			return d
		}
		answers := make([]Answer, len(d.Open))
		var g errgroup.Group
		g.SetLimit(questionsAtOnce)
		for i, q := range d.Open {
			g.Go(func() error {
				answers[i] = facts.Observer.answer(q)
				return nil
			})
		}
		_ = g.Wait() // each answer has its own error
		for i, q := range d.Open {
			facts.Answers[q] = answers[i]
		}
	}
}

func (o Observer) answer(q Question) (a Answer) {
	switch {
	case q.Kind == WhatIsLeft && o.Input != nil:
		a.Input, a.Err = o.Input(q.Scan)
	case q.Kind == WhatIsLost && o.Lost != nil:
		a.Lost = o.Lost(q.Scan)
	case q.Kind == IsStuck && o.Stuck != nil:
		a.Yes, a.Err = o.Stuck(q.Name, q.Changes)
	case q.Kind == HasOwnHistory && o.HasOwnHistory != nil:
		a.Yes = o.HasOwnHistory(q.Name)
	case q.Kind == IsShown && o.Shows != nil:
		a.Yes, a.Err = o.Shows(q.Name)
	case q.Kind == IsShown:
		a.Yes = true
	case q.Kind == MayReplace && o.MayReplace != nil:
		a.Yes = o.MayReplace(q.Name)
	case q.Kind == WhichVersionIsLost && o.LostVersion != nil:
		a.Lost = o.LostVersion(q.Lookup)
	}
	return a
}

func (p *planPair) ask(q Question) Answer {
	a, known := p.facts.Answers[q]
	if !known && !slices.Contains(p.open, q) {
		p.open = append(p.open, q)
	}
	return a
}

// lostOf returns which records that a scan of the previous plan has read are gone, or "". byKey is as in Reread.
func (p *planPair) lostOf(scan *plan.Node, byKey bool) string {
	reader := p.previous.readerOf(scan.Name)
	read := Reread{Scan: reader, Table: optimize.BaseName(scan.Name), Twin: reader, Replaces: reader, ByKey: byKey}
	return p.ask(Question{Kind: WhatIsLost, Scan: read}).Lost
}
