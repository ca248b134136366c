package jobmanager

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file adapts `weir why`, which explains what an operator is waiting for, to flows and SQL jobs. Their authors
// write steps, each of which compiles to several operators. The caller merges the operators of each step, so that the
// explanation uses only the names that the author knows.

// WhyOfStep is Why for a job whose graph, edges and subtasks have one operator for each step, with the step's
// description as its name. The sentences of first come first while the job runs.
func WhyOfStep(j Info, all []SubtaskInfo, step dataflow.OperatorID, first ...string) []string {
	var own []EdgeInfo
	for n, e := range j.Edges {
		if e.From == step && e.Held >= busyShare {
			e.WaitsFor = backpressureChain(&j, j.Edges, n)
			own = append(own, e)
		}
	}
	j.Edges, j.Hints.OfSteps = own, true
	if slices.Contains(j.Slowest, step) && explainBottleneck(&j, all, step) == "" {
		first = append(first, fmt.Sprintf("%s takes the most time of the steps that share a busy subtask", step))
	}
	return explain(&j, all, step, first...)
}

// A Wait describes a window or timer that waits for the watermark.
type Wait struct {
	Due, Watermark int64
	// Source and Split hold the watermark back. They are empty if that is not known, as when all sources are idle.
	Source dataflow.OperatorID
	Split  string
}

// WaitOf returns the earliest window or timer of some operators that the watermark has not reached.
func WaitOf(j *Info, all []SubtaskInfo, operators []dataflow.OperatorID) (w Wait, waits bool) {
	if j.Phase != fsm.Running && j.Phase != fsm.Stopping || j.Hints.Outdated {
		return w, false
	}
	for _, s := range all {
		if s.Timer != 0 && s.Watermark < s.Timer && (!waits || s.Timer < w.Due) && slices.Contains(operators, s.Operator) {
			w, waits = Wait{Due: s.Timer, Watermark: s.Watermark}, true
			_, w.Source, w.Split = watermarkHolders(j, s, all)
		}
	}
	return w, waits
}
