package jobmanager

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file keeps the runtime status of one job in the leader's memory: metrics, checkpoint statistics, placement, and
// the reasons why the job is waiting. The job's driver writes it after each event, and requests read it under a lock,
// so they never wait for the driver. job_info.go combines it with the Raft state.
//
// The status is only for users and monitoring, and is not replicated. It outlives attempts and the job itself, but a
// new leader starts with an empty one.

// A statusView is the runtime status of one job since this job manager became the leader.
type statusView struct {
	mu            sync.Mutex
	reports       map[string]nodeReports // by node
	stats         []checkpoint.Stat
	aborted       abortCount
	idleAsOf      time.Time
	results       map[dataflow.OperatorID]string // of each sink's last commit
	bypassed      map[dataflow.OperatorID]int    // above 0 while a sink's rows go to a failover sink
	commitTrouble bool                           // trouble is about commits
	trouble       string                         // why checkpoints or commits are not succeeding
	restartDelay  string                         // until when the whole job waits to restart
	halted        string                         // a region failover, or a wait for nodes or for the journal
	notes         []string                       // the latest, such as those of restores
	copyProgress  string                         // of a savepoint that is being copied
	barrierHeld   histogram
	retired       map[dataflow.OperatorID]rowTotals
	placed        []job.Placement
	shares        []job.Share
	drainBlocker  string // why the job cannot leave a drained node

	monitor  conditionMonitor
	requests requestMeter
	scaling  model.Scaling
	stalled  dataflow.Epoch // the checkpoint that has stalled, or 0

	starting Start   // of the newest attempt that was deployed
	starts   []Start // of the last attempts that reached the phase running

	lastSampleID int64
	samples      map[int64]chan []string // the open requests of Sample, by id
}

// setPlacement records where the job runs, and retires the reports of the nodes that it has left.
func (v *statusView) setPlacement(p []job.Placement, stays string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.placed, v.drainBlocker = p, stays
	for node := range v.reports {
		if len(p) > 0 && !slices.ContainsFunc(p, func(p job.Placement) bool { return p.Node == node }) {
			v.retireReports(node)
		}
	}
}

func (v *statusView) setShares(all []job.Share) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.shares = all
}

func (v *statusView) placement() []job.Placement {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.placed
}

// resetAttempt is called when a new attempt starts, whose counters begin at zero.
func (v *statusView) resetAttempt() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for node := range v.reports {
		v.retireReports(node)
	}
	v.trouble = ""
}

// markEnded is called when the driver exits. It keeps the counters, and clears all that describes current activity.
func (v *statusView) markEnded() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.trouble, v.halted, v.restartDelay, v.copyProgress, v.drainBlocker = "", "", "", "", ""
	v.placed, v.shares = nil, nil
	for node, r := range v.reports {
		for i := range r.now.Operators {
			o := &r.now.Operators[i]
			o.Busy, o.Held, o.HotKey, o.HotShare = 0, 0, "", 0
		}
		for i := range r.now.Edges {
			r.now.Edges[i].Held = 0
		}
		v.reports[node] = nodeReports{now: r.now}
	}
}

// handleMessage takes a node's message about the current attempt.
func (v *statusView) handleMessage(m control.Message, now time.Time) {
	switch m := m.(type) {
	case control.Report:
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.reports == nil {
			v.reports = map[string]nodeReports{}
		}
		v.deliverSamples(m.Samples)
		m.Samples = nil
		last := v.reports[m.Node].now
		// The node was idle and did not have to report. Its last report was still true a second ago, so rates use that
		// time.
		if last.Next > 0 {
			last.At = m.At.Add(-time.Second)
		}
		v.reports[m.Node] = nodeReports{now: withStuckSubtasks(m, last), before: last, received: now}
	case control.Failed, control.Stopped:
		v.mu.Lock()
		defer v.mu.Unlock()
		if r, ok := v.reports[m.Target().Node]; ok {
			r.ended = true
			v.reports[m.Target().Node] = r
		}
	case control.Ready:
		for _, n := range m.Notes {
			v.addNote(fmt.Sprintf("attempt %d: %s", m.Attempt, n))
		}
	case control.Acked:
		v.barrierHeld.add(time.Duration(m.Part.HeldNanos))
	case control.Committed:
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.results == nil {
			v.results, v.bypassed = map[dataflow.OperatorID]string{}, map[dataflow.OperatorID]int{}
		}
		v.results[m.Sink], v.bypassed[m.Sink] = m.Result, m.Bypassed
	}
}

// startsKept is how many starts of a job are remembered.
const startsKept = 20

// noteDeploy records when the deployment of an attempt began, if m is one.
func (v *statusView) noteDeploy(m control.Message, now time.Time) {
	d, ok := m.(control.Deploy)
	if !ok || d.Takes != nil { // with Takes, the attempt is already running
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.starting.Attempt != d.Attempt {
		v.starting = Start{Attempt: d.Attempt, Began: now}
	}
	if len(d.Parts) > 0 { // without parts nothing is restored, and the epoch only tells sinks where to continue
		v.starting.Restored = d.Restored
	}
}

// noteRunning records that the log has an attempt as running. An attempt of a former leader gets no Start.
func (v *statusView) noteRunning(attempt dataflow.Attempt, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.starting
	if s.Attempt == attempt && s.Ran.IsZero() {
		s.Ran = now
		v.starts = append(v.starts[max(0, len(v.starts)-startsKept+1):], *s)
	}
}

// notesKept is how many notes of restores a job is shown with.
const notesKept = 20

func (v *statusView) addNote(text string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !slices.Contains(v.notes, text) {
		v.notes = append(v.notes[max(0, len(v.notes)-notesKept+1):], text)
	}
}

// forgetNotes is called at an upgrade, so that the new version is shown only with its own notes and rejections.
func (v *statusView) forgetNotes() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.notes = nil
	for _, h := range v.monitor.operators {
		h.rejections, h.rejecting = rejections{}, onset{}
	}
}

func (v *statusView) setCopyProgress(text string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.copyProgress = text
}

// copyFromDriver copies the checkpoint statistics and the reasons for waiting from the job's state machine.
func (v *statusView) copyFromDriver(d *job.Driver, now time.Time) {
	s, trouble := d.Coordinator().Stats(), cmp.Or(d.Unrecorded(), d.Coordinator().Trouble(now))
	halted := cmp.Or(d.Mending(), d.Claiming())
	v.mu.Lock()
	defer v.mu.Unlock()
	v.aborted.addNew(s)
	v.noteSkippedCheckpoint(d.Coordinator().IdleAsOf().UTC(), now)
	v.stats, v.trouble, v.halted, v.restartDelay = s, trouble, halted, d.Resting()
	v.scaling, v.stalled = d.Scaling(), d.Stalled()
	v.commitTrouble = d.Unrecorded() == "" && d.Coordinator().CommitsInTrouble(now)
}

// describeBypassedSinks lists the sinks whose rows currently go to a failover sink. v.mu is held.
func (v *statusView) describeBypassedSinks() string {
	var all []string
	for _, sink := range slices.Sorted(maps.Keys(v.results)) {
		if v.bypassed[sink] > 0 {
			all = append(all, fmt.Sprintf("%s: %s", sink, v.results[sink]))
		}
	}
	return strings.Join(all, "; ")
}

// describeExternalWaits lists the operators whose external systems do not answer. v.mu is held.
func (v *statusView) describeExternalWaits() string {
	var all []string
	for _, r := range v.reports {
		for _, o := range r.now.Operators {
			if o.Outside != "" {
				all = append(all, fmt.Sprintf("%s: %s", o.Operator, o.Outside))
			}
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "; ")
}

// nextRound returns model.Hints.NextRound. v.mu is held.
func (v *statusView) nextRound() map[dataflow.OperatorID]int64 {
	rows := map[dataflow.OperatorID]int64{}
	for _, r := range v.reports {
		for i := range r.now.Operators {
			o := &r.now.Operators[i]
			if o.Lag > 0 && r.now.AwaitsRound(o) {
				rows[o.Operator] = o.Lag
			}
		}
	}
	return rows
}

// Jobs returns every job, oldest first.
func (m *Manager) Jobs() []Info {
	var out []Info
	for _, j := range m.machine.jobs() {
		out = append(out, m.info(j))
	}
	return out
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

func (m *Manager) info(j *fsm.Job) Info {
	i := Info{ID: j.ID, Pipeline: j.Pipeline, Mark: j.Request, Phase: j.Phase, Reason: j.Reason, Attempt: j.Attempt, Restarts: j.Restarts,
		Submitted: time.UnixMicro(j.Submitted).UTC(), Changed: time.UnixMicro(j.Changed).UTC(), Plan: j.Plan, Params: j.Params, Settings: j.Settings, Pack: j.PackHash, Options: j.Options, Resumed: j.Resumed, After: j.After}
	i.Abandoned = j.Abandoned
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
	i.Progress, i.Held, i.Notes = cmp.Or(v.copyProgress, v.restartDelay), v.barrierHeld.snapshot(), slices.Clone(v.notes)
	i.Checkpoints, i.Sinks, i.Starts = slices.Clone(v.stats), maps.Clone(v.results), slices.Clone(v.starts)
	i.Bypassed = maps.Clone(v.bypassed)
	i.Hints.OfCommits = halted == "" && v.commitTrouble
	i.Hints.OfSources = cmp.Or(halted, v.trouble, v.describeBypassedSinks()) == ""
	i.Conditions, i.Observed = v.conditions(&j.Plan.Graph, j.Phase == fsm.Running, at), v.monitor.began
	i.Conditions, i.Notes = sortConditions(append(i.Conditions, rounds.blocked...)), append(i.Notes, rounds.notes...)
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
