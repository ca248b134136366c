package operator

import (
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file keeps rejected records from advancing the watermark. Otherwise one bad record with a time far in the future
// would close all windows, and make the good records late.
//
// Only the source can keep a watermark for each split, but steps reject records later. So before a record advances the
// watermark, the source does a dry run of it, called a trial. The trial covers the steps up to the first window or, if
// there is none, up to the last dedupe step. It is needed for about one record per batch.
//
// A step that calls another system cannot be tried. From that step on, rejected rows are instead excluded from the
// watermark just before the step that needs it (stream.ExcludeFromTime).

// A trial has the steps for the dry run. It is filled while the graph is built, and only read when the job runs.
type trial struct {
	steps        []TrialStep
	needed       int           // how many of the steps come before one that needs the watermark
	firstUntried int           // index in Builder.Rejected of the first output not yet accounted for, or -1
	lag          time.Duration // the largest watermark lag of the sources
	finished     bool          // no more steps are added, as after a window, whose results have new times
}

// A TrialStep computes what an operator would emit for one row. It must have no side effects.
type TrialStep func(r Row) ([]Row, error)

// newTrial returns nil if the plan does not use the watermark, or if a rejected record fails the job. The plan of an
// SQL job is not a linear chain of steps, so there only records that cannot be decoded are kept from the watermark.
func newTrial(p *plan.Plan, action plan.Action) *trial {
	t, timed := &trial{firstUntried: -1}, false
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Scan:
			if op.Time != nil {
				t.lag = max(t.lag, op.Time.Lag)
			}
		case plan.Aggregate, plan.Deduplicate:
			timed = true
		}
	}
	if p.Errors.SQL && action != plan.Fail {
		return &trial{firstUntried: -1, finished: true}
	}
	if action == plan.Fail || !timed {
		return nil
	}
	return t
}

// AcceptsRow returns the function with which a source tries a row. It runs the steps of own, the builder of that
// source's own operators, and then those of b. It returns nil if there is no trial.
func (b *Builder) AcceptsRow(own *Builder) func(Row) bool {
	t := b.trial
	if t == nil {
		return nil
	}
	// The later steps are not built yet, so the list is made at the first call.
	steps := sync.OnceValue(func() []TrialStep { return slices.Concat(own.trial.steps, t.steps[:t.needed]) })
	return func(row Row) bool { return passesTrial(row, steps()) }
}

// AddTrialStep records what the next operator does to a row, unless the trial has stopped or finished.
func (b *Builder) AddTrialStep(step TrialStep) {
	t := b.trial
	if t != nil && t.firstUntried < 0 && !t.finished {
		t.steps = append(t.steps, step)
	}
}

// StopTrial records that the next step cannot be tried. No later step is tried either.
func (b *Builder) StopTrial() {
	t := b.trial
	if t != nil && t.firstUntried < 0 {
		t.firstUntried = len(b.Rejected)
	}
}

// ExcludeRejected returns the input of a step that needs the watermark, with a watermark that no rejected row has
// advanced. window says that the step is a window, which finishes the trial.
func (b *Builder) ExcludeRejected(rows Rows, window bool) Rows {
	t := b.trial
	if t == nil || t.finished {
		return rows
	}
	t.needed, t.finished = len(t.steps), window
	// Nothing is left to exclude if every step was tried, or if no untried step can reject rows.
	if t.firstUntried < 0 || t.firstUntried == len(b.Rejected) {
		return rows
	}
	rejected := b.Rejected[t.firstUntried:]
	t.firstUntried = len(b.Rejected)
	return stream.ExcludeFromTime(rows, b.Step+" watermark", stream.Union(rejected[0], rejected[1:]...), t.lag)
}

// passesTrial reports whether the steps do not reject a row. A row that is filtered out passes. A row that becomes
// several rows passes if any of them does.
func passesTrial(r Row, steps []TrialStep) bool {
	if len(steps) == 0 {
		return true
	}
	made, err := steps[0](r)
	passesRest := func(r Row) bool { return passesTrial(r, steps[1:]) }
	return err == nil && (len(made) == 0 || slices.ContainsFunc(made, passesRest))
}

// TrialRows returns the result of a TrialStep whose operator has turned r into the batch made.
func TrialRows(r Row, made *column.Batch, err error) ([]Row, error) {
	if err != nil {
		return nil, err
	}
	rows := record.All(made)
	for i := range rows {
		rows[i].From = r.From
	}
	return rows, nil
}
