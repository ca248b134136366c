package api

import (
	"context"
	"time"
)

// TaskManagers lists the task managers of a cluster.
type TaskManagers struct {
	TaskManagers []TaskManager `json:"taskmanagers" nullable:"false"`
	Refused      []RefusedNode `json:"refused,omitempty" doc:"Processes that could not join lately, job managers too."`

	OlderEngines []OlderEngine `json:"older_engines,omitempty" doc:"The jobs whose packs run an older engine."`
}

// An OlderEngine names a Go job whose pack was built by another weir than the leader's, and runs that one's engine.
type OlderEngine struct {
	Job       string `json:"job"`
	Unchecked bool   `json:"unchecked,omitempty" doc:"Its pack has not been read yet, or does not tell."`
}

// A TaskManager is one process that runs subtasks.
type TaskManager struct {
	ID       string   `json:"id"`
	Slots    int      `json:"slotsNumber"`
	Subtasks int      `json:"subtasks"`
	Tasks    int      `json:"tasks" doc:"Processes of DAG tasks."`
	Drained  bool     `json:"drained,omitempty" doc:"An operator has drained it."`
	Sick     string   `json:"sick,omitempty" doc:"Why it cannot write to its disks. Others get its work if they can."`
	Version  string   `json:"version,omitempty"`
	Silent   bool     `json:"silent,omitempty" doc:"It has stopped reporting on a job that it runs."`
	Address  string   `json:"address,omitempty" doc:"Where other task managers reach it."`
	Load     *float64 `json:"load,omitempty" doc:"Runnable threads per processor of its machine, if known."`
}

// DrainParams are the parameters of DrainTaskManager.
type DrainParams struct {
	Anyway bool `query:"anyway" doc:"Also if some jobs have no room elsewhere. They stay until there is room."`
}

// JobManagers lists the job managers of a cluster.
type JobManagers struct {
	JobManagers []JobManager `json:"jobmanagers"`
}

// A JobManager is a member of the Raft group.
type JobManager struct {
	Node    string `json:"id"`
	Address string `json:"address" doc:"Where nodes reach it. It is empty while that is not known."`
	Leads   bool   `json:"leads,omitempty"`
	Standby bool   `json:"standby,omitempty" doc:"It follows the log without a vote."`
	Missing bool   `json:"missing,omitempty" doc:"The leader gets no response from it."`
	Version string `json:"version,omitempty"`
	Sick    string `json:"sick,omitempty" doc:"Why it cannot write to its disks. It leads only if no other can."`
}

// Keys says which certificates and secrets the nodes use.
type Keys struct {
	Nodes []NodeKeys `json:"nodes" nullable:"false" doc:"Empty if the cluster has neither certificates nor a secret."`
}

// NodeKeys has the fingerprints of one node's keys.
type NodeKeys struct {
	Node        string      `json:"node"`
	Role        string      `json:"role" enum:"job manager,task manager"`
	Secrets     []string    `json:"secrets,omitempty" doc:"Those that it accepts. It uses the first."`
	Authorities []string    `json:"authorities,omitempty" doc:"Those that it trusts."`
	Certificate Certificate `json:"certificate,omitzero"`
	Issuer      Certificate `json:"issuer,omitzero"`
	Problem     string      `json:"problem,omitempty" doc:"Why it does not use its files as they are now."`
	Error       string      `json:"error,omitempty" doc:"Why its keys are not known."`
}

// A Certificate describes a TLS certificate.
type Certificate struct {
	Fingerprint string    `json:"fingerprint" doc:"The start of its SHA-256 fingerprint."`
	Expires     time.Time `json:"expires"`
}

// Connections lists the named Kafka connections of a cluster, and its lake.
type Connections struct {
	Connections []Connection `json:"connections" nullable:"false"`
}

// A Connection says where a system is. It has no secrets.
type Connection struct {
	Kind    string `json:"kind" doc:"kafka or lake."`
	Name    string `json:"name"`
	Servers string `json:"bootstrap.servers,omitempty"`
	Root    string `json:"root,omitempty" doc:"Of the lake."`

	Options        string `json:"options,omitempty" doc:"The query of the lake's URL, without its credentials."`
	HiddenEndpoint bool   `json:"hidden_endpoint,omitempty" doc:"The lake's endpoint is left out as a secret."`
	HiddenKMSKey   bool   `json:"hidden_kms_key,omitempty" doc:"The lake's KMS key is left out as a secret."`
}

// Sinks lists the Delta tables that unfinished jobs write.
type Sinks struct {
	Sinks []Sink `json:"sinks" nullable:"false"`
}

// A Sink is a place where a job writes a Delta table.
type Sink struct {
	Job      string `json:"job" doc:"The pipeline's name."`
	Location string `json:"location" doc:"A path or a URL. For a mirrored database, {table} stands for each table's name."`
	App      string `json:"app" doc:"The sink's name in the transactions of its tables."`
}

// HistoryParams are the parameters of History.
type HistoryParams struct {
	Of    string `query:"of" doc:"The name of a job, a DAG or a table."`
	Limit *int   `query:"limit" minimum:"1" maximum:"10000" doc:"The default is 100."`
}

// History lists what jobs, DAGs and tables did, newest first.
type History struct {
	Events   []Event  `json:"events" nullable:"false"`
	Problems []string `json:"wrong,omitempty" doc:"What could not be read."`
}

// An Event is something that happened, or is still going on.
type Event struct {
	At   time.Time `json:"at" doc:"The end, if it has ended."`
	Kind EventKind `json:"kind"`
	Name string    `json:"name" doc:"A pipeline, a DAG, a table, or DAG/TASK."`
	ID   string    `json:"id,omitempty" doc:"A job, a run or a version."`
	What string    `json:"what" doc:"A phase or an operation."`
	By   string    `json:"by,omitempty" doc:"Who wrote a table."`
	Text string    `json:"text,omitempty" doc:"A reason, a duration or row counts."`
}

// An EventKind is what an Event is about.
type EventKind string

// The kinds of events.
const (
	JobEvent   EventKind = "job"
	RunEvent   EventKind = "run"
	TaskEvent  EventKind = "task"
	TableEvent EventKind = "table"
)

// TaskManagers lists the task managers.
func (c *Client) TaskManagers(ctx context.Context) (TaskManagers, error) {
	return call[TaskManagers](ctx, c, to("GET", "/taskmanagers"))
}

// TaskManager returns one task manager by its id or name.
func (c *Client) TaskManager(ctx context.Context, node string) (TaskManager, error) {
	return call[TaskManager](ctx, c, to("GET", "/taskmanagers/{}", node))
}

// DrainTaskManager lets all jobs move off a task manager. It does not wait until they have.
func (c *Client) DrainTaskManager(ctx context.Context, node string, p DrainParams) error {
	return c.do(ctx, to("POST", "/taskmanagers/{}/drain", node).withQuery(p))
}

// UndrainTaskManager returns a drained task manager to service.
func (c *Client) UndrainTaskManager(ctx context.Context, node string) error {
	return c.do(ctx, to("DELETE", "/taskmanagers/{}/drain", node))
}

// Balance returns the load of the task managers, and the moves of jobs that are planned.
func (c *Client) Balance(ctx context.Context) (Balance, error) {
	return call[Balance](ctx, c, to("GET", "/balance"))
}

// JobManagers lists the job managers.
func (c *Client) JobManagers(ctx context.Context) (JobManagers, error) {
	return call[JobManagers](ctx, c, to("GET", "/jobmanagers"))
}

// RemoveJobManager removes a job manager from the cluster, which ends its process.
func (c *Client) RemoveJobManager(ctx context.Context, node string) error {
	return c.do(ctx, to("DELETE", "/jobmanagers/{}", node))
}

// Keys says which certificates and secrets the nodes use.
func (c *Client) Keys(ctx context.Context) (Keys, error) {
	return call[Keys](ctx, c, to("GET", "/keys"))
}

// Connections lists the named Kafka connections and the lake.
func (c *Client) Connections(ctx context.Context) (Connections, error) {
	return call[Connections](ctx, c, to("GET", "/connections"))
}

// Sinks lists the Delta tables that unfinished jobs write.
func (c *Client) Sinks(ctx context.Context) (Sinks, error) {
	return call[Sinks](ctx, c, to("GET", "/sinks"))
}

// History lists what jobs, DAGs and tables did.
func (c *Client) History(ctx context.Context, p HistoryParams) (History, error) {
	return call[History](ctx, c, to("GET", "/history").withQuery(p))
}

// Metrics returns the metrics of one job manager in Prometheus' text format.
func (c *Client) Metrics(ctx context.Context) (string, error) {
	return c.text(ctx, to("GET", "/metrics"))
}

// Liveness returns "ok\n" if a job manager's process responds.
func (c *Client) Liveness(ctx context.Context) (string, error) {
	return c.text(ctx, to("GET", "/healthz"))
}

// Readiness returns "ok\n" if a job manager is ready, and otherwise an error with the code Unavailable.
func (c *Client) Readiness(ctx context.Context) (string, error) {
	return c.text(ctx, to("GET", "/readyz"))
}
