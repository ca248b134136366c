package queries

import (
	"context"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// Rows leave a materialized view with a condition such as ts > now() - INTERVAL 1 HOUR as time passes, but only while
// its job runs. The status of the job and of its project has a note for each such view whose job has finished.

// timeFilterNotes returns a note for each view of a job whose rows do not leave as time passes. The job may be nil.
func (q *Planner) timeFilterNotes(ctx context.Context, j *fsm.Job) map[api.Dataset]string {
	if j == nil || !j.Phase.Terminal() || !j.Graph.HasClock() {
		return nil
	}
	job, _ := q.Open(ctx, j.PackHash) // a status must also be shown while the store is down
	if job == nil {
		return nil
	}
	notes := map[api.Dataset]string{}
	for _, view := range job.ClockedViews() {
		notes[lineage.Table(view)] = sqljob.StoppedClockNote(view)
	}
	return notes
}

// liveOrDrained returns the job of a pipeline that runs or has read all its input, or nil.
func (q *Planner) liveOrDrained(p dataflow.Pipeline) *fsm.Job {
	live := q.Jobs.Live(p)
	if live != nil || !q.Jobs.Drained(p) {
		return live
	}
	return q.Jobs.Last(p)
}

// TimeFilterNotes returns a note for each view of a job whose time filter has stopped with its inputs.
func (q *Planner) TimeFilterNotes(ctx context.Context, p dataflow.Pipeline, id dataflow.JobID) []string {
	job := q.liveOrDrained(p)
	if job == nil || job.ID != id {
		return nil
	}
	return slices.Sorted(maps.Values(q.timeFilterNotes(ctx, job)))
}

// NoteTimeFilters adds the notes of TimeFilterNotes to the datasets of a project's status.
func (q *Planner) NoteTimeFilters(ctx context.Context, p *api.Project, datasets []api.DatasetStatus) {
	notes := map[api.Dataset]string{}
	for _, r := range p.Resources {
		if r.Kind == api.JobResource {
			maps.Copy(notes, q.timeFilterNotes(ctx, q.liveOrDrained(dataflow.Pipeline(r.Name))))
		}
	}
	for i := range datasets {
		datasets[i].Note = notes[datasets[i].Dataset]
	}
}
