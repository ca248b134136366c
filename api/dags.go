package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/model/dagdef"
)

// A DAGDefinition is a DAG as it is submitted.
type DAGDefinition = dagdef.DAG

// DAGs lists the DAGs of a cluster by name.
type DAGs struct {
	DAGs []DAG `json:"dags" nullable:"false"`
}

// DAGParams are the parameters of DAGs and DAG.
type DAGParams struct {
	Grid int `query:"grid" minimum:"1" maximum:"100" doc:"Return this many runs of each DAG as a grid, in place of runs."`
}

// A DAG is a submitted DAG with its newest runs.
type DAG struct {
	Name        string            `json:"dag"`
	Description string            `json:"description,omitempty"`
	Schedule    string            `json:"schedule"`
	Next        time.Time         `json:"next,omitzero"`
	Paused      bool              `json:"paused,omitempty"`
	By          string            `json:"submitted_by,omitempty"`
	Submitted   time.Time         `json:"submitted"`
	Backfill    *model.Backfill   `json:"backfill,omitempty"`
	Runs        []Run             `json:"runs,omitempty"`
	Grid        []GridRun         `json:"grid,omitempty"`
	Tasks       []Task            `json:"tasks,omitempty" doc:"As the next run has them. A list of DAGs leaves them out."`
	Params      map[string]string `json:"parameters,omitempty" doc:"With their defaults. A list of DAGs leaves them out."`
}

// A Task describes a task of a DAG.
type Task struct {
	Name  string   `json:"task"`
	After []string `json:"after,omitempty"`
	Does  string   `json:"does"`
	Rules []string `json:"rules,omitempty" doc:"Those of an expect task."`
}

// A Run is one run of a DAG.
type Run struct {
	DAG    string         `json:"dag"`
	ID     string         `json:"run"`
	Kind   model.RunKind  `json:"kind"`
	Phase  model.RunPhase `json:"phase"`
	Day    string         `json:"day"`
	Start  time.Time      `json:"interval_start"`
	End    time.Time      `json:"interval_end"`
	Began  time.Time      `json:"began"`
	Ended  time.Time      `json:"ended,omitzero"`
	Queued bool           `json:"queued,omitempty" doc:"It waits because of max_active_runs, or for its time."`
	Tasks  []TaskRun      `json:"tasks"`

	Params map[string]string `json:"parameters,omitempty" doc:"With the defaults. A list of runs leaves them out."`

	RunID       string          `json:"run_id,omitempty" doc:"Airflow's id of the run."`
	LogicalDate time.Time       `json:"logical_date,omitzero"`
	Conf        json.RawMessage `json:"conf,omitempty"`
	Reason      string          `json:"reason,omitempty" doc:"Why it failed, if no task did."`
	Callback    *TaskRun        `json:"callback,omitempty" doc:"The process that calls the DAG's callbacks after the run has ended."`
}

// CallbackPending reports whether the DAG's callbacks for the run have not finished yet.
func (r *Run) CallbackPending() bool {
	return r.Callback != nil && !r.Callback.Phase.Over()
}

// A TaskRun is a task in a run, or one item of a mapped task.
type TaskRun struct {
	Name   string          `json:"task"`
	After  []string        `json:"after,omitempty"`
	Item   int             `json:"item,omitempty" doc:"Counted from 1."`
	Phase  model.RunPhase  `json:"phase"`
	Try    int             `json:"try,omitempty"`
	Node   string          `json:"node,omitempty"`
	Since  time.Time       `json:"since,omitzero"`
	Due    time.Time       `json:"due,omitzero"`
	Reason string          `json:"reason,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Tries  []model.Try     `json:"tries,omitempty"`

	Deferred bool `json:"deferred,omitempty" doc:"It waits for an event, and uses no slot."`
}

// A GridRun is a run with only the phases of its tasks.
type GridRun struct {
	ID    string         `json:"run"`
	Phase model.RunPhase `json:"phase"`
	Tasks []GridTask     `json:"tasks"`
	Day   string         `json:"day"`
	Began time.Time      `json:"began,omitzero"`
	Ended time.Time      `json:"ended,omitzero"`
}

// A GridTask is one cell of a grid.
type GridTask struct {
	Name  string         `json:"task"`
	Phase model.RunPhase `json:"phase"`
}

// A DAGCodeRequest selects a version of a DAG.
type DAGCodeRequest struct {
	Run string `json:"run,omitempty" doc:"The run whose version is wanted. The default is the newest version."`
}

// DAGCode is one version of a DAG.
type DAGCode struct {
	Definition json.RawMessage `json:"definition" doc:"As it was submitted, but without its files and its plain-text env values."`
	Files      []DAGFile       `json:"files" nullable:"false" doc:"The file that defines it, and those that its tasks run."`
	Notes      []string        `json:"notes,omitempty" doc:"Why files are missing."`
}

// A DAGFile is a file with code of a DAG.
type DAGFile struct {
	Name  string   `json:"name"`
	Text  string   `json:"text"`
	Tasks []string `json:"tasks,omitempty" doc:"Those whose commands name it."`
}

// MaxRuns is how many runs one response lists at most, and by default.
const MaxRuns = 1000

// RunParams are the parameters of Runs.
type RunParams struct {
	Limit  int    `query:"limit" minimum:"0" doc:"At most 1,000 are returned, which is also the default."`
	Before string `query:"before" doc:"The field next of the previous response."`
}

// Runs is a page of the runs of a DAG, newest first.
type Runs struct {
	Runs []Run  `json:"runs" nullable:"false"`
	Next string `json:"next,omitempty" doc:"The parameter before for the older runs, if there are any."`
}

// A RunRequest asks for a run.
type RunRequest struct {
	Day        string            `json:"day,omitempty" doc:"The day of its data interval. The default is now."`
	Parameters map[string]string `json:"parameters,omitempty"`
	Rerun      bool              `json:"rerun,omitempty" doc:"Run the day although the schedule has run it, or will."`

	Conf          json.RawMessage `json:"conf,omitempty" doc:"Airflow's dag_run.conf: an object of at most 64 KiB."`
	RunID         string          `json:"run_id,omitempty" doc:"Airflow's id of the run. No other run of the DAG may have it."`
	LogicalDate   time.Time       `json:"logical_date,omitzero" doc:"No other run of the DAG may have it. The default is now."`
	NoLogicalDate bool            `json:"no_logical_date,omitempty"`
	RunAfter      time.Time       `json:"run_after,omitzero" doc:"The run is queued until then."`
	Reset         bool            `json:"reset,omitempty" doc:"If a run has this run_id or logical_date, clear all its tasks instead of failing."`
}

// A RunRef names a new run.
type RunRef struct {
	Run string `json:"run"`
}

// A PauseRequest pauses or resumes the schedule of a DAG.
type PauseRequest struct {
	Paused bool `json:"paused"`
}

// A ClearRequest names tasks that are to run again, with their downstream tasks.
type ClearRequest struct {
	Tasks  []string `json:"tasks" doc:"The default is those that failed."`
	DryRun bool     `json:"dry_run,omitempty" doc:"Only return the tasks that would run again."`
	Rerun  bool     `json:"rerun,omitempty" doc:"Also repeat the SQL statements that a failed task has finished."`
}

// A MarkRequest sets the state of tasks by hand.
type MarkRequest struct {
	Tasks  []string       `json:"tasks,omitempty" doc:"The default is the whole run."`
	State  model.RunPhase `json:"state" required:"true" enum:"success,failed"`
	DryRun bool           `json:"dry_run,omitempty" doc:"Only return the tasks that would change."`
}

// TaskChanges is what clearing or marking does to a run.
type TaskChanges struct {
	Tasks    []string `json:"tasks" nullable:"false" doc:"The tasks whose state changes or that run again, upstream tasks first."`
	External []string `json:"external,omitempty" doc:"The tasks of other runs that external task markers clear, each as DAG/RUN/TASK."`
}

// TaskLogParams are the parameters of TaskLog.
type TaskLogParams struct {
	Try   int    `query:"try" minimum:"0" doc:"The default is the last try."`
	Item  int    `query:"item" minimum:"0" doc:"The item of a mapped task, counted from 1."`
	After string `query:"after" doc:"The header Weir-After of the previous response, for the text that follows it."`
	Wait  int    `query:"wait" minimum:"0" maximum:"30" doc:"How many seconds to wait for text or the end of the try, if there is neither."`
}

// A BackfillRequest asks for the runs of past intervals. Without From, it changes the backfill in progress.
type BackfillRequest struct {
	From   string `json:"from" doc:"The first day."`
	To     string `json:"to" doc:"The last day. The default is the first."`
	AtOnce int    `json:"at_once,omitempty" doc:"The maximum number of concurrent runs."`
	Paused bool   `json:"paused,omitempty"`
	Rerun  bool   `json:"rerun,omitempty" doc:"Also run the intervals that have run before."`
	DryRun bool   `json:"dry_run,omitempty" doc:"Only check the request and return its plan."`
}

// A BackfillPlan says what a new backfill does.
type BackfillPlan struct {
	Runs    int `json:"runs,omitempty" doc:"How many runs it starts."`
	Skipped int `json:"skipped,omitempty" doc:"Intervals that have run, and do not run again."`
}

// Pools lists the pools of tasks.
type Pools struct {
	Pools map[string]int `json:"pools" doc:"The number of slots, by name."`
}

// A PoolRequest sets the size of a pool.
type PoolRequest struct {
	Slots int `json:"places" doc:"0 removes the limit."`
}

// DAGs lists all DAGs, each with its last run.
func (c *Client) DAGs(ctx context.Context, p DAGParams) (DAGs, error) {
	return call[DAGs](ctx, c, to("GET", "/dags").withQuery(p))
}

// DAG returns a DAG with its tasks and its newest runs.
func (c *Client) DAG(ctx context.Context, dag string, p DAGParams) (DAG, error) {
	return call[DAG](ctx, c, to("GET", "/dags/{}", dag).withQuery(p))
}

// DAGCode returns the definition and the source files of a DAG.
func (c *Client) DAGCode(ctx context.Context, dag string, r DAGCodeRequest) (DAGCode, error) {
	return call[DAGCode](ctx, c, to("POST", "/dags/{}/code", dag).withBody(r))
}

// SubmitDAG adds a DAG, or replaces the one of its name.
func (c *Client) SubmitDAG(ctx context.Context, d DAGDefinition) error {
	return c.do(ctx, to("POST", "/dags").withBody(d))
}

// PauseDAG pauses or resumes the schedule of a DAG.
func (c *Client) PauseDAG(ctx context.Context, dag string, r PauseRequest) error {
	return c.do(ctx, to("PATCH", "/dags/{}", dag).withBody(r))
}

// RemoveDAG removes a DAG and its history.
func (c *Client) RemoveDAG(ctx context.Context, dag string) error {
	return c.do(ctx, to("DELETE", "/dags/{}", dag))
}

// Runs returns a page of the runs of a DAG.
func (c *Client) Runs(ctx context.Context, dag string, p RunParams) (Runs, error) {
	return call[Runs](ctx, c, to("GET", "/dags/{}/runs", dag).withQuery(p))
}

// Run returns a run by its id, the day of its data interval, or the word last.
func (c *Client) Run(ctx context.Context, dag, run string) (Run, error) {
	return call[Run](ctx, c, to("GET", "/dags/{}/runs/{}", dag, run))
}

// StartRun starts a run of a DAG.
func (c *Client) StartRun(ctx context.Context, dag string, r RunRequest) (RunRef, error) {
	return call[RunRef](ctx, c, to("POST", "/dags/{}/runs", dag).withBody(r))
}

// ClearRun is ClearTasks without its result.
func (c *Client) ClearRun(ctx context.Context, dag, run string, r ClearRequest) error {
	_, err := c.ClearTasks(ctx, dag, run, r)
	return err
}

// ClearTasks calls the operation ClearRun, which lets tasks of a run run again.
func (c *Client) ClearTasks(ctx context.Context, dag, run string, r ClearRequest) (TaskChanges, error) {
	return call[TaskChanges](ctx, c, to("POST", "/dags/{}/runs/{}/clear", dag, run).withBody(r))
}

// MarkTasks marks tasks of a run, or the whole run, as succeeded or failed.
func (c *Client) MarkTasks(ctx context.Context, dag, run string, r MarkRequest) (TaskChanges, error) {
	return call[TaskChanges](ctx, c, to("POST", "/dags/{}/runs/{}/mark", dag, run).withBody(r))
}

// CancelRun cancels a run and stops its running tasks.
func (c *Client) CancelRun(ctx context.Context, dag, run string) error {
	return c.do(ctx, to("POST", "/dags/{}/runs/{}/cancel", dag, run))
}

// TaskLog returns what a try of a task has printed.
func (c *Client) TaskLog(ctx context.Context, dag, run, task string, p TaskLogParams) (Log, error) {
	return c.log(ctx, to("GET", "/dags/{}/runs/{}/tasks/{}/log", dag, run, task).withQuery(p))
}

// Backfill starts a backfill, or changes the one in progress.
func (c *Client) Backfill(ctx context.Context, dag string, r BackfillRequest) (BackfillPlan, error) {
	return call[BackfillPlan](ctx, c, to("PUT", "/dags/{}/backfill", dag).withBody(r))
}

// StopBackfill ends the backfill of a DAG.
func (c *Client) StopBackfill(ctx context.Context, dag string) error {
	return c.do(ctx, to("DELETE", "/dags/{}/backfill", dag))
}

// Pools lists the pools of tasks.
func (c *Client) Pools(ctx context.Context) (Pools, error) {
	return call[Pools](ctx, c, to("GET", "/pools"))
}

// SetPool sets how many tasks of a pool may run at the same time.
func (c *Client) SetPool(ctx context.Context, pool string, r PoolRequest) error {
	return c.do(ctx, to("PUT", "/pools/{}", pool).withBody(r))
}
