package local

import (
	"context"
	"io"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// This file keeps the released API of Cluster. Its methods were once those of one type, and now belong to the parts of
// a leader in and below package node, where they are documented. Cluster embeds each part as an interface that lists
// its released methods. So they need no forwarding, and the part's other methods do not become public.

// A Cluster is a running cluster in one process, or the leader of a larger one.
type Cluster struct {
	Jobs  *jobmanager.Manager
	Audit *audit.Log

	*leader
	accessGuard
	savepointService
	projectService
	queryPlanner
	rebuilds
	scheduler
	diagnosticService
}

func newCluster(c *node.Cluster) *Cluster {
	return &Cluster{
		c.Jobs, c.Audit,
		c, c.Access, c.Savepoints, c.ProjectService, c.Queries, c.Rebuilds, c.Scheduler, c.Diagnostics,
	}
}

// leader is an alias so that the embedded field is not exported.
type leader = node.Cluster

type accessGuard interface {
	LakeAccess(context.Context) access.LakeAccess
	Permit(context.Context) (*access.Permit, error)
	MayRead(ctx context.Context, path string) error
	MayRefer(ctx context.Context, values ...map[string]string) error
	MayUseTopic(ctx context.Context, topic string, need catalog.Right) error
	MayInspect(ctx context.Context, job string) error
	MayQuote(context.Context) func(kind api.ResourceKind, name string) error
	CreateToken(context.Context, *token.Keeper, string, token.Role, time.Duration) (secret, warning string, _ error)
}

type savepointService interface {
	CheckSavepointTarget(ctx context.Context, to string) error
	CopySavepoint(_ context.Context, _ dataflow.Pipeline, _ dataflow.Epoch, to string) (committed bool, _ error)
}

type projectService interface {
	SettingsWith(ctx context.Context, given map[string]string) (map[string]string, error)
	KafkaSettings(context.Context) map[string]string
	PutProject(context.Context, api.Project) (*api.Project, error)
	PutProjectFiles(ctx context.Context, project string, files api.ProjectFiles) (hash string, _ error)
	ProjectFiles(ctx context.Context, project, hash string, signed bool) (api.ProjectFiles, error)
	WhileChanging(ctx context.Context, tables []string, change func() error) error
}

type queryPlanner interface {
	TimeFilterNotes(context.Context, dataflow.Pipeline, dataflow.JobID) []string
}

type rebuilds interface {
	Rebuild(ctx context.Context, pipeline string, req api.RebuildRequest) (api.RebuildStarted, error)
	ChangeViews(ctx context.Context, change func(liveWriter func(table string) string) error) error
}

type scheduler interface {
	SubmitDAG(ctx context.Context, d schedule.DAG, by string) error
	StartRun(context.Context, *book.Begin) (id string, _ error)
	ClearRun(ctx context.Context, dag string, request book.Clear, dry bool) (tasks []string, _ error)
	MarkTasks(ctx context.Context, request book.Mark, dry bool) (tasks []string, _ error)
	TaskLog(ctx context.Context, folder, after string, w io.Writer) (last string, _ error)
	Processes() map[string]int
	DAGFolders() node.DAGFolders
}

type diagnosticService interface {
	JobLog(context.Context, jobmanager.Info, joblog.Query) (_ joblog.Page, warnings []string, _ error)
	JobLogHas(context.Context, jobmanager.Info, joblog.Query) (bool, error)
	Profile(context.Context, jobmanager.Info, api.ProfileRequest) (api.Profiles, error)
}
