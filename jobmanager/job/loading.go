package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file postpones periodic checkpoints while a new job loads the first snapshots of its source tables.
//
// A new view is not published while one of its tables is within its first snapshot. If that holds for all sinks of a
// job, its checkpoints only bound what a failure repeats, and each of them writes most of its growing state again.
//
// Invariant: checkpoints are postponed only while no sink could publish anything, and only by a lease that an active
// source has to renew. So a source that stalls cannot hold them back.

// loadingLease is how long a job counts as loading after a source was last seen active.
const loadingLease = 5 * time.Second

// firstLoad has the last reports of the source subtasks that are within their first snapshots.
type firstLoad map[dataflow.SubtaskID]control.OperatorReport

// observe returns what the coordinator must be told after a report, if anything.
func (l firstLoad) observe(g *dataflow.Graph, r control.Report) (_ checkpoint.Loading, notify bool) {
	advanced, ended := false, false
	for _, o := range r.Operators {
		switch was := l[o.Subtask]; {
		case o.Loading: // a source under backpressure counts as active
			advanced = advanced || o.Out > was.Out || o.Held > 0
			l[o.Subtask] = o
		case was.Operator == o.Operator:
			ended = true
			delete(l, o.Subtask)
		}
	}
	if len(l) == 0 || !l.blocksAllSinks(g) {
		return checkpoint.Loading{}, ended
	}
	return checkpoint.Loading{For: loadingLease}, advanced
}

// blocksAllSinks reports whether every sink is a view that is downstream of a loading source.
func (l firstLoad) blocksAllSinks(g *dataflow.Graph) bool {
	waits := map[dataflow.OperatorID]bool{}
	for _, o := range l {
		waits[o.Operator] = true
	}
	for before := 0; before < len(waits); { // until no further operator is reached
		before = len(waits)
		for _, e := range g.Edges {
			if waits[e.From] {
				waits[e.To] = true
			}
		}
	}
	return !slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSink && (op.Connector.Kind != checkpoint.ViewKind || !waits[op.Name])
	})
}

// trackFirstLoad passes a report on. It ignores attempts that were restored, whose views may be published already.
func (c *checkpoints) trackFirstLoad(r control.Report) {
	attempt := c.attempt.current()
	if attempt.restoredFrom != nil || c.loading == nil || attempt.stage != running {
		return
	}
	ev, notify := c.loading.observe(&c.job.Plan.Graph, r)
	if notify {
		c.step(ev)
	}
}
