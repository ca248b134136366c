package erasures

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/book"
)

// This file carries out the steps of one erasure, which deletes the data of some people from a project. erase.Driver
// decides their order and stores the progress. Each step is idempotent, and is retried after a transient error. A
// blockedError is not retried, and stops the step until a user acts.
//
// Invariant: the history of a table is deleted only after all live jobs that read the table have committed its deletes.
// Otherwise they could never retract the people's rows from their own outputs.

const (
	stepTries     = 12               // about 17 s with the backoff of pollUntil
	holdTries     = 4                // few, because each try restarts the job
	taskTimeout   = time.Hour        // for the DAG tasks that write a table
	readerTimeout = 20 * time.Second // for the readers of a table to record their progress in it
)

// erasureSteps implements erase.Cluster for one erasure.
type erasureSteps struct {
	erasureFacts
	lake   deltalake.Store
	ledger *erasure.Ledger
	record *erasure.Record
}

// pollUntil calls check at growing intervals, until it is done or fails.
func pollUntil(ctx context.Context, check func(waited time.Duration) (done bool, _ error)) error {
	began := clock.Wall().Monotonic()
	for pause := 100 * time.Millisecond; ; pause = min(pause*3/2, 10*time.Second) {
		if done, err := check(clock.Wall().Monotonic() - began); done || err != nil {
			return err
		}
		if err := clock.Sleep(ctx, clock.Wall(), pause); err != nil {
			return err
		}
	}
}

func (x erasureSteps) Do(ctx context.Context, s *api.ErasureStep) error {
	return retryStep(ctx, stepTries, func() error { return x.doOnce(ctx, s) })
}

// retryStep calls a function up to tries times, until it succeeds or returns a blockedError.
func retryStep(ctx context.Context, tries int, call func() error) error {
	return pollUntil(ctx, func(time.Duration) (bool, error) {
		err := call()
		tries--
		if err != nil && tries > 0 && !errors.As(err, new(blockedError)) {
			return false, nil
		}
		return true, err
	})
}

// recordAsTraced returns the record with only the identity columns that were known when a job's step was planned. If
// the job is on a cycle of the lineage, further columns would drop keys whose rows stay in its views.
func (x erasureSteps) recordAsTraced(p dataflow.Pipeline) *erasure.Record {
	r := *x.record
	r.Columns = newestStateStep(x.record, p).Known
	return &r
}

// checkNoOtherWriter refuses to edit a view that another job has started to write since the plan was made. That job's
// state would no longer match the view.
func (x erasureSteps) checkNoOtherWriter(s *api.ErasureStep) error {
	isView := func(op *dataflow.Operator) bool { return op.Connector.Kind == view.Kind }
	for _, j := range x.Jobs.Jobs() {
		writes := slices.ContainsFunc(x.Datasets.WritersOf(&j.Plan.Graph, s.Dataset), isView)
		if writes && !j.Phase.Terminal() && string(j.Pipeline) != s.Job {
			return blockedBy("the job %s writes it now: run weir erase with the same values again", j.Pipeline)
		}
	}
	return nil
}

// doOnce makes one try of a step. The steps that hold and resume a job have methods of their own.
func (x erasureSteps) doOnce(ctx context.Context, s *api.ErasureStep) (err error) {
	jobs, p := JobEraser{x.Options}, dataflow.Pipeline(s.Job)
	switch s.Action {
	case model.EraseFilter:
		return x.recordSourceCut(ctx, s)
	case model.EraseRows:
		if err := errors.Join(x.awaitTasks(ctx, s.Dataset), x.checkNoOtherWriter(s)); err != nil {
			return err
		}
		if err := x.reportRescued(ctx, s.Dataset); err != nil {
			return err
		}
		return x.Delete(ctx, x.ledger, x.record, s)
	case model.EraseArchive:
		return x.eraseArchive(ctx, s)
	case model.EraseRebuild:
		return x.rebuild(ctx, s)
	case model.EraseSink:
		s.Rows, err = jobs.DeleteFromSink(ctx, p, x.ledger, x.recordAsTraced(p), s.Dataset)
		return err
	case model.EraseCheckpoints:
		copies, err := jobs.purgeReplays(ctx, p)
		if err != nil {
			return err
		}
		x.record.Report(copies...)
		if x.isFinished(s.Job) && newestStateStep(x.record, p).Epoch == 0 {
			return nil // the plan has already reported this job's checkpoints as unreached
		}
		left, err := jobs.Purge(ctx, p, x.record)
		x.record.Report(left...)
		return err
	case model.EraseHistory:
		if err := x.deleteHistory(ctx, s); err != nil {
			return err
		}
		return x.purgeServers(ctx)
	case model.EraseTexts:
		n, err := x.purgeTexts(ctx, s)
		s.Rows += n
		return err
	default:
		return fmt.Errorf("this weir does not know the step %q: use a newer one", s.Action)
	}
}

// reportRescued names the outputs that have copied appended rows in which only a rescued field names the people.
func (x erasureSteps) reportRescued(ctx context.Context, table string) error {
	rows, err := x.CountRescued(ctx, x.ledger, x.record, table)
	if err != nil || rows == 0 {
		return err
	}
	p, err := x.Projects.Get(ctx, x.record.Project)
	if err != nil {
		return err
	}
	appends := func(in api.Input) bool { return in.AppendsOnly && in.Dataset.String() == table }
	for _, w := range lineage.NewGraph(p.Resources).Readers(lineage.Parse(table)) {
		if d := w.Output.Dataset; w.Resource.Kind != api.JobResource || slices.ContainsFunc(w.Output.Inputs, appends) {
			x.record.Report(api.Unreached{Kind: d.Kind, Name: d.String(),
				Reason: "it may have copies of rows of " + table + " in which only a rescued field names the people",
				Cure:   "run weir rebuild " + d.String() + ", and erase again"})
		}
	}
	return nil
}

// recordSourceCut records the end position of an input, before which sources drop the people's records.
func (x erasureSteps) recordSourceCut(ctx context.Context, s *api.ErasureStep) error {
	j := x.Jobs.Last(dataflow.Pipeline(s.Job))
	if j == nil {
		return blockedBy("the cluster has no job %s: run weir apply", s.Job)
	}
	cut, err := JobEraser{x.Options}.endPositionOf(ctx, j, lineage.Parse(s.Dataset))
	if errors.Is(err, errCannotFilter) {
		x.record.Report(api.Unreached{Kind: "source", Name: s.Dataset, Cure: "delete the records there",
			Reason: "its connector cannot drop erased records, so a backlog or a rebuild brings the people back"})
		return nil
	}
	if err != nil {
		return err
	}
	if x.record.Cuts == nil {
		x.record.Cuts = map[string]erasure.Cut{}
	}
	x.record.Cuts[s.Dataset] = cut
	return nil
}

// awaitTasks waits for the running DAG tasks that write a table, because they may have read the people's rows. It does
// not wait for tasks that start later.
func (x erasureSteps) awaitTasks(ctx context.Context, table string) error {
	p, err := x.Projects.Get(ctx, x.record.Project)
	if err != nil {
		return err
	}
	writers, now := lineage.NewGraph(p.Resources).Writers(lineage.Parse(table)), clock.Wall().Now().UnixMicro()
	runs := func(t *book.Task) bool { return t.Phase == book.Running && t.First <= now }
	return pollUntil(ctx, func(waited time.Duration) (bool, error) {
		busy := ""
		x.DAGs.Look(func(s *book.State) {
			for _, run := range s.Live() {
				for _, w := range writers {
					t := run.Tasks[w.Output.Task]
					if t != nil && run.DAG == w.Resource.Name && (runs(t) || slices.ContainsFunc(t.Items, runs)) {
						busy = run.DAG + "." + w.Output.Task
					}
				}
			}
		})
		if busy != "" && waited > taskTimeout {
			return false, blockedBy("the task %s is still writing it: let it end, or cancel its run", busy)
		}
		return busy == "", nil
	})
}

// rebuild recomputes the views of a job from which the people cannot be deleted directly. It rebuilds them together, so
// that they share operators as before, and waits until the old operators and their state have left the job.
func (x erasureSteps) rebuild(ctx context.Context, s *api.ErasureStep) error {
	p := dataflow.Pipeline(s.Job)
	at := 0
	for &x.record.Steps[at] != s {
		at++
	}
	views, later := erase.RebuildAt(x.record.Steps, at)
	// The rebuild of an earlier step has included this view.
	if views == nil {
		return nil
	}
	project, err := x.Projects.Get(ctx, x.record.Project)
	if err != nil {
		return err
	}
	x.personal = personalTables(project)
	check := x.CheckRebuild
	j := x.Jobs.Last(p)
	if j != nil && j.Phase == fsm.Failed { // a job may fail when its input is replaced
		check = x.checkReplacement
	}
	_, staged := queries.Rebuilding(x.Jobs.Live(p))
	// A rebuild that is already under way is not checked again.
	if staged == nil {
		if err := check(ctx, s.Job, views, later); err != nil {
			return fmt.Errorf("it cannot be rebuilt: %w", err)
		}
	}
	// The id is the same for each try, so a repeated step does not start a second rebuild.
	id := fmt.Sprintf("%s-%d-%d", queries.ErasureID, x.record.ID, at)
	started, err := x.Rebuilds.Rebuild(ctx, s.Job, api.RebuildRequest{ID: id, Tables: views, Personal: x.personal})
	if err != nil {
		return err
	}
	return x.awaitRebuild(ctx, p, views, started.Ends)
}

// awaitRebuild waits until the tables of some views show their rebuilt rows. ends says that the job ends by itself.
func (x erasureSteps) awaitRebuild(ctx context.Context, p dataflow.Pipeline, views []string, ends bool) error {
	restarts := math.MaxInt // the lowest restart count seen while waiting
	return pollUntil(ctx, func(time.Duration) (bool, error) {
		j := x.Jobs.Last(p)
		if j != nil {
			restarts = min(restarts, j.Restarts)
		}
		tables, staged := queries.Rebuilding(j)
		switch {
		case x.Jobs.Drained(p):
			return true, nil
		case j == nil || j.Abandoned != "" || j.Phase.Terminal() && !queries.HasStepsLeft(j):
			return false, blockedBy("its rebuild has failed: weir log %s says why", p)
		case !tables && staged == nil && x.isPublished(j.ID, views):
			return true, nil
		case j.Restarts >= restarts+stepTries:
			return false, blockedBy("its job keeps failing: weir why %s names the cause", p)
		case j.Phase == fsm.Running && !ends:
			// The rebuild advances at checkpoints, so this speeds it up. If the checkpoint fails, the next poll
			// triggers another.
			_, _ = x.Jobs.Checkpoint(ctx, j.ID, false)
		}
		return false, nil
	})
}

// isPublished reports whether a job has committed the rows of some views to their tables. That comes a checkpoint after
// the old queries have left its plan. A reader that is rebuilt sooner starts from the old rows, and fails when they go.
func (x erasureSteps) isPublished(id dataflow.JobID, views []string) bool {
	j, err := x.Jobs.Job(string(id))
	isStaged := func(sink *dataflow.Operator) bool {
		result, committed := j.Sinks[sink.Name]
		return !committed || progress.IsStaged(result)
	}
	return err == nil && !slices.ContainsFunc(views, func(name string) bool {
		return slices.ContainsFunc(x.Datasets.WritersOf(&j.Plan.Graph, name), isStaged)
	})
}

// deleteHistory deletes the versions of a table that still contain the people's rows.
func (x erasureSteps) deleteHistory(ctx context.Context, s *api.ErasureStep) error {
	// Seal sets the version before which the history is deleted. It leaves 0 if the table does not exist.
	if s.Version == 0 {
		if err := x.Seal(ctx, x.ledger, x.record, s); err != nil || s.Version == 0 {
			return err
		}
	}
	x.announceCommits(ctx, s.Dataset)
	for _, j := range x.Jobs.Jobs() {
		reads := func(op dataflow.Operator) bool {
			return op.Kind == dataflow.KindSource &&
				slices.Contains(lineage.OfOperator(op, x.Datasets.Connectors()), lineage.Parse(s.Dataset))
		}
		if !j.Phase.Terminal() && slices.ContainsFunc(j.Plan.Graph.Operators, reads) {
			if err := (JobEraser{x.Options}).awaitRead(ctx, j.Pipeline, map[string]int64{s.Dataset: s.Version}); err != nil {
				return err
			}
		}
	}
	store, err := x.Tables(ctx, s.Dataset)
	if err != nil {
		return err
	}
	removed, err := JobEraser{x.Options}.removedJobs(ctx, x.record.Project)
	if err != nil {
		return err
	}
	orphansBefore := x.orphanCutoff(ctx, s.Dataset)
	// Orphans are data files that no version refers to.
	switch s.Way {
	case model.SparingOrphans:
		// Other writers share the table, and may still commit their files.
		orphansBefore = time.Time{}
	case model.InTrash:
		// The table was dropped, so its readers are not waited for.
		if err := deleteBelow(ctx, store, driver.ReadersDir); err != nil {
			return err
		}
	}
	return pollUntil(ctx, func(waited time.Duration) (bool, error) {
		behind, err := driver.CutHistory(ctx, store, s.Version, orphansBefore)
		if err == nil {
			err = JobEraser{x.Options}.releaseRetiredReaders(ctx, store, s.Dataset, behind, removed)
		}
		if err == nil && behind != nil && waited > readerTimeout {
			err = blockedBy("its earlier versions are needed by %s: let that run until it has caught up, or delete "+
				"its folder in the table's %s if it will never run again", strings.Join(behind, " and "), driver.ReadersDir)
		}
		return behind == nil, err
	})
}

// announceCommits notifies the readers of a table of the erasure's commits. It is only an optimization, so it ignores
// errors: the readers also find the commits by polling, which takes up to a minute in an object store.
func (x erasureSteps) announceCommits(ctx context.Context, table string) {
	root, _ := x.Datasets.Lake() // this succeeded when the ledger was read
	store, err := x.Tables(ctx, table)
	if err != nil {
		return
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return
	}
	for _, at := range driver.Candidates(table, root) {
		x.Jobs.Announce(driver.TableKey(at, t), t.Latest().Version())
	}
}

// orphanCutoff returns a time such that the jobs that write a table have committed or abandoned all older files. A
// later time deletes more of the files that killed attempts have left. It falls back to the start of the erasure.
func (x erasureSteps) orphanCutoff(ctx context.Context, table string) time.Time {
	var suspendedAt []time.Time
	for _, j := range x.Jobs.Jobs() {
		if x.Datasets.WritersOf(&j.Plan.Graph, table) == nil {
			continue
		}
		// The marker was written while the job was suspended with all its output committed.
		proof, err := x.lake.Stat(ctx, erasedStatePath(x.record, j.Pipeline))
		if err != nil {
			return x.record.Began
		}
		suspendedAt = append(suspendedAt, proof.Modified)
	}
	if suspendedAt == nil {
		return x.record.Began
	}
	return slices.MinFunc(suspendedAt, time.Time.Compare)
}

// CatchUp waits until a job has read and committed the erasure's deletes in its input tables.
func (x erasureSteps) CatchUp(ctx context.Context, s *api.ErasureStep) error {
	err := JobEraser{x.Options}.awaitReplays(ctx, dataflow.Pipeline(s.Job))
	if err != nil || x.isFinished(s.Job) {
		return err
	}
	versions := map[string]int64{}
	for _, input := range x.record.Steps {
		if input.Action == model.EraseRows && input.Version > 0 && slices.Contains(s.Reads, input.Dataset) {
			versions[input.Dataset] = input.Version
			x.announceCommits(ctx, input.Dataset)
		}
	}
	return JobEraser{x.Options}.awaitRead(ctx, dataflow.Pipeline(s.Job), versions)
}

// Hold suspends a job for its state step. It fails if the job is rebuilding or has changed since the plan was made.
func (x erasureSteps) Hold(ctx context.Context, s *api.ErasureStep) error {
	p := dataflow.Pipeline(s.Job)
	// The lock waits for an upgrade that had passed CheckFree before the erasure claimed the job.
	planning := x.Rebuilds.Lock(p)
	planning.Lock()
	defer planning.Unlock()
	tables, views := queries.Rebuilding(x.Jobs.Live(p))
	if tables || views != nil {
		return errors.New("it is rebuilding tables: wait until that has finished")
	}
	_, sum, err := erase.Trace(ctx, x.erasureFacts, &x.record.Erasure, s)
	if err == nil && sum != s.Trace {
		err = errors.New("it has changed since the plan was made: run weir erase with the same values again")
	}
	if err != nil || x.isFinished(s.Job) {
		return err
	}
	return retryStep(ctx, holdTries, func() error {
		epoch, err := JobEraser{x.Options}.Hold(ctx, p)
		if err == nil {
			s.Epoch = uint64(epoch)
		}
		return err
	})
}

// Resume removes the people from the state of a held job, and lets the job continue.
func (x erasureSteps) Resume(ctx context.Context, s *api.ErasureStep) (err error) {
	p := dataflow.Pipeline(s.Job)
	if !x.isFinished(s.Job) {
		s.Rows, err = JobEraser{x.Options}.Resume(ctx, p, x.ledger, x.recordAsTraced(p))
	}
	return err
}

func (x erasureSteps) Resumed(ctx context.Context, s *api.ErasureStep) (bool, error) {
	return JobEraser{x.Options}.resumeIfReplaced(ctx, dataflow.Pipeline(s.Job), x.record)
}

func (x erasureSteps) Release(job string) {
	live := x.Jobs.Live(dataflow.Pipeline(job))
	if live != nil {
		x.Jobs.Continue(live.ID)
	}
}

func (x erasureSteps) Live(job string) bool { return x.Jobs.Live(dataflow.Pipeline(job)) != nil }

// purgeServers tells all servers to drop their copies of the files that an erasure has deleted.
func (x erasureSteps) purgeServers(ctx context.Context) error {
	cat, err := x.Datasets.Catalog(ctx)
	if err != nil {
		return err
	}
	return cat.AnnounceErasure(ctx)
}
