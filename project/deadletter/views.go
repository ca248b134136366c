package deadletter

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
)

// replayIntoViews replays those of some letters that lead to views, through the running SQL job. It returns them, the
// letters that lead to no view, and a sentence for each kind that stays pending.
func (q *Queue) replayIntoViews(
	ctx context.Context, some []flowjob.Refusal,
) (sent, others []flowjob.Refusal, stay []string, err error) {
	code, isSQL := q.flow.(*sqljob.Job)
	if !isSQL || !slices.ContainsFunc(some, func(x flowjob.Refusal) bool { return code.LetterRoutes().FeedsViews(x.Step) }) {
		return nil, some, nil, nil
	}
	j, code, err := q.runningJob(ctx, code)
	if err != nil || code == nil { // the other letters can be replayed without the job
		return nil, some, nil, err
	}
	copies, records := map[recordID][]flowjob.Refusal{}, map[string]recordID{}
	for _, x := range q.Pending {
		id := recordOf(x)
		copies[id], records[x.ID] = append(copies[id], x), id
	}
	var parts []api.ReplayRequest
	left := map[[2]string]int{} // by step and reason
	for _, x := range some {
		id := records[x.ID]
		if !code.LetterRoutes().FeedsViews(x.Step) {
			others = append(others, x)
		} else if copies[id] != nil {
			letters, overrides, err := code.LetterRoutes().Reenter(&j.Plan.Graph, copies[id], x.Record)
			if err != nil {
				left[[2]string{x.Step, err.Error()}]++
				continue
			}
			parts, sent = append(parts, api.ReplayRequest{Letters: letters, Overrides: overrides}), append(sent, x)
			delete(copies, id)
		}
	}
	for why := range left {
		stay = append(stay, sqljob.StayPending(why[0], left[why], why[1]))
	}
	slices.Sort(stay)
	return sent, others, stay, sendParts(ctx, q.cluster, &j, parts)
}

// runningJob returns the job on the cluster with its stored plan, which is nil if the job cannot take letters now. It
// then reads the queue again, so that this has the marks of all replays that the job tells of.
func (q *Queue) runningJob(ctx context.Context, code *sqljob.Job) (api.JobInfo, *sqljob.Job, error) {
	j, err := q.cluster.Job(ctx, cmp.Or(q.pipeline, code.Pipeline()))
	if err != nil && !errors.Is(err, api.NotFound) {
		return j, nil, err
	}
	if j.Phase != fsm.Running || sqljob.Rebuilding(&j.Plan.Graph) != nil {
		return j, nil, nil
	}
	text, err := q.cluster.Flow(ctx, j.ID)
	if err == nil {
		code, err = sqljob.Open(code.Connectors(), text)
	}
	if err == nil {
		err = q.Read(ctx)
	}
	return j, code, err
}

// A recordID is equal for the letters that a step has written for one record, when rebuilds read it again.
type recordID struct {
	step, split, text string
	offset            int64
}

func recordOf(x flowjob.Refusal) recordID {
	return recordID{optimize.BaseName(x.Step), cmp.Or(x.Split, x.ID), x.Record, x.Offset}
}
