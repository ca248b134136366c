package api

import (
	"context"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// An ApplyRequest is a plan with all that is needed to carry it out without the project's files.
type ApplyRequest struct {
	ID     string           `json:"id" doc:"Random letters and digits. A repeated request starts nothing more."`
	Record Project          `json:"record" doc:"It has the old and the new resources, and is stored before any step."`
	Plan   DeploymentReport `json:"plan" doc:"A step that has an error fails with it when its turn comes."`
	Work   []StepWork       `json:"work" doc:"One for each step of the plan."`

	Applied     []Resource `json:"applied,omitempty" doc:"The digests that the record gets, unless their steps fail."`
	Packs       []string   `json:"packs,omitempty" doc:"Uploads. Steps name them by their positions, from 0."`
	LoseHistory []string   `json:"lose_history,omitempty" doc:"The consent for the rebuilds of the plan."`
}

// StepWork is what one step of an apply does. A step that removes a resource needs no more than its name.
type StepWork struct {
	Needs []Need   `json:"needs,omitempty"`
	Stops []string `json:"stops,omitempty" doc:"The jobs that are stopped first, in this order."`

	Define  *DatasetsRequest `json:"define,omitempty" doc:"One topic, table, view or index, or the grants."`
	Job     *JobWork         `json:"job,omitempty"`
	DAG     *DAGDefinition   `json:"dag,omitempty"`
	Refresh bool             `json:"refresh,omitempty" doc:"The DAG runs once when it has been submitted."`
	Rebuild *Rebuild         `json:"rebuild,omitempty"`
}

// A Need is an earlier step that must have ended before another begins.
type Need struct {
	Step int    `json:"step" doc:"Its position in the plan, from 0."`
	Why  string `json:"why,omitempty" doc:"If this is set and that step fails, the other is left out for this reason."`
}

// JobWork is what an apply does with a job.
type JobWork struct {
	Request *JobRequest `json:"request,omitempty" doc:"It starts or upgrades the job, whichever that needs by then."`
	Awaits  bool        `json:"awaits,omitempty" doc:"The step ends when the job has replaced its views."`

	Planned dataflow.JobID `json:"planned,omitempty" doc:"The job that the plan has seen."`
	Live    bool           `json:"live,omitempty" doc:"It had not ended then."`
	Resumes bool           `json:"resumes,omitempty" doc:"The plan relies on its checkpoint, which a cancellation loses."`
	MayLose bool           `json:"may_lose,omitempty" doc:"Its removal cancels it if it cannot take a savepoint."`

	Writers []Upstream `json:"writers,omitempty"`
	Mirrors []Mirror   `json:"mirrors,omitempty"`
}

// An Upstream is a job whose outputs another reads. The reader waits for it to catch up if the apply has started it.
type Upstream struct {
	Job    string   `json:"job"`
	Behind bool     `json:"behind,omitempty" doc:"The reader waits for that in any case."`
	Tables []string `json:"tables,omitempty" doc:"Those that its step may create, and that the reader needs."`
}

// A Mirror is a table that must have the columns of its database before its reader starts.
type Mirror struct {
	Table   string   `json:"table"`
	Job     string   `json:"job" doc:"The job that writes it."`
	Columns []Column `json:"columns"`
}

// ApplyProgress says how far an apply has got.
type ApplyProgress struct {
	State ApplyState `json:"state" enum:"applying,applied,failed,interrupted"`
	Error string     `json:"error,omitempty" doc:"Why it was interrupted."`

	Ended  []StepResult `json:"ended,omitempty" doc:"In the order in which they ended."`
	Notes  []ApplyNote  `json:"notes,omitempty" doc:"The newest ones, oldest first."`
	Doing  string       `json:"doing,omitempty" doc:"What it has been waiting for the longest."`
	Paused []string     `json:"paused,omitempty" doc:"The jobs that it leaves suspended or stopped, now or soon."`
}

// A StepResult is the outcome of one step.
type StepResult struct {
	Step  int    `json:"step" doc:"Its position in the plan, from 0."`
	Error string `json:"error,omitempty"`
}

// An ApplyNote is a message for whoever watches an apply.
type ApplyNote struct {
	At    time.Time `json:"at"`
	Text  string    `json:"text"`
	Ended int       `json:"ended" doc:"How many steps had ended before it."`
}

// StartApply hands a plan to the leader, which carries it out with the caller's rights. It supersedes an apply of the
// project that is running. The error is Conflict if the plan is not based on the newest record.
func (c *Client) StartApply(ctx context.Context, r ApplyRequest) error {
	return c.do(ctx, to("POST", "/applies").withBody(r))
}

// ApplyProgress returns the progress of an apply that the caller has started.
func (c *Client) ApplyProgress(ctx context.Context, project, id string) (ApplyProgress, error) {
	return call[ApplyProgress](ctx, c, to("GET", "/projects/{}/applies/{}", project, id))
}

// CancelApply ends the running apply of a project, and undoes nothing. The error is NotFound if there is none.
func (c *Client) CancelApply(ctx context.Context, project string) (ApplyProgress, error) {
	return call[ApplyProgress](ctx, c, to("POST", "/projects/{}/cancel", project))
}
