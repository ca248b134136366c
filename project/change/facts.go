package change

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
)

// Facts are what the planner is told about the world. With the zero value, every input can be replayed, and nothing may
// be lost. The functions among them do no I/O.
type Facts struct {
	// Answers has what was found out with I/O. Observe fills it from the Observer, which Decide does not use.
	Answers  map[Question]Answer
	Observer Observer
	// Connectors describes the sources and sinks.
	Connectors *spec.Registry

	// SameText says that both versions have the same text, parameters and functions.
	SameText bool
	// Rebuild names the outputs that are computed again even if their queries have not changed.
	Rebuild []string
	// CaughtUp says that the staged outputs are ready to replace the old ones.
	CaughtUp bool
	// Force accepts every loss but that of history.
	Force bool
	// LoseHistory names the outputs that may be rebuilt from what is left of their inputs.
	LoseHistory []string
	// Tables are those of the job's inputs that may have changed.
	Tables []model.InputChange
	// SameTable reports whether two names or paths mean the same table. If it is nil, they must be equal.
	SameTable func(a, b string) bool
	// Failing says that the previous version cannot run.
	Failing bool
	// Broken names the views of the previous version whose own nodes or sources fail.
	Broken []string
	// Ends reports whether a scan of the previous plan ends by itself. It may be nil.
	Ends func(scan string) bool
	// Resnapshot names the tables of databases whose positions are discarded.
	Resnapshot []string
	// VersionRead returns the version of a Delta table that a source of the previous plan has reached, or nil. It may be nil.
	VersionRead func(source string) *int64
	// Coverage has that of the sinks of the previous plan, by name. One that is missing is unknown.
	Coverage map[string]coverage.Record
	// Erases says that the rebuild is a step of an erasure, which must leave the rows of other people as they are.
	Erases bool
	// Personal names the tables whose old versions such a rebuild must not read.
	Personal []string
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
	// Snapshot says that Missing is only the history of rows whose current versions the reader gets.
	Snapshot bool
	// Unexamined says that it is not known whether records were gone before the job read the input.
	Unexamined bool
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
	newUnread bool   // some of those are in an input that the old version of the output does not have
	atEnd     string // an input whose reader skips the records that are there, or ""
	unknown   string // why it is not known whether there are such records, or ""
	snapshot  bool   // the gap is that of a source of changes, whose new reader gets only the current rows
	exclusive bool   // it cannot read them beside the previous version
}

// replayOf asks about the inputs of an output of the new plan. If there is no answer, it refuses the upgrade and
// reports no gap, so that an input which cannot be reached is never a reason to continue.
func (p *planReport) replayOf(o Output) (r replay) {
	for _, scan := range p.rereads(p.next, o) {
		scan.Output = "" // so that the outputs of a scan share one question
		answer := p.ask(Question{Kind: WhatIsLeft, Scan: scan})
		if answer.Err != nil {
			if !slices.ContainsFunc(p.refusals, func(err error) bool { return errors.Is(err, answer.Err) }) {
				p.refuse("the inputs of %s cannot be examined: %w", o.Table, answer.Err)
			}
			return replay{}
		}
		in := answer.Input
		in.Input = scan.Table
		r.reads = append(r.reads, in.InputRead)
		if in.Unexamined {
			r.unknown = in.Input + " could not be examined when it was first read"
		}
		if in.AtEnd {
			r.atEnd = in.Input
		}
		if in.Unread != "" {
			r.unread, r.newUnread = in.Input+" is incomplete: "+in.Unread, r.newUnread || scan.Replaces == ""
		}
		if in.Missing != "" && (r.gap == "" || in.Exclusive) {
			r.gap, r.exclusive = in.Input+" cannot be replayed: "+in.Missing, in.Exclusive
			r.snapshot = in.Snapshot
		}
	}
	for _, was := range OutputsOf(p.previous.Plan) {
		if ContinuationOf(&was) != nil && p.readsView(o, was) {
			r.rememberGap(&was)
		}
	}
	return r
}
