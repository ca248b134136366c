package jobmanager

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// This file has the sentence of `weir why` about a job's bottleneck. It tells an operator that is busy computing, which
// a rescale can help, from one that waits for an external system. It says nothing unless a single operator stands out.

// explainBottleneck describes the bottleneck of the job if it is the given operator or is chained to it. Otherwise
// it returns "".
func explainBottleneck(j *Info, all []SubtaskInfo, operator dataflow.OperatorID) string {
	if len(j.Slowest) != 1 {
		return ""
	}
	var slow SubtaskInfo
	for _, s := range all {
		if s.Operator == j.Slowest[0] && occupied(&s.OperatorReport) > occupied(&slow.OperatorReport) {
			slow = s
		}
	}
	percent := occupied(&slow.OperatorReport) * 100
	chained := func(s SubtaskInfo) bool { return s.Operator == operator && s.Subtask == slow.Subtask }
	switch {
	case percent < busyShare*100 || !slices.ContainsFunc(all, chained):
		return ""
	case slow.Operator != operator:
		return fmt.Sprintf("%s runs in one chain with %s, which is the bottleneck", operator, slow.Operator)
	}
	name := subtaskName(j, operator, slow.Subtask)
	if j.Hints.OfSteps {
		name = strings.Replace(name, string(operator), "it", 1)
	}
	is := fmt.Sprintf("%s is the bottleneck: %s", operator, name)
	switch {
	case slow.Working >= slow.Saturated:
		return fmt.Sprintf("%s is busy %.0f %% of the time%s; weir rescale can spread its rows over more subtasks",
			is, percent, prefixed(" on ", slow.Node))
	case hasKind(j, operator, dataflow.KindSink):
		return fmt.Sprintf("%s waits %.0f %% of the time for its destination to take rows", is, percent)
	}
	return fmt.Sprintf("%s waits %.0f %% of the time for answers, with as many calls in flight as it may have", is, percent)
}
