package jobmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file handles the submission of a job, and of a new version of a live job. Submit claims the pipeline's journal,
// validates the submission, appends it to the Raft log, and starts the job's driver or its upgrade.
//
// A job resumes from its pipeline's newest checkpoint, unless it asks to start from scratch (--fresh) or from a
// savepoint (--restore).
//
// Invariants:
//   - Everything that can be checked is checked before the job is recorded: the plan, the options, the slots, and
//     whether the job can restore its checkpoint.
//   - A submission that would drop state or lose output is accepted only if the user allows it.
//   - A submission that is repeated with the same Mark, while its job is live, creates no second job.

// A Submission is a Request whose pack, the job's packaged code, has been opened. Its Pack is the path at which
// restarts find the pack, and its Restore is an object key.
type Submission struct {
	Request
	Pipeline dataflow.Pipeline // of Request.Name or the pack
	PackHash string
	Graph    dataflow.Graph
	// CheckStates returns an error for states that the job's types cannot read. If it is nil, they are checked when the
	// job is deployed.
	CheckStates func(old []dataflow.StateInfo) error
	Replaces    dataflow.JobID // the live job that this submission upgrades, or ""
	Mark        string         // an idempotency key; "": a random one
	DropsStale  bool           // it drops the state of views that another job has written since
	UntilIdle   bool           // as in fsm.Job
	Nodes       []NodeFate     // of an SQL job that takes over from another, for a Preview
	Readers     []Reader       // likewise
	Changes     []OutputChange // likewise
	// Exceptions has, by table, those that the submission adds to the coverage and that Changes does not have.
	Exceptions map[string][]coverage.Exception
	staged     *stagedImport // what Restore names, if SubmitFrom has copied it in
	tookOver   bool          // the pipeline is known from its journal alone

	// Access is as in fsm.Job. Without a submitter, the job keeps that of its pipeline's last job.
	Access fsm.Access

	Abandoned     string // as in fsm.Job
	MergesSources bool   // likewise

	// RecomputesRemoved says that it computes again all output of the sinks that it removes from the job Replaces.
	RecomputesRemoved bool

	// Unprobed are the sources and sinks of Request.Pending, for a Preview.
	Unprobed []dataflow.OperatorID

	// Places maps each name of a renamed view to the name under which its table is stored at present.
	Places map[string]string
	// Consumes reports whether an operator is a source whose input is gone after a checkpoint; nil: none is.
	Consumes func(dataflow.Operator) bool
}

func (s *Submission) job(plan dataflow.Plan) fsm.Job {
	return fsm.Job{Pipeline: s.Pipeline, Pack: s.Pack, PackHash: s.PackHash, Params: s.Params, Settings: s.Settings, Graph: s.Graph, Plan: plan, Options: s.Options, SkipState: s.SkipState, Fresh: s.Fresh}
}

// parallelism returns the default parallelism that the job starts with.
func (s *Submission) parallelism() int { return s.Options.Autoscale.Clamp(cmp.Or(s.Parallelism, 1)) }

// Submit records a job and starts it, or upgrades the job s.Replaces.
func (m *Manager) Submit(ctx context.Context, s Submission) (dataflow.JobID, error) {
	if err := checkName(string(s.Pipeline)); err != nil {
		return "", err
	}
	validate := func(p *fsm.Pipeline) (*fsm.Submit, error) { return m.buildSubmit(ctx, s, p) }
	submit, err := m.claimPipeline(ctx, &s, validate)
	if err != nil {
		return "", err
	}
	j := submit.Job
	if s.Replaces != "" {
		j.ID = s.Replaces
		// The handover starts from the running job's next checkpoint, which may have other states than its newest.
		next := m.nextManifest(m.machine.job(j.ID))
		if next != nil {
			if err := s.checkRestore(next, &j.Plan, s.SkipState); err != nil {
				return "", err
			}
		}
		live := m.machine.job(j.ID)
		if live != nil && len(j.Overrides) > len(live.Overrides) { // they must be in the log before new sources open
			r := m.append(ctx, fsm.Command{Skip: &fsm.SetSkip{Job: j.ID, Overrides: j.Overrides}})
			if r.Err != nil {
				return "", r.Err
			}
		}
		return j.ID, m.upgradeJob(job.Upgrade{
			Job: j, Strict: !s.SkipState, FromLast: s.FromLastCheckpoint, RecomputesRemoved: s.RecomputesRemoved,
		})
	}
	r := m.append(ctx, fsm.Command{Submit: submit})
	if r.Err != nil {
		return "", r.Err
	}
	m.writeJournal(ctx, s.Pipeline)
	m.startDriver(m.machine.job(r.Job))
	return r.Job, nil
}

// buildSubmit validates a submission, and returns the command that records it. p is nil for a new pipeline.
func (m *Manager) buildSubmit(ctx context.Context, s Submission, p *fsm.Pipeline) (*fsm.Submit, error) {
	if s.KeyGroups == 0 && p != nil {
		s.KeyGroups = p.KeyGroups
	}
	plan, err := dataflow.MakePlan(s.Graph, s.parallelism(), s.KeyGroups)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.Options.Checkpoint.Validate(), s.Options.Restart.Validate(), m.checkLease(&s)); err != nil {
		return nil, err
	}
	if err := checkAutoscale(s.Options.Autoscale, plan.KeyGroups); err != nil {
		return nil, err
	}
	if err := m.checkSlots(ctx, &plan); err != nil {
		return nil, err
	}
	j := s.job(plan)
	j.Overrides, j.Access = m.inheritedOverrides(&s), m.accessFor(&s)
	j.Request = cmp.Or(s.Mark, fmt.Sprintf("%d-%016x", m.term, m.random.nextID()))
	j.Abandoned, j.MergesSources = s.Abandoned, s.MergesSources
	j.UntilIdle = s.UntilIdle
	var states []dataflow.StateInfo
	if s.Fresh && s.Restore != "" {
		return nil, errors.New("a job that begins without state restores nothing: drop --fresh or --restore")
	}
	from, ref, err := m.restorePoint(ctx, s, p)
	if err != nil {
		return nil, err
	}
	if from == nil && s.MustResume {
		return nil, notFound("pipeline %q has no checkpoint in this cluster's checkpoint store", s.Pipeline)
	}
	if from == nil {
		if err := m.checkStartFromScratch(&s); err != nil {
			return nil, err
		}
	} else {
		j.SkipState = s.SkipState || hasDroppedState(m.machine.job(s.Replaces), from)
		if err := s.checkRestore(from, &plan, j.SkipState); err != nil {
			return nil, err
		}
		// The output of a checkpoint that the pipeline itself keeps is committed when the job restores it.
		rec := p.Record(ref.Epoch)
		if s.Restore != "" && !s.LoseOutput && (rec == nil || rec.Ref != *ref) {
			if err := m.checkOutput(ctx, from, *ref); err != nil {
				return nil, err
			}
		}
		if s.Restore != "" {
			j.Restore, states = ref, from.States
		}
		j.Resumed = &fsm.Resumed{Pipeline: from.Pipeline, Epoch: ref.Epoch, Kind: ref.Kind}
		for _, c := range job.Changes(from, &plan.Graph) {
			j.Resumed.Changes = append(j.Resumed.Changes, c.String())
		}
		j.Resumed.Changes = append(j.Resumed.Changes, changedParameters(from.Plan.Graph.Params, plan.Graph.Params, s.Params)...)
		j.Resumed.Changes = append(j.Resumed.Changes, abandonedQueues(&from.Plan.Graph, &plan.Graph)...)
	}
	if err := m.checkUnpublished(ctx, &s, p, ref); err != nil {
		return nil, err
	}
	submit := &fsm.Submit{Job: j, States: states}
	if from != nil && s.Restore == "" {
		// The log refuses the command if another checkpoint has become the newest since these checks.
		submit.From = ref.Epoch
	}
	return submit, nil
}

// checkName returns an error unless a pipeline's name is one segment of a path, and not a hidden one.
func checkName(name string) error {
	if objstore.CheckKey(name) != nil || strings.HasPrefix(name, ".") || strings.ContainsAny(name, `/\`) {
		return fmt.Errorf(`a pipeline cannot be called %q, for folders are named after it: give it a --name that begins with no dot and holds no /, \ or control character`, name)
	}
	return nil
}

// restorePoint returns the manifest that a submission would start from, if any.
func (m *Manager) restorePoint(ctx context.Context, s Submission, p *fsm.Pipeline) (*checkpoint.Manifest, *checkpoint.Ref, error) {
	if s.Fresh {
		return nil, nil, nil
	}
	if s.staged != nil {
		return s.staged.restorePoint(p)
	}
	if s.Restore != "" {
		man, ref, err := m.objects().LoadPath(ctx, s.Restore)
		if errors.Is(err, objstore.ErrNotFound) {
			return nil, nil, fmt.Errorf("there is no savepoint %q: give --restore the path that weir savepoint or weir stop printed, as weir info %s has it: %w", s.Restore, s.Pipeline, err)
		}
		if err != nil {
			return nil, nil, err
		}
		if man.Pipeline != s.Pipeline && ref.Kind != checkpoint.Savepoint && ref.Kind != checkpoint.Suspend {
			return nil, nil, fmt.Errorf("epoch %d is a %s of pipeline %q, whose retention may delete it at any time: take a savepoint there and restore that", ref.Epoch, ref.Kind, man.Pipeline)
		}
		return man, &ref, nil
	}
	rec, err := p.Start()
	if rec == nil || err != nil {
		return nil, nil, err
	}
	ref := rec.Ref
	man, err := m.objects().Load(ctx, ref)
	return man, &ref, err
}

// refInLog returns the reference that this cluster's log has for an epoch.
func (m *Manager) refInLog(p dataflow.Pipeline, e dataflow.Epoch) (checkpoint.Ref, bool) {
	rec := m.machine.pipeline(p).Record(e)
	if rec != nil {
		return rec.Ref, true
	}
	return checkpoint.Ref{}, false
}

// checkOutput refuses another cluster's checkpoint unless its output is known to be committed. That cluster may have
// stopped between completing the checkpoint and committing it, and no other cluster can commit it.
func (m *Manager) checkOutput(ctx context.Context, man *checkpoint.Manifest, ref checkpoint.Ref) error {
	if have, ok := m.refInLog(man.Pipeline, man.Epoch); ok && have == ref || man.Kind == checkpoint.Adopted {
		return nil
	}
	var sinks []string
	for _, op := range man.Plan.Graph.Operators {
		if op.Kind == dataflow.KindSink && op.Connector != nil {
			sinks = append(sinks, strconv.Quote(string(op.Name)))
		}
	}
	if len(sinks) == 0 {
		return nil
	}
	finished, err := m.objects().Finished(ctx, man, ref)
	if err != nil || finished {
		return err
	}
	return fmt.Errorf("nothing beside %s says that the output of epoch %d in %s was committed: the cluster that took it may have ended before, and nobody else commits it; restore an older one, or compare the sinks and say --allow-lost-output", ref.Key, man.Epoch, strings.Join(sinks, ", "))
}
