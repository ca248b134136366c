package drive

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
)

// heldPolls is how many descriptions of a job in a row must say that it is held. A new leader may say so briefly.
const heldPolls = 50

// An inputWatch ends the wait for a rebuild that cannot finish until a user advances another job of its diamond.
type inputWatch struct{ held int }

// check takes the next description of the job, and returns an error if the wait should end.
func (w *inputWatch) check(j *jobmanager.Info) error {
	i := slices.IndexFunc(j.Conditions, func(c jobmanager.Condition) bool {
		return jobmanager.AwaitsUser(c) && feedsRebuild(j, c.Operator)
	})
	w.held++
	if i < 0 {
		w.held = 0
	}
	if w.held < heldPolls {
		return nil
	}
	return fmt.Errorf("the rebuild in %s is held up, and continues without this command: %s",
		j.Pipeline, j.Conditions[i].Text)
}

func feedsRebuild(j *jobmanager.Info, source dataflow.OperatorID) bool {
	var sinks []dataflow.OperatorID
	for _, op := range j.Plan.Graph.Operators {
		if model.Stages(&op) || sqljob.IsStaged(&op) || progress.IsStaged(j.Sinks[op.Name]) {
			sinks = append(sinks, op.Name)
		}
	}
	return j.Plan.Graph.Upstream(sinks...)[source]
}
