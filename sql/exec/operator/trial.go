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

// A trial keeps rejected records from advancing the watermark.
//
// Only the source can keep a watermark for each split, but steps reject records later. So before a record
// advances the watermark, the source tries it on the steps up to the first window, or else the last dedupe.
// That is about one record per batch. A step that asks another system cannot be tried. From there on, the rows
// that are rejected are excluded from the watermark just before the step that needs it.
//
// A trial is filled while the graph is built, and only read when the job runs.
type trial struct {
	steps        []TrialStep
	needed       int           // how many of the steps come before one that needs the watermark
	firstUntried int           // index in Builder.Rejected of the first output that is not accounted for; -1: all are
	lag          time.Duration // the largest of the sources
	finished     bool          // a window has passed: its results have times of their own
}

// A TrialStep does to one row what an operator does, and has no other effect.
type TrialStep func(r Row) ([]Row, error)

// newTrial returns nil for a plan that has no use for the watermark, or fails at a rejected record. The plan of
// an SQL job is no chain of steps, so there only the records that cannot be decoded are kept from the watermark.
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

// AcceptsRow returns the function that tries a row on the operators that own has added for its source, and then on
// those of b. It is nil without a trial.
func (b *Builder) AcceptsRow(own *Builder) func(Row) bool {
	t := b.trial
	if t == nil {
		return nil
	}
	steps := sync.OnceValue(func() []TrialStep { return slices.Concat(own.trial.steps, t.steps[:t.needed]) })
	return func(row Row) bool { return passesTrial(row, steps()) }
}

// AddTrialStep notes what the next operator does to a row.
func (b *Builder) AddTrialStep(step TrialStep) {
	t := b.trial
	if t != nil && t.firstUntried < 0 && !t.finished {
		t.steps = append(t.steps, step)
	}
}

// StopTrial notes that the next step cannot be tried.
func (b *Builder) StopTrial() {
	t := b.trial
	if t != nil && t.firstUntried < 0 {
		t.firstUntried = len(b.Rejected)
	}
}

// ExcludeRejected returns the input of a step that needs the watermark, with a watermark that no rejected row has
// advanced.
func (b *Builder) ExcludeRejected(rows Rows, window bool) Rows {
	t := b.trial
	if t == nil || t.finished {
		return rows
	}
	t.needed, t.finished = len(t.steps), window
	if t.firstUntried < 0 || t.firstUntried == len(b.Rejected) {
		return rows
	}
	rejected := b.Rejected[t.firstUntried:]
	t.firstUntried = len(b.Rejected)
	return stream.ExcludeFromTime(rows, b.Step+" watermark", stream.Union(rejected[0], rejected[1:]...), t.lag)
}

// passesTrial reports whether a row is not rejected. One that is filtered out passes, and so does one of whose
// elements any passes.
func passesTrial(r Row, steps []TrialStep) bool {
	if len(steps) == 0 {
		return true
	}
	made, err := steps[0](r)
	return err == nil && (len(made) == 0 || slices.ContainsFunc(made, func(r Row) bool { return passesTrial(r, steps[1:]) }))
}

// TrialRows returns what a TrialStep does for an operator that made a batch of r.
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
