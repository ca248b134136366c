package jobmanager

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file answers queries about jobs, for the REST API, the CLI and the web console. An Info combines a job's record
// in the Raft state with its runtime status in the leader's memory (status_view.go), and sums the metrics of its
// subtasks by operator.
//
// Queries only read, and never wait for a job's driver. A job that this leader has not run has only the Raft part. Row
// counts include the earlier attempts under this leader, so a restart does not reset them.

// Jobs returns every job, oldest first.
func (m *Manager) Jobs() []Info {
	var out []Info
	for _, j := range m.machine.jobs() {
		out = append(out, m.info(j))
	}
	return out
}

// Unfinished returns the records of the jobs that have not ended, oldest first. Unlike Jobs, it sums no metrics.
func (m *Manager) Unfinished() []*fsm.Job {
	return slices.DeleteFunc(m.machine.jobs(), func(j *fsm.Job) bool { return j.Phase.Terminal() })
}

// Packs returns the checksums of the packs (packaged code) of all remembered jobs, including ended ones.
func (m *Manager) Packs() map[string]bool {
	out := map[string]bool{}
	for _, j := range m.machine.jobs() {
		out[j.PackHash] = true
	}
	return out
}

// NamedPacks returns the checksums of the packs that jobs and kept checkpoints need. Manifests never change, so each is
// read only once.
func (m *Manager) NamedPacks(ctx context.Context) (map[string]bool, error) {
	out, packs := m.Packs(), map[checkpoint.Ref]string{}
	before := *cmp.Or(m.packCache.Load(), &packs)
	for _, ref := range read(m.machine, (*fsm.Machine).Kept) {
		pack, known := before[ref]
		if !known {
			manifest, err := m.objects().Load(ctx, ref)
			if err != nil {
				return nil, err
			}
			pack = manifest.Pack
		}
		out[pack], packs[ref] = true, pack
	}
	m.packCache.Store(&packs)
	return out, nil
}

// Job returns a job by its id, or the newest job of the pipeline with that name or alias.
func (m *Manager) Job(id string) (Info, error) {
	j := m.machine.job(dataflow.JobID(id))
	if j != nil {
		return m.info(j), nil
	}
	for _, j := range slices.Backward(m.machine.jobs()) {
		if string(j.Pipeline) == id {
			return m.info(j), nil
		}
	}
	for _, j := range slices.Backward(m.machine.jobs()) {
		if id != "" && m.opts.Alias != nil && m.opts.Alias(string(j.Pipeline)) == id {
			return m.info(j), nil
		}
	}
	return Info{}, notFound("there is no job or pipeline %q: run weir list to see the jobs of this cluster", id)
}

// info combines the record of a job with its runtime status, if this leader has one.
func (m *Manager) info(j *fsm.Job) Info {
	i := Info{ID: j.ID, Pipeline: j.Pipeline, Mark: j.Request, Phase: j.Phase, Reason: j.Reason, Attempt: j.Attempt, Restarts: j.Restarts,
		Submitted: time.UnixMicro(j.Submitted).UTC(), Changed: time.UnixMicro(j.Changed).UTC(), Plan: j.Plan, Params: j.Params, Settings: j.Settings, Pack: j.PackHash, Options: j.Options, Resumed: j.Resumed, After: j.After}
	i.Abandoned, i.Submitter = j.Abandoned, token.NameOf(j.Access.Submitter)
	if j.Access.Denied != "" && !j.Phase.Terminal() {
		i.Denied, i.Reason = j.Access.Denied, j.Access.Denied
	}
	if m.opts.Alias != nil {
		i.Alias = m.opts.Alias(string(j.Pipeline))
	}
	for _, f := range j.Failures {
		i.Failures = append(i.Failures, Failure{Since: time.UnixMicro(f.Since).UTC(), Last: time.UnixMicro(f.Last).UTC(), Times: f.Times, Reason: f.Reason})
	}
	p := m.machine.pipeline(j.Pipeline)
	if p != nil {
		// An ended job is not shown with the checkpoints of its successors.
		i.Epochs = slices.DeleteFunc(p.Epochs, func(e fsm.EpochRecord) bool { return j.Ended > 0 && e.Epoch > j.Last })
		i.Handovers = slices.DeleteFunc(slices.Clone(p.Handovers), func(h fsm.Handover) bool { return h.Job != j.ID })
		i.Skips = slices.DeleteFunc(slices.Clone(p.Skips), func(s fsm.Skip) bool { return s.Job != j.ID })
		i.Replay = replayInfo(j, p)
	}
	last := len(i.Epochs) - 1
	// A job with a final checkpoint has no pending input.
	if last < 0 || i.Epochs[last].Kind != checkpoint.Final {
		i.PendingSince = m.chains.pending(j.Pipeline, j.ID)
	}
	m.mu.Lock()
	v := m.mu.views[j.ID]
	m.mu.Unlock()
	if v == nil {
		return i
	}
	// This takes the lock of diamonds, so it is done before that of the status is taken.
	rounds := m.diamonds.status(j)
	v.mu.Lock()
	defer v.mu.Unlock()
	at, halted := m.opts.Clock.Now(), v.halted
	if halted == "" && (j.Phase == fsm.Running || j.Phase == fsm.Stopping) {
		halted = v.describeSilentNode(at)
	}
	i.Stays, i.Shares, i.Hints.Outdated = v.drainBlocker, v.shares, halted != ""
	// Trouble has a single cause, and the first that applies wins.
	i.Trouble = cmp.Or(halted, v.trouble, v.describeBypassedSinks(), v.describeExternalWaits())
	i.Progress = cmp.Or(v.copyProgress, v.restartDelay)
	i.Held, i.Notes = v.barrierHeld.snapshot(), slices.Clone(v.notes)
	i.Checkpoints, i.Sinks, i.Starts = slices.Clone(v.stats), maps.Clone(v.results), slices.Clone(v.starts)
	i.Bypassed = maps.Clone(v.bypassed)
	i.Hints.OfCommits = halted == "" && v.commitTrouble
	i.Hints.OfSources = cmp.Or(halted, v.trouble, v.describeBypassedSinks()) == ""
	i.Conditions, i.Observed = v.conditions(&j.Plan.Graph, j.Phase == fsm.Running, at), v.monitor.began
	i.Conditions = sortConditions(slices.Concat(i.Conditions, rounds.blocked, accessConditions(j)))
	i.Notes = append(i.Notes, rounds.notes...)
	if i.Trouble == "" {
		i.Trouble = describeConditions(rounds.blocked)
	}
	i.Hints.Waits, i.Hints.NextRound = rounds.waits, v.nextRound()
	i.Scaling = v.scaling
	now, before := v.mergedReports(at)
	// An ended job has no rates. The status may learn of the end later than the log does.
	if j.Phase.Terminal() {
		before = control.Report{}
	}
	if v.stalled != 0 && halted == "" {
		describeStall(&i, now.Operators, v.stalled)
	}
	if i.Trouble == "" && j.Phase == fsm.Running {
		i.Trouble, i.Hints.OfConditions = describeConditions(i.Conditions), true
	}
	markConditions(&i)
	i.StoreRequests = v.requests.read(at)
	i.Aborted, i.IdleAsOf = v.aborted.n, v.idleAsOf
	i.Hints.Nodes = slices.Sorted(maps.Keys(v.reports))
	i.Operators, i.Watermark = sumOperators(&j.Plan, now, before)
	for n := range i.Operators {
		o := &i.Operators[n]
		o.In, o.Out = o.In+v.retired[o.Operator].in, o.Out+v.retired[o.Operator].out
	}
	i.Rebuild = v.monitor.rebuildProgress(&i, at)
	i.Slowest = findBottleneck(&j.Plan, i.Operators, now.Operators)
	i.Edges = sumEdges(&i, now, before)
	return i
}

// sumOperators sums the reports of each operator's subtasks. It also returns the job's watermark, which is the lowest
// of its sinks.
func sumOperators(plan *dataflow.Plan, now, before control.Report) ([]OperatorInfo, int64) {
	sum := make(map[dataflow.OperatorID]*OperatorInfo, len(plan.Graph.Operators))
	active := make(map[dataflow.OperatorID]bool, len(plan.Graph.Operators))
	for _, r := range now.Operators {
		active[r.Operator] = active[r.Operator] || !r.Idle && r.Watermark != dataflow.MaxTime
	}
	for _, r := range now.Operators {
		o := sum[r.Operator]
		if o == nil {
			o = &OperatorInfo{Operator: r.Operator, Watermark: dataflow.MaxTime, Counts: map[string]int64{}}
			sum[r.Operator] = o
		}
		o.In, o.Out, o.State = o.In+r.In, o.Out+r.Out, o.State+r.State
		o.Memory += r.Memory
		o.Lag += max(r.Lag, 0)
		o.Backlog = o.Backlog || r.Backlog
		o.LagKnown = o.LagKnown || r.Lag >= 0
		// As for the operators downstream: the minimum over the active subtasks, or the maximum if all are idle.
		switch {
		case !r.Idle && r.Watermark < o.Watermark:
			o.Watermark, o.HeldBy = r.Watermark, r.HeldBy
		case r.Idle && !active[r.Operator] && (o.Watermark == dataflow.MaxTime || r.Watermark > o.Watermark):
			o.Watermark = r.Watermark
		}
		o.Busy, o.Held, o.HotShare = max(o.Busy, r.Busy), max(o.Held, r.Held), max(o.HotShare, r.HotShare)
		for k, n := range r.Counts {
			o.Counts[k] += n
		}
	}
	dt := now.At.Sub(before.At).Seconds()
	if !before.At.IsZero() && dt > 0 {
		for _, r := range before.Operators {
			o := sum[r.Operator]
			if o != nil {
				o.InRate -= float64(r.In)
				o.OutRate -= float64(r.Out)
			}
		}
		for _, o := range sum {
			o.InRate, o.OutRate = max(0, (o.InRate+float64(o.In))/dt), max(0, (o.OutRate+float64(o.Out))/dt)
		}
	}
	out := slices.Grow([]OperatorInfo(nil), len(sum))
	low := dataflow.MaxTime
	if len(sum) == 0 { // no node has reported yet
		low = dataflow.MinTime
	}
	for _, op := range plan.Graph.Operators {
		o := sum[op.Name]
		if o != nil {
			out = append(out, *o)
			if op.Kind == dataflow.KindSink {
				low = min(low, o.Watermark)
			}
		} else if op.Kind == dataflow.KindSink {
			low = dataflow.MinTime
		}
	}
	return out, low
}
