package sqljob

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

func followsClock(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		_, ok := n.Op.(plan.During)
		return ok
	})
}

// FollowsClock reports whether rows of the job's views change as time passes.
func (j *Job) FollowsClock() bool { return followsClock(j.plan) }

// ClockedViews returns those views.
func (j *Job) ClockedViews() (views []string) {
	if !j.FollowsClock() {
		return nil
	}
	for _, o := range change.OutputsOf(j.plan) {
		if o.View && followsClock(change.Only(j.plan, o.Node)) {
			views = append(views, o.Table)
		}
	}
	return views
}

// StoppedClockNote tells the owner of one of the ClockedViews that it stands still when its job has finished.
func StoppedClockNote(view string) string {
	return "old rows no longer leave " + view + " once its job has read all input and finished: " +
		"give the view a SCHEDULE, or store the input in a table and define the view on that in another file"
}

// stoppedClockWarnings has that note for a job that will finish.
func (j *Job) stoppedClockWarnings() (all []*syntax.Error) {
	clocked := j.ClockedViews()
	if clocked == nil || slices.ContainsFunc(j.plan.Nodes, j.isEndless) {
		return nil
	}
	for _, v := range j.Compiled.Views {
		if slices.Contains(clocked, v.Name) {
			e := syntax.Error{Pos: v.Syntax.From, Message: StoppedClockNote(v.Name)}
			all = append(all, e.In(j.SQL))
		}
	}
	return all
}

// CheckTimeFilters refuses a job that would make an existing view follow the clock without saying so. That removes
// rows from the view. A pack may have been built without the lake, so the job manager asks again.
func (j *Job) CheckTimeFilters(ctx context.Context, lake Lake) error {
	if j.Generation > 0 || j.Replay != nil { // the job manager has made those plans itself
		return nil
	}
	refusal, err := j.changedTimeFilter(TablesOf(ctx, j.connectors.LakeStores(), lake))
	if refusal != nil {
		return faults(j.File, []*syntax.Error{refusal})
	}
	return err
}

// NamesTimeFilters reports whether the job's text says when its conditions on the current time are evaluated.
func (j *Job) NamesTimeFilters() bool { return settingsIn(j.SQL, streaming.TimeFiltersSetting) != nil }

// changedTimeFilter returns the refusal of CheckTimeFilters, or nil.
func (j *Job) changedTimeFilter(existing streaming.Lake) (*syntax.Error, error) {
	if !j.FollowsClock() || j.NamesTimeFilters() {
		return nil, nil
	}
	for _, view := range j.ClockedViews() {
		t, err := existing.Table(view)
		if err != nil {
			return nil, err
		}
		if t != nil && j.testsRowsOnce(t.Definition, existing) {
			refusal := syntax.Error{Code: streaming.BadOption, Message: fmt.Sprintf("the view %s was built with a "+
				"condition on the current time that tests each row once, and would now lose its old rows: add "+
				"SET '%s' = '%s' to keep them, or '%s' to rebuild it so that it follows the clock",
				view, streaming.TimeFiltersSetting, streaming.OnArrival, streaming.Continuous)}
			return refusal.In(j.SQL), nil
		}
	}
	return nil, nil
}

// testsRowsOnce reports whether a stored definition has a time filter without a setting. In doubt it has.
func (j *Job) testsRowsOnce(definition string, lake streaming.Lake) bool {
	if !migrate.MayTestRowsOnce(definition) {
		return false
	}
	o := streaming.Options{Connectors: j.connectors, Lake: lake, Library: j.Used.Library(), Stored: true}
	stored, err := streaming.Compile("", migrate.ViewDefinition(definition), o)
	return err != nil || slices.ContainsFunc(stored.Views, func(v *streaming.View) bool { return v.TimeFilters != "" })
}
