package erasures

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/project/erase/search"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule/book"
)

// This file declares what the erasure Coordinator, which deletes the data of people from a project, needs from the
// other parts of the leading job manager. The interfaces are narrow so that tests can run it without a cluster.

// Jobs is what an erasure needs of the job manager.
type Jobs interface {
	Jobs() []jobmanager.Info
	Job(idOrPipeline string) (jobmanager.Info, error)
	Live(dataflow.Pipeline) *fsm.Job
	Last(dataflow.Pipeline) *fsm.Job
	Drained(dataflow.Pipeline) bool
	Histories(context.Context) ([]*journal.History, error)
	Statuses() []jobmanager.Status
	WhileLeading(context.Context, func(context.Context) error) error

	Submit(context.Context, jobmanager.Submission) (dataflow.JobID, error)
	Hold(context.Context, dataflow.JobID) error
	Continue(dataflow.JobID)
	Cancel(context.Context, dataflow.JobID) error
	Announce(table string, version int64)

	Checkpoint(ctx context.Context, id dataflow.JobID, savepoint bool) (checkpoint.Ref, error)
	AwaitCommit(context.Context, dataflow.Pipeline, dataflow.Epoch) error
	Source(context.Context, dataflow.Pipeline, dataflow.Epoch) (*checkpoint.Source, error)
	StartOf(context.Context, jobmanager.Submission) (*checkpoint.Source, error)
	Rewriter(dataflow.Pipeline) jobmanager.Rewriter
	TidyImports(ctx context.Context, before time.Time) error
}

// Projects is what an erasure needs of a projects.Store.
type Projects interface {
	Get(ctx context.Context, name string) (*api.Project, error)
	Newest(context.Context) (map[string]*api.Project, error)
	MayErase(context.Context) bool
	WaitsForApply(context.Context, dataflow.Pipeline) bool
}

// Rebuilds is what an erasure needs of a queries.Rebuilds.
type Rebuilds interface {
	Rebuild(ctx context.Context, pipeline string, req api.RebuildRequest) (api.RebuildStarted, error)
	Lock(dataflow.Pipeline) *sync.Mutex
}

// Options configures a Coordinator.
type Options struct {
	Jobs     Jobs
	Projects Projects
	Rebuilds Rebuilds
	DAGs     *book.Book
	Packs    *packs.Library
	Datasets *datasets.Resolver
	Secrets  *secret.Store
	Log      *slog.Logger

	Store       objstore.Store // the checkpoint store, which also has the logs of jobs
	Checkpoints string         // its location
	HasLake     bool
	Distributed bool   // task managers of other processes may join
	SortDir     string // for temporary files
	FormerState string // the folder with the local state that this process found at its start, or ""

	// SetPlan is queries.Planner.SetPlan.
	SetPlan func(_ context.Context, _ *jobmanager.Submission, _ *sqljob.Job, interval time.Duration, bounded bool) error
	// JobLog reads the log of a job, after all nodes have stored their lines. It warns of each node that has not.
	JobLog func(context.Context, jobmanager.Info, joblog.Query) (_ joblog.Page, warnings []string, _ error)
	// Outside returns the jobs and DAGs that are not part of a project.
	Outside func(context.Context, *api.Project) []api.Resource
	// ForgetApplyErrors drops the errors of recent applies, which may quote rows.
	ForgetApplyErrors func()

	// Here lists the shared stores for the final search, and Searchers returns the processes that read them.
	Here      search.Node
	Searchers func() []search.Searcher
}
