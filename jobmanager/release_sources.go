package jobmanager

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file releases what external systems retain for a job's sources. An input such as a Delta table keeps old data
// for the sources that read it. A source is released when it was removed by an upgrade, or its checkpoints were deleted.
//
// Invariant: a source is released only when nothing can resume it any more. It must be in neither the job nor a kept
// checkpoint or savepoint, and the journal in the checkpoint store must already say so. Releasing only saves space:
// what a job manager fails to release expires by itself.

// knownSources are the unreleased sources that a driver has seen in its job or in checkpoints. They are identified by
// name, as their positions are.
type knownSources struct {
	mu     sync.Mutex
	byName map[dataflow.OperatorID]dataflow.Operator
}

func (k *knownSources) add(g *dataflow.Graph) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byName == nil {
		k.byName = map[dataflow.OperatorID]dataflow.Operator{}
	}
	for _, op := range g.Operators {
		if op.Kind == dataflow.KindSource {
			k.byName[op.Name] = op
		}
	}
}

func (k *knownSources) all() []dataflow.Operator {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Values(k.byName))
}

func (k *knownSources) remove(ops []dataflow.Operator) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, op := range ops {
		delete(k.byName, op.Name)
	}
}

// releaseRemoved releases the sources that neither the job nor a kept checkpoint or savepoint has. It is called after a
// sweep of p. By then the journal has p, so no recovery can bring an older checkpoint back.
func (d *driver) releaseRemoved(ctx context.Context, p *fsm.Pipeline, kept map[string]*checkpoint.Manifest) {
	gone := d.sources.all()
	keep := func(g *dataflow.Graph) {
		d.sources.add(g)
		gone = slices.DeleteFunc(gone, func(op dataflow.Operator) bool { return g.Operator(op.Name) != nil })
	}
	for _, m := range kept {
		keep(&m.Plan.Graph)
	}
	j, now := d.m.machine.job(d.id), d.m.machine.pipeline(d.pipeline)
	// The job has changed during the sweep, perhaps by a rollback to a version that has those sources.
	if j == nil || now == nil || now.Job != p.Job || now.Attempt != p.Attempt {
		return
	}
	keep(&j.Graph)
	if len(gone) > 0 && d.m.opts.Release != nil {
		d.sources.remove(gone)
		former := *j
		former.Graph = dataflow.Graph{Operators: gone}
		d.m.opts.Release(ctx, &former)
	}
}

// releaseEnded releases the sources of an ended job whose pipeline has nothing to resume from.
func (m *Manager) releaseEnded(ctx context.Context, id dataflow.JobID) {
	j := m.machine.job(id)
	if m.opts.Release == nil || j == nil || !j.Phase.Terminal() {
		return
	}
	p := m.machine.pipeline(j.Pipeline)
	if p == nil || p.Job != "" || p.Latest() != nil {
		return
	}
	// Unless the journal has its end, a recovery resumes the job, or another cluster already runs it.
	if m.journals.Pipeline(j.Pipeline).Record(ctx) == nil {
		m.opts.Release(ctx, j)
	}
}
