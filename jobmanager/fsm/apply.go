package fsm

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// This file is the entry point of the job manager's Raft state machine. Apply dispatches each committed command, and
// the handlers here manage the life cycle of jobs: submission, phase changes, attempts, rescales and upgrades. The
// handlers for checkpoints are in epochs.go. Flink keeps comparable data in its HA services.
//
// Invariants:
//   - Apply is deterministic, so all replicas reach the same state. Times come with the command.
//   - A command of a term before the newest applied one is refused, which fences a former leader. A command that names
//     an attempt is refused if another attempt has started since.
//   - A pipeline has at most one live job, which is a job that is not in a terminal phase.
//   - A pipeline never reuses an epoch, an attempt number or a state id, and its number of key groups is fixed.
//
// A proposer that gets no answer appends its command again, so a handler may see the same command twice.

// ErrStale reports a command of an attempt or a term that has been superseded. Its sender must stop acting for that
// attempt or term.
var ErrStale = errors.New("fsm: attempt or term is over")

// ErrUnknown reports an entry that a newer version of Weir wrote. The replica must stop: if it skipped the entry, its
// state would diverge from that of the other replicas.
var ErrUnknown = errors.New("fsm: the log has an entry that this weir does not know: start the newer weir here that the other job managers run")

// A LiveError says that a pipeline already has a live job.
type LiveError struct {
	Pipeline dataflow.Pipeline
	Job      dataflow.JobID
}

func (e *LiveError) Error() string {
	return fmt.Sprintf("pipeline %q already runs as job %s: use weir upgrade to deploy a new version, "+
		"or another --name to run a second copy", e.Pipeline, e.Job)
}

// ApplyBytes decodes and applies one entry.
func (m *Machine) ApplyBytes(b []byte) Result {
	var c Command
	if err := json.Unmarshal(b, &c); err != nil {
		return Result{Err: fmt.Errorf("fsm: entry is damaged: %w", err)}
	}
	return m.Apply(c)
}

// Apply changes the state by one command. A refused command changes nothing, except that SetSchemas keeps the schemas
// that it has recorded before the state that it refuses.
func (m *Machine) Apply(c Command) Result {
	if c.Term != 0 && c.Term < m.s.Term {
		return Result{Err: fmt.Errorf("a job manager of term %d leads, this is of term %d: %w", m.s.Term, c.Term, ErrStale)}
	}
	changed := m.changedPipeline(c)
	r := m.apply(c)
	if r.Err == nil {
		m.s.Term = max(m.s.Term, c.Term)
		m.bumpRevision(changed)
	}
	return r
}

func (m *Machine) apply(c Command) Result {
	switch {
	case c.Lead != nil:
		return Result{}
	case c.Submit != nil:
		return m.submit(c.At, c.Submit)
	case c.Phase != nil:
		return m.setPhase(c.At, c.Phase)
	case c.Attempt != nil:
		return m.newAttempt(c.At, c.Attempt)
	case c.Reserve != nil:
		return m.reserveAttempt(c.At, c.Reserve)
	case c.Open != nil:
		return m.openEpoch(c.Open)
	case c.Complete != nil:
		return m.completeEpoch(c.At, c.Term, c.Complete)
	case c.Finish != nil:
		return m.finishEpoch(c.Finish)
	case c.Schemas != nil:
		return m.setSchemas(c.Schemas)
	case c.Pin != nil:
		return m.pinEpoch(c.Pin)
	case c.Drop != nil:
		return m.dropEpochs(c.Drop)
	case c.Forget != nil:
		return m.forgetEpochs(c.Forget)
	case c.Rescale != nil:
		return m.rescale(c.At, c.Rescale)
	case c.Limit != nil:
		return m.addScalingLimit(c.At, c.Limit)
	case c.Replace != nil:
		return m.replace(c.At, c.Replace)
	case c.Skip != nil:
		return m.setSkip(c.At, c.Skip)
	case c.Replay != nil:
		return m.setReplay(c.At, c.Replay)
	case c.Access != nil:
		return m.setAccess(c.Access)
	case c.Drain != nil:
		return m.drain(c.Drain)
	case c.Nodes != nil:
		m.s.Drained = c.Nodes.Nodes
		return Result{}
	case c.Adopt != nil:
		return m.adopt(c.At, c.Term, c.Adopt)
	case c.FallBack != nil:
		return m.fallBack(c.FallBack)
	case c.Identify != nil:
		return m.identify(c.Identify)
	case c.Claim != nil:
		return m.claim(c.Term, c.Claim)
	case c.Inherit != nil:
		return m.inherit(c.At, c.Term, c.Inherit)
	case c.Backup != nil:
		m.s.Identity.Backups.Revision++
		return Result{}
	case c.Recover != nil:
		return m.recover(c.Term, c.Recover)
	}
	return Result{Err: ErrUnknown}
}

func (m *Machine) submit(at int64, c *Submit) Result {
	j := c.Job
	p := m.s.Pipelines[j.Pipeline]
	if p == nil {
		p = &Pipeline{Name: j.Pipeline, KeyGroups: j.Plan.KeyGroups, NextState: 1}
	}
	live := m.s.Jobs[p.Job]
	if live != nil && !live.Phase.Terminal() {
		if j.Request != "" && j.Request == live.Request {
			return Result{Job: live.ID} // the same submission again, whose answer was lost
		}
		return Result{Err: &LiveError{j.Pipeline, live.ID}}
	}
	if p.KeyGroups != 0 && p.KeyGroups != j.Plan.KeyGroups { // a pipeline that was only claimed has 0
		return Result{Err: fmt.Errorf("pipeline %q has %d key groups, the job asks for %d: max-parallelism is fixed for a pipeline; take another --name", j.Pipeline, p.KeyGroups, j.Plan.KeyGroups)}
	}
	i := slices.IndexFunc(p.Epochs, func(e EpochRecord) bool { return e.Abandoned && j.Restore != nil && e.Ref == *j.Restore })
	if i >= 0 {
		return Result{Err: fmt.Errorf("savepoint %d of pipeline %q was left behind before its output was committed, and a later job went on from another checkpoint: restore it under a new --name, with tables of its own", p.Epochs[i].Epoch, p.Name)}
	}
	q := m.pipelineThatDropped(j.Restore)
	if q != nil {
		return Result{Err: fmt.Errorf("epoch %d of pipeline %q was given up meanwhile, its objects may be gone: restore another one", j.Restore.Epoch, q.Name)}
	}
	last := p.Latest()
	if c.From != 0 && (last == nil || last.Epoch != c.From) {
		return Result{Err: fmt.Errorf("epoch %d is no longer the newest checkpoint of pipeline %q, from which the job was to go on: submit it again to see what there is", c.From, p.Name)}
	}
	if err := mergeStates(p, c.States); err != nil {
		return Result{Err: err}
	}
	j.ID, p.KeyGroups = m.nextID(), j.Plan.KeyGroups
	j.Phase, j.Attempt, j.Restarts, j.Submitted, j.Changed = Created, 0, 0, at, at
	j.Adopt = 0
	// A foreign restore point is none of the pipeline's kept checkpoints. The job will copy it, and the copy needs an
	// epoch of its own that is higher than the original's.
	foreign := j.Restore != nil && !slices.ContainsFunc(p.Epochs, func(e EpochRecord) bool { return e.Ref == *j.Restore })
	if foreign {
		p.SkipForeign(j.Restore.Epoch)
	}
	j.After = p.Epoch
	if foreign {
		p.Epoch++
		j.Adopt = p.Epoch
	}
	p.Job = j.ID
	numberStates(p, &j.Plan.Graph)
	m.s.Pipelines[p.Name] = p
	m.s.Jobs[j.ID] = &j
	return Result{Job: j.ID}
}

// pipelineThatDropped returns the pipeline that has dropped the checkpoint ref and not yet swept it, or nil.
func (m *Machine) pipelineThatDropped(ref *checkpoint.Ref) *Pipeline {
	if ref == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(m.s.Pipelines)) {
		p := m.s.Pipelines[name]
		_, found := slices.BinarySearch(p.Orphans, ref.Epoch)
		if found && ref.Key == checkpoint.ManifestKey(name, ref.Epoch) {
			return p
		}
	}
	return nil
}

// mergeStates takes over the state ids and schemas with which the rows of a manifest were written. It fails if the
// pipeline already uses those ids or schema versions differently, because the job would then misread the rows.
func mergeStates(p *Pipeline, states []dataflow.StateInfo) error {
	all := slices.Clone(p.States)
	for _, st := range states {
		for i, have := range p.States {
			same := have.Operator == st.Operator && have.Name == st.Name
			if same != (have.ID == st.ID) {
				return fmt.Errorf("pipeline %q numbers its states otherwise than the savepoint does (%s/%s): restore it under a new --name", p.Name, st.Operator, st.Name)
			}
			if !same {
				continue
			}
			// Schemas is a history, so one list must be a prefix of the other. The longer one is kept.
			n := min(len(have.Schemas), len(st.Schemas))
			if !slices.Equal(have.Schemas[:n], st.Schemas[:n]) {
				return fmt.Errorf("pipeline %q has had other types in state %s/%s than the savepoint: restore it under a new --name", p.Name, st.Operator, st.Name)
			}
			if st.Kind != dataflow.MapState && have.Key != st.Key {
				return fmt.Errorf("pipeline %q and the savepoint differ in whether operator %q normalizes its keys: restore it under a new --name", p.Name, st.Operator)
			}
			if n < len(st.Schemas) {
				all[i] = st
			}
		}
	}
	for _, st := range states {
		if !slices.ContainsFunc(all, func(have dataflow.StateInfo) bool { return have.ID == st.ID }) {
			all = append(all, st)
			p.NextState = max(p.NextState, st.ID+1)
		}
	}
	p.States = all
	return nil
}

// numberStates assigns an id to every state of g that is new to the pipeline.
func numberStates(p *Pipeline, g *dataflow.Graph) {
	for _, op := range g.Operators {
		for _, st := range op.States {
			known := slices.ContainsFunc(p.States, func(s dataflow.StateInfo) bool { return s.Operator == op.Name && s.Name == st.Name })
			if known {
				continue
			}
			st.Operator, st.ID = op.Name, p.NextState
			p.NextState++
			p.States = append(p.States, st)
		}
	}
}

// StatesWith returns States as they will be when the pipeline's job has the graph g.
func (p *Pipeline) StatesWith(g *dataflow.Graph) []dataflow.StateInfo {
	next := p.copy()
	numberStates(next, g)
	return next.States
}

func (m *Machine) setPhase(at int64, c *SetPhase) Result {
	j, err := m.liveJob(c.Job, c.Attempt)
	if err != nil {
		return Result{Err: err}
	}
	// A running job's Reason is a failure that it has recovered from, and not why it stops now. Failures keeps it.
	if j.Phase == Running && (c.Phase == Cancelling || c.Phase == Restarting) {
		j.Reason = ""
	}
	j.Phase, j.Planned, j.Changed = c.Phase, c.Planned, at
	if len(c.Apart) > 0 {
		j.Apart = c.Apart
	}
	if c.Reason != "" {
		j.Reason = c.Reason
		if c.Phase == Restarting || c.Phase == Failed {
			j.recordFailure(at, c.Reason)
		}
	}
	p := m.s.Pipelines[j.Pipeline]
	if c.Phase == Running {
		confirmRestorePoint(p, j)
	}
	if c.Phase.Terminal() {
		m.s.Ends++
		j.Ended, j.Last = m.s.Ends, p.Epoch
		if p.Job == j.ID {
			p.Job = ""
		}
		m.forgetJobs(c.Keep, c.Spare)
	}
	return Result{Job: j.ID, Attempt: j.Attempt}
}

// forgetJobs deletes all ended jobs except the keep that ended last and those in spare. It keeps their pipelines, whose
// counters must never restart, unless a pipeline has used no attempt, no epoch and no journal.
func (m *Machine) forgetJobs(keep int, spare []dataflow.JobID) {
	var ended []*Job
	for _, id := range slices.Sorted(maps.Keys(m.s.Jobs)) {
		j := m.s.Jobs[id]
		if j.Phase.Terminal() {
			ended = append(ended, j)
		}
	}
	if keep <= 0 || len(ended) <= keep {
		return
	}
	slices.SortStableFunc(ended, func(a, b *Job) int { return cmp.Compare(a.Ended, b.Ended) })
	for _, j := range ended[:len(ended)-keep] {
		if slices.Contains(spare, j.ID) {
			continue
		}
		delete(m.s.Jobs, j.ID)
		p, used := m.s.Pipelines[j.Pipeline], false
		for _, other := range m.s.Jobs {
			used = used || other.Pipeline == j.Pipeline
		}
		if p != nil && !used && p.Attempt == 0 && p.Epoch == 0 && len(p.Journal.Writers) == 0 {
			delete(m.s.Pipelines, p.Name)
		}
	}
}

// liveJob returns a job that has not ended and whose current attempt is a. Attempt 0 matches any.
func (m *Machine) liveJob(id dataflow.JobID, a dataflow.Attempt) (*Job, error) {
	j := m.s.Jobs[id]
	switch {
	case j == nil:
		return nil, fmt.Errorf("there is no job %q: weir list shows them", id)
	case j.Phase.Terminal():
		return nil, fmt.Errorf("job %s is %s: %w", id, j.Phase, ErrStale)
	case a != 0 && a != j.Attempt:
		return nil, fmt.Errorf("job %s runs attempt %d, not %d: %w", id, j.Attempt, a, ErrStale)
	}
	return j, nil
}

func (m *Machine) newAttempt(at int64, c *NewAttempt) Result {
	j, err := m.liveJob(c.Job, 0)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	if c.Reserved == 0 {
		p.Attempt++
		// A later reservation has superseded this one.
	} else if c.Reserved != p.Attempt {
		return Result{Err: fmt.Errorf("attempt %d of job %s is not its newest, that is %d: %w", c.Reserved, j.ID, p.Attempt, ErrStale)}
	}
	j.Attempt, j.Phase, j.Changed, j.Left, j.Targets = p.Attempt, Initializing, at, nil, nil
	if c.Restart {
		j.Restarts++
	}
	return Result{Job: j.ID, Attempt: j.Attempt}
}

func (m *Machine) reserveAttempt(at int64, c *Reserve) Result {
	j, err := m.liveJob(c.Job, 0)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	if c.Attempt < p.Attempt || c.Attempt <= j.Attempt {
		return Result{Err: fmt.Errorf("attempt %d of job %s is taken: %w", c.Attempt, j.ID, ErrStale)}
	}
	if c.Failed != "" && c.Attempt > p.Attempt { // a repeated entry must not count twice
		j.Reason = c.Failed
		j.Restarts++
		j.recordFailure(at, c.Failed)
	}
	if len(c.Left) > 0 {
		j.Left = c.Left
	}
	p.Attempt = c.Attempt
	return Result{Job: j.ID, Attempt: c.Attempt}
}

func (m *Machine) findPipeline(name dataflow.Pipeline) (*Pipeline, error) {
	p := m.s.Pipelines[name]
	if p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("there is no pipeline %q", name)
}

// jobForNewPlan returns a job if it may switch to plan: it has no running attempt, and the key groups stay the same.
func (m *Machine) jobForNewPlan(id dataflow.JobID, plan *dataflow.Plan) (*Job, error) {
	j, err := m.liveJob(id, 0)
	if err != nil {
		return nil, err
	}
	if j.Phase == Running || j.Phase == Initializing {
		return nil, fmt.Errorf("job %s is %s: it must be stopped before its plan changes", j.ID, j.Phase)
	}
	if plan.KeyGroups != j.Plan.KeyGroups {
		return nil, fmt.Errorf("job %s has %d key groups, the plan %d: max-parallelism is fixed for a pipeline", j.ID, j.Plan.KeyGroups, plan.KeyGroups)
	}
	return j, nil
}

func (m *Machine) rescale(at int64, c *Rescale) Result {
	j, err := m.jobForNewPlan(c.Job, &c.Plan)
	if err != nil {
		return Result{Err: err}
	}
	h := describeHandover(j, at, &c.Plan, false)
	s := c.Scaling
	if s != nil {
		j.Options.Autoscale, j.Scaling = s.Bounds, s.Memory
		h.Text += ": " + s.Reason
	}
	m.s.Pipelines[j.Pipeline].addHandover(h)
	j.Plan = c.Plan
	numberStates(m.s.Pipelines[j.Pipeline], &j.Plan.Graph)
	return Result{Job: j.ID}
}

func (m *Machine) replace(at int64, c *Replace) Result {
	j, err := m.jobForNewPlan(c.Job.ID, &c.Job.Plan)
	if err != nil {
		return Result{Err: err}
	}
	n := c.Job
	h := describeHandover(j, at, &n.Plan, true)
	if j.Options.Autoscale != nil && n.Options.Autoscale == nil {
		if h.Text != "" {
			h.Text += ": "
		}
		h.Text += AutoscalingOff
	}
	m.s.Pipelines[j.Pipeline].addHandover(h)
	j.Pack, j.PackHash, j.Params, j.Graph, j.Plan, j.Options, j.SkipState = n.Pack, n.PackHash, n.Params, n.Graph, n.Plan, n.Options, n.SkipState
	j.Settings, j.Abandoned, j.MergesSources, j.Access = n.Settings, n.Abandoned, n.MergesSources, n.Access
	j.Scaling.Upgraded = j.Scaling.From != 0
	j.Apart = nil // the nodes to avoid were found with the old code
	j.Reason, j.Restarts, j.Changed = "", 0, at
	numberStates(m.s.Pipelines[j.Pipeline], &j.Plan.Graph)
	return Result{Job: j.ID}
}

func (m *Machine) drain(c *Drain) Result {
	j, err := m.liveJob(c.Job, 0)
	if err != nil {
		return Result{Err: err}
	}
	j.Drain = true
	return Result{Job: j.ID}
}
