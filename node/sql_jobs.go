package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// sqlJobs decides which plan a submitted SQL job runs. That depends on the plan whose state it takes over, so the pack
// that runs may be one that is made here of both.
type sqlJobs struct{ c *Cluster }

// open returns the SQL job in a pack that is kept here or in the store, or nil if the pack holds another kind of job.
func (j sqlJobs) open(ctx context.Context, sum string) (*sqljob.Job, error) {
	if sum == "" {
		return nil, nil
	}
	path, err := j.c.packs.Fetch(ctx, sum+pack.Suffix)
	if err != nil {
		return nil, err
	}
	d, err := jobfile.OpenPack(j.c.opts.connectors(), path)
	job, _ := d.(*sqljob.Job)
	return job, err
}

// keep makes a job the pack of a submission.
func (j sqlJobs) keep(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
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
	if s.Pack, err = j.c.packs.Keep(path, s.PackHash); err != nil {
		return err
	}
	return j.c.packs.Share(ctx, s.Pack)
}

// start is keep for a job without state. It writes the tables of its pipeline's last job, so it keeps that one's
// version of the dialect.
func (j sqlJobs) start(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
	var previous *sqljob.Job
	last := j.c.Jobs.Last(s.Pipeline)
	if last != nil {
		previous, _ = j.open(ctx, last.PackHash) // a fresh start must also work if that pack is gone
	}
	job = job.InVersionOf(previous)
	if (job.MarksStarts() || previous.MarksStarts()) && j.c.versions.Allows(ctx, control.Changes) {
		marked, err := job.StartingAfter(j.c.Jobs.Numbering(s.Pipeline).Epoch)
		if err != nil {
			return err
		}
		job = marked
	}
	return j.keep(ctx, s, j.optimizeNew(ctx, *s, job, nil))
}

// optimizeNew chooses how the nodes run that start without state. The job has the same rows without that.
func (j sqlJobs) optimizeNew(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	if len(s.State) > 0 { // it is for the operators of the submitted plan
		return job
	}
	job = j.orderJoins(ctx, s, job, previous)
	grouped, err := job.WithGroupIDs(previous)
	if err == nil && grouped != job {
		err = j.c.versions.Require(ctx, control.GroupIDs, "keep row ids in aggregates")
	}
	if err != nil {
		j.c.opts.Log.Warn("new views keep their row ids apart from their groups", "pipeline", s.Pipeline, "error", err)
		return job
	}
	return grouped
}

// orderJoins is Job.OrderJoins with the statistics of the lake, which are read only if the submitter may run the job.
// The written order has the same rows, so an error is only logged.
func (j sqlJobs) orderJoins(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	root := sync.OnceValues(func() (string, error) {
		if err := j.c.versions.Require(ctx, control.JoinOrders, "reorder joins"); err != nil {
			return "", err
		}
		if err := j.c.withPlan(ctx, &s, job); err != nil {
			return "", err
		}
		if err := j.c.Access.MayTouch(ctx, &s); err != nil {
			return "", err
		}
		return j.c.Lake()
	})
	lake := func(context.Context) (string, error) { return root() }
	warn := func(err error) { j.c.opts.Log.Warn("joins are not reordered", "pipeline", s.Pipeline, "error", err) }
	ordered, err := job.OrderJoins(previous, sqljob.StatisticsOf(ctx, j.c.opts.connectors().LakeStores(), lake, warn))
	if err != nil {
		warn(err)
		return job
	}
	return ordered
}

// sameCode reports whether two packs are equal, but for what start has added to them.
func (j sqlJobs) sameCode(ctx context.Context, submitted, running string) bool {
	if submitted == running {
		return true
	}
	last, _ := j.open(ctx, running)
	if last == nil {
		return false
	}
	next, _ := j.open(ctx, submitted)
	return next != nil && next.SameSubmission(last)
}

// succeed gives a submission the plan that takes over the state of its pipeline. It returns the scans that must read
// their inputs again. restore is the savepoint of the request, and interval its checkpoint interval.
func (j sqlJobs) succeed(
	ctx context.Context, s *jobmanager.Submission, restore string, interval time.Duration,
) (*rereads, error) {
	if err := j.c.versions.Require(ctx, control.SQLJobs, "run SQL jobs"); err != nil {
		return nil, err
	}
	next, err := j.open(ctx, s.PackHash)
	lake := func(context.Context) (string, error) { return j.c.Lake() }
	if err == nil && next.MicroBatches {
		err = j.c.versions.Require(ctx, control.MicroBatches, "run PySpark streams or sql.output-mode")
	}
	if err == nil {
		next, err = next.With(ctx, s.Params, lake)
	}
	if err == nil {
		next, err = j.settleTimeFilters(ctx, next, lake)
	}
	if err == nil && interval == 0 {
		err = j.followGoals(ctx, s, next)
	}
	if err != nil {
		return nil, err
	}
	if s.Fresh {
		return nil, j.start(ctx, s, next)
	}
	from, err := j.c.Savepoints.StartOf(ctx, s, restore)
	if err != nil {
		return nil, err
	}
	var sum string
	var graph dataflow.Graph
	switch live := j.c.Jobs.Live(s.Pipeline); {
	case live != nil && restore == "":
		sum, graph = live.PackHash, live.Graph
	case from != nil:
		sum, graph = from.Pack, from.Plan.Graph
	default:
		return nil, j.start(ctx, s, next)
	}
	previous, err := j.open(ctx, sum)
	if err != nil && restore == "" && !s.TakeOver && !s.SkipState {
		return nil, fmt.Errorf("the plan of the previous version of %s: %w", s.Pipeline, err)
	}
	if previous == nil { // a flow, a Go job, or a job of another cluster
		if next, err = next.Restoring(&graph, s.SkipState); err != nil {
			return nil, err
		}
		return nil, j.keep(ctx, s, next)
	}
	carrying := previous.Carrying()
	if carrying {
		if previous, graph, err = j.withStateOf(ctx, previous, graph, from); err != nil {
			return nil, err
		}
	}
	if next, previous, err = j.alignNames(ctx, s, next, previous); err != nil {
		return nil, err
	}
	u, err := next.Upgrade(previous, j.facts(ctx, s, next.InVersionOf(previous), &graph, from))
	for _, f := range u.Fates {
		s.Nodes = append(s.Nodes, jobmanager.NodeFate(f))
	}
	s.Changes, s.Readers = u.Changes, j.appendReaders(u.Replaced)
	if err != nil {
		return nil, err
	}
	s.SkipState = s.SkipState || u.Drops || s.DropsStale || carrying
	return &rereads{c: j.c, from: from}, j.keep(ctx, s, j.optimizeNew(ctx, *s, u.Job, previous))
}

// appendReaders returns the sources of live jobs that cannot read on when the rows of some tables are replaced.
func (j sqlJobs) appendReaders(tables []string) (all []jobmanager.Reader) {
	for _, job := range j.c.Jobs.Jobs() {
		for _, op := range job.Plan.Graph.Operators {
			if job.Phase.Terminal() || op.Kind != dataflow.KindSource || op.Connector.Options[spec.SeedOption] == "true" {
				continue
			}
			for _, d := range j.c.opts.connectors().Datasets(op) {
				i := slices.IndexFunc(tables, func(table string) bool { return j.c.datasets.SameTable(table, d.Name) })
				if d.Kind == spec.LakeTable && i >= 0 && !lineage.TakesChanges(op.Connector.Options) {
					all = append(all, jobmanager.Reader{Pipeline: job.Pipeline, Source: op.Name, Table: tables[i]})
				}
			}
		}
	}
	return all
}

// A historyChecker is a source driver that can tell whether its input still has all that was read.
type historyChecker interface {
	// CheckHistory returns why a new reader would miss records that an earlier one, with the positions read, has had.
	CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error
}

// rereads are the scans of an upgraded job that start at the beginning.
type rereads struct {
	c     *Cluster
	scans []sqljob.Reread
	from  *checkpoint.Manifest // nil if the job has no checkpoint
}

// check refuses a submission, whose graph is known by now, if one of the scans would miss rows. Otherwise it
// completes it.
func (r *rereads) check(ctx context.Context, s *jobmanager.Submission) error {
	if r == nil {
		return nil
	}
	var scans datasets.Checks
	for _, scan := range r.scans {
		scans.Add(func() error {
			if err := r.checkReplay(ctx, s, scan, scan.Output); err != nil {
				return fmt.Errorf("%s needs all rows of %s again, which cannot be replayed: %w; "+
					"or write it in a job of its own, which starts with the rows that there are", scan.Output, scan.Table, err)
			}
			return r.checkConsent(ctx, s, scan, scan.Output)
		})
	}
	return r.c.opts.Secrets.HideError(errors.Join(scans.Run(), r.c.prepareUpgrade(ctx, s, r.from)))
}

func (r *rereads) checkScan(ctx context.Context, s *jobmanager.Submission, scan sqljob.Reread) error {
	if scan.Twin == "" {
		return nil
	}
	env, err := r.c.datasets.Env(s, dataflow.OperatorID(scan.Scan))
	if err != nil {
		return err
	}
	source := r.c.datasets.Source(env.Connector.Kind)
	if database, ok := source.(spec.ChangeCapturer); ok && scan.Output != "" && scan.ByKey {
		return database.CheckSnapshot(ctx, env)
	}
	if !rereadable(source, env.Connector) {
		return spec.HistoryGap{
			Cause: fmt.Sprintf("its %s source does not keep its records for a second reader", env.Connector.Kind),
			Cure:  "store them in a table first, and read that",
		}
	}
	history, ok := source.(historyChecker)
	if !ok {
		return nil
	}
	read, err := r.positions(ctx, env, scan.Twin)
	if err != nil {
		return err
	}
	return history.CheckHistory(ctx, env, read)
}
