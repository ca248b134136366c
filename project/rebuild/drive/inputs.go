package drive

import (
	"fmt"
	"slices"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
)

// heldPolls is how many descriptions of a job in a row must say that it is held. A new leader may say so briefly.
const heldPolls = 50

// An InputWatch ends the wait for a rebuild that cannot finish until a user advances another job of its diamond.
type InputWatch struct{ held int }

// Check takes the next description of the job, and returns an error if the wait should end.
func (w *InputWatch) Check(j *jobmanager.Info) error {
	i := slices.IndexFunc(j.Conditions, func(c jobmanager.Condition) bool {
		return jobmanager.AwaitsUser(c) && feedsRebuild(&j.Plan.Graph, c.Operator)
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

func feedsRebuild(g *dataflow.Graph, source dataflow.OperatorID) bool {
	reached := []dataflow.OperatorID{source}
	for i := 0; i < len(reached); i++ {
		for _, e := range g.Edges {
			if e.From == reached[i] && !slices.Contains(reached, e.To) {
				reached = append(reached, e.To)
			}
		}
	}
	return slices.ContainsFunc(reached[1:], func(name dataflow.OperatorID) bool {
		_, replacing := delta.Replacing(g.Operator(name))
		return replacing || sqljob.IsStaged(g.Operator(name))
	})
}
