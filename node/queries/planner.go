package queries

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file defines the Planner, which chooses the plan that a submitted SQL job runs. The SQL text alone does not
// determine that plan: an upgrade keeps the operators whose state is still valid, and may run old and new queries side
// by side. So the Planner derives a new pack (the packaged job) from the submitted and the previous version.
//
// Invariant: a job that restores state runs a plan that was derived from the plan that wrote the state. If that plan is
// not available, as for the savepoint of another cluster, the checkpoint's graph takes its place.

// Jobs is what this package needs of the job manager.
type Jobs interface {
	checkpointPinner
	Jobs() []jobmanager.Info
	Job(idOrPipeline string) (jobmanager.Info, error)
	Live(dataflow.Pipeline) *fsm.Job
	Drained(dataflow.Pipeline) bool
	Outdated(dataflow.Pipeline) bool
	Numbering(dataflow.Pipeline) jobmanager.Numbering
	Journals() *journal.Cluster
	Source(context.Context, dataflow.Pipeline, dataflow.Epoch) (*checkpoint.Source, error)

	Statuses() []jobmanager.Status
	Revision() uint64
	AwaitRevision(ctx context.Context, known uint64)

	Submit(context.Context, jobmanager.Submission) (dataflow.JobID, error)
	SubmitFrom(context.Context, jobmanager.Submission, jobmanager.Import) (dataflow.JobID, error)
	Preview(context.Context, jobmanager.Submission, dataflow.JobID) (*jobmanager.Preview, error)
	Checkpoint(ctx context.Context, id dataflow.JobID, savepoint bool) (checkpoint.Ref, error)
	Hold(context.Context, dataflow.JobID) error
	Continue(dataflow.JobID)
	Rest(context.Context, dataflow.JobID) error
	Cancel(context.Context, dataflow.JobID) error
}

// Options configures a Planner. All fields are required.
type Options struct {
	Jobs     Jobs
	Packs    *packs.Library
	Datasets *datasets.Resolver
	Secrets  *secret.Store
	Log      *slog.Logger
	// CheckpointInterval is the default for jobs that set none.
	CheckpointInterval time.Duration

	// NewSubmission opens and checks the pack of a request. old is the job that it upgrades, or nil.
	NewSubmission func(ctx context.Context, r jobmanager.Request, old *fsm.Job) (jobmanager.Submission, error)
	// CheckConnectors asks the drivers whether they accept the connectors of a submission.
	CheckConnectors func(s *jobmanager.Submission, interval time.Duration, bounded bool) error
	// MayTouch returns an error unless the caller of ctx has the grants to run a job.
	MayTouch func(context.Context, *jobmanager.Submission) error
	// StartOf returns the checkpoint that a submission would restore, or nil.
	StartOf func(ctx context.Context, s *jobmanager.Submission, restore string) (*checkpoint.Manifest, error)
	// WhileChanging calls change after it has suspended the jobs that cannot follow a change of some tables.
	WhileChanging func(ctx context.Context, tables []string, change func() error) error
}

// A Planner decides which plan each version of an SQL job runs.
type Planner struct {
	Options
	History HistoryGuard
	tuner   tuner
	// coverage has a storedCoverage for each table of which a status has asked.
	coverage sync.Map
}

// NewPlanner returns a Planner.
func NewPlanner(o Options) *Planner {
	q := &Planner{Options: o, History: HistoryGuard{o.Jobs, o.Datasets}}
	q.tuner = tuner{q, o.Jobs.Live, o.Datasets, o.CheckpointInterval}
	return q
}

// Open returns the SQL job in the pack with a checksum, or nil if the pack holds another kind of job.
func (q *Planner) Open(ctx context.Context, sum string) (*sqljob.Job, error) {
	d, err := q.definition(ctx, sum)
	job, _ := d.(*sqljob.Job)
	return job, err
}

// definition returns the SQL job or the flow in the pack with a checksum, or nil if the pack holds a Go job.
func (q *Planner) definition(ctx context.Context, sum string) (jobfile.Definition, error) {
	if sum == "" {
		return nil, nil
	}
	path, err := q.Packs.Fetch(ctx, sum+pack.Suffix)
	if err != nil {
		return nil, err
	}
	return jobfile.OpenPack(q.Datasets.Connectors(), path)
}

// storePack packs a job, stores the pack locally and in the shared store, and makes the submission refer to it.
func (q *Planner) storePack(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
	if s.PackHash == pack.Sum(job.Text()) {
		return nil
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "job"+pack.Suffix)
	if err := jobfile.Pack(job, path, ""); err != nil {
		return err
	}
	s.PackHash = pack.Sum(job.Text())
	if s.Pack, err = q.Packs.Keep(path, s.PackHash); err != nil {
		return err
	}
	return q.Packs.Share(ctx, s.Pack)
}

// planFreshStart sets the pack of a job that starts without state.
func (q *Planner) planFreshStart(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
	var previous *sqljob.Job
	last := q.Jobs.Last(s.Pipeline)
	if last != nil {
		previous, _ = q.Open(ctx, last.PackHash) // a fresh start must also work if that pack is gone
	}
	// Dead letters from before this start must not be replayed into the new views, which may have accepted those
	// records. So the plan records the pipeline's epoch, and the ids of its own dead letters contain it.
	if job.MarksStarts() || previous.MarksStarts() {
		marked, err := job.StartingAfter(q.Jobs.Numbering(s.Pipeline).Epoch)
		if err != nil {
			return err
		}
		job = marked
	}
	if len(s.State) == 0 { // bootstrapped state has seen records
		logged, err := sqljob.WithLookupLogs(job)
		if err != nil {
			return err
		}
		job = logged
	}
	return q.storePack(ctx, s, q.tuner.optimizeNew(ctx, *s, job, nil))
}

// SameCode reports whether two packs are equal, apart from what planFreshStart has added. A pack that cannot be opened
// counts as different.
func (q *Planner) SameCode(ctx context.Context, submitted, running string) bool {
	if submitted == running {
		return true
	}
	last, _ := q.Open(ctx, running)
	if last == nil {
		return false
	}
	next, _ := q.Open(ctx, submitted)
	return next != nil && next.SameSubmission(last)
}

// PlanUpgrade gives a submission the plan that takes over the state of its pipeline. restore is the savepoint of the
// request, and interval its checkpoint interval. The caller must call Check on the result, which may be nil, once the
// graph of the submission is known.
func (q *Planner) PlanUpgrade(
	ctx context.Context, s *jobmanager.Submission, restore string, interval time.Duration,
) (*Rereads, error) {
	next, err := q.Open(ctx, s.PackHash)
	lake := func(context.Context) (string, error) { return q.Datasets.Lake() }
	if err == nil {
		next, err = next.With(ctx, s.Params, lake)
	}
	if err == nil {
		err = next.CheckTimeFilters(ctx, lake)
	}
	if err == nil && interval == 0 {
		err = q.tuner.applyFreshnessGoals(ctx, s, next)
	}
	if err != nil {
		return nil, err
	}
	if s.Fresh {
		return nil, q.planFreshStart(ctx, s, next)
	}
	from, err := q.StartOf(ctx, s, restore)
	if err != nil {
		return nil, err
	}
	// Find the version whose state the job takes over.
	var sum string
	var graph dataflow.Graph
	switch live := q.Jobs.Live(s.Pipeline); {
	case live != nil && restore == "":
		sum, graph = live.PackHash, live.Graph
	case from != nil:
		sum, graph = from.Pack, from.Plan.Graph
	default:
		return nil, q.planFreshStart(ctx, s, next)
	}
	previous, err := q.Open(ctx, sum)
	// The previous pack may be missing only if the state comes from elsewhere, or if the user accepts losing state.
	if err != nil && restore == "" && !s.TakeOver && !s.SkipState {
		return nil, fmt.Errorf("the plan of the previous version of %s: %w", s.Pipeline, err)
	}
	if previous == nil { // a flow, a Go job, or a job of another cluster
		if next, err = next.Restoring(&graph, s.SkipState); err != nil {
			return nil, err
		}
		return nil, q.storePack(ctx, s, next)
	}
	carrying := previous.Carrying()
	if carrying {
		if previous, graph, err = q.jobOfState(ctx, previous, graph, from); err != nil {
			return nil, err
		}
	}
	if next, err = sqljob.Resuming(ctx, next, previous, lake); err != nil {
		return nil, err
	}
	if next, previous, err = q.alignNames(ctx, s, next, previous); err != nil {
		return nil, err
	}
	u, err := next.Upgrade(previous, q.facts(ctx, s, next, &graph, from))
	// The decisions are recorded even if Upgrade has refused.
	for _, f := range u.Fates {
		s.Nodes = append(s.Nodes, jobmanager.NodeFate(f))
	}
	s.Changes, s.Readers = u.Changes, q.appendReaders(u.Replaced)
	if err != nil {
		return nil, err
	}
	s.SkipState = s.SkipState || u.Drops || s.DropsStale || carrying
	return &Rereads{q: q, from: from}, q.storePack(ctx, s, q.tuner.optimizeNew(ctx, *s, u.Job, previous))
}

// appendReaders returns the append-only sources of live jobs that read one of the tables. They cannot continue when the
// table's rows are replaced.
func (q *Planner) appendReaders(tables []string) (all []jobmanager.Reader) {
	for _, job := range q.Jobs.Jobs() {
		for _, op := range job.Plan.Graph.Operators {
			if job.Phase.Terminal() || op.Kind != dataflow.KindSource || op.Connector.Options[spec.SeedOption] == "true" {
				continue
			}
			for _, d := range q.Datasets.Connectors().Datasets(op) {
				i := slices.IndexFunc(tables, func(table string) bool { return q.Datasets.SameTable(table, d.Name) })
				if d.Kind == spec.LakeTable && i >= 0 && !lineage.TakesChanges(op.Connector.Options) {
					all = append(all, jobmanager.Reader{Pipeline: job.Pipeline, Source: op.Name, Table: tables[i]})
				}
			}
		}
	}
	return all
}

// Released returns the sources whose replication slots the SQL job in a pack has given up. Other jobs have none.
func (q *Planner) Released(ctx context.Context, sum string) ([]string, error) {
	job, err := q.Open(ctx, sum)
	if job == nil {
		return nil, err
	}
	return job.Released, err
}
