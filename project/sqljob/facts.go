package sqljob

import (
	"slices"

	"github.com/weirstream/weir/internal/model"
)

// Facts are what the planner of an upgrade is told about the world. With the zero value, every input can be replayed,
// and nothing may be lost.
type Facts struct {
	// Inputs returns what a new reader would get of each of some scans. An error refuses the upgrade. It may be nil.
	Inputs func([]Reread) ([]Input, error)
	// Lost returns which records that a scan of the previous plan has read are gone, or "". It may be nil.
	Lost func(Reread) string
	// Force accepts every loss but that of history.
	Force bool
	// LoseHistory names the outputs that may be rebuilt from what is left of their inputs.
	LoseHistory []string
	// Tables are those of the job's inputs that may have changed.
	Tables []model.InputChange
	// Stuck reports whether a source of one of them cannot get from its position to the newest version. It may be nil.
	Stuck func(source string) (bool, error)
	// SameTable reports whether two names or paths mean the same table. If it is nil, they must be equal.
	SameTable func(a, b string) bool
	// HasOwnHistory reports whether a view that is new to the job has rows of records that its state may not have seen.
	// It may be nil.
	HasOwnHistory func(view string) bool
	// Failing says that the previous version cannot run.
	Failing bool
	// Broken names the views of the previous version whose own nodes or sources fail.
	Broken []string
	// Shows reports whether the table of a view's sink in the previous plan has that sink's rows, and not those of an
	// earlier build. It may be nil.
	Shows func(sink string) (bool, error)
	// Ends reports whether a scan of the previous plan ends by itself. It may be nil.
	Ends func(scan string) bool
	// Resnapshot names the tables of databases whose positions are discarded.
	Resnapshot []string
	// VersionRead returns the version of a Delta table that a source of the previous plan has reached, or nil. MayReplace
	// reports whether a Delta sink of that plan could replace all rows of its table. Both may be nil.
	VersionRead func(source string) *int64
	MayReplace  func(sink string) bool
	// OlderNodes says that a node of the cluster can only keep and rebuild.
	OlderNodes bool
	// Planned has the way that a plan has shown for each output. A worse one is refused.
	Planned map[string]model.Way
}

// An Input is what a new reader of a table would get.
type Input struct {
	model.InputRead
	// Exclusive says that the source cannot have a second reader at all. Missing then says why.
	Exclusive bool
	// Unread says which records are gone that the old version of the output, if there is one, has not read either.
	Unread string
	// AtEnd says that the reader skips all records that are there.
	AtEnd bool
}

// names reports whether a list has a table.
func (f Facts) names(list []string, table string) bool {
	return slices.ContainsFunc(list, func(named string) bool {
		return named == table || f.SameTable != nil && f.SameTable(named, table)
	})
}

// A replay is what an output would get if it read its inputs from their start.
type replay struct {
	reads     []model.InputRead
	gap       string // why that is not their full history, or ""
	unread    string // which other records are gone, or ""
	atEnd     string // an input whose reader skips the records that are there, or ""
	exclusive bool   // it cannot read them beside the previous version
}

// replayOf asks about the inputs of an output of the new plan. If there is no answer, it refuses the upgrade and
// reports no gap, so that an input which cannot be reached is never a reason to continue.
func (p *planner) replayOf(o output) (r replay) {
	scans := p.rereads(p.next, o)
	inputs := make([]Input, len(scans))
	if p.facts.Inputs != nil {
		var err error
		if inputs, err = p.facts.Inputs(scans); err != nil {
			p.refuse("the inputs of %s cannot be examined: %w", o.table, err)
			return r
		}
	}
	for i, in := range inputs {
		in.Input = scans[i].Table
		r.reads = append(r.reads, in.InputRead)
		if in.AtEnd {
			r.atEnd = in.Input
		}
		if in.Unread != "" {
			r.unread = in.Input + " is incomplete: " + in.Unread
		}
		if in.Missing != "" && (r.gap == "" || in.Exclusive) {
			r.gap, r.exclusive = in.Input+" cannot be replayed: "+in.Missing, in.Exclusive
		}
	}
	for _, was := range outputsOf(p.previous.plan) {
		if continuationOf(&was) != nil && p.readsView(o, was) {
			r.rememberGap(&was)
		}
	}
	return r
}
