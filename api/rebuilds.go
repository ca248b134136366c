package api

import (
	"context"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// A RebuildRequest asks a job to compute some of its tables again, from the start of their inputs.
type RebuildRequest struct {
	ID      string      `json:"id" required:"true" doc:"Repeating a request with the same id does not start the rebuild again."`
	Tables  []string    `json:"tables" required:"true" doc:"Materialized views and Delta tables that the job writes."`
	Upgrade *JobRequest `json:"upgrade,omitempty" doc:"The version of the job that computes them. The default is its last one."`
	DryRun  bool        `json:"dry_run,omitempty" doc:"Only check the request. This does not consume an upload."`
	Since   time.Time   `json:"since,omitzero" doc:"Replace only the rows of the records from this time on."`

	LoseHistory []string `json:"lose_history,omitempty" doc:"The tables that may lose rows whose input is gone."`
	// Personal is set only by an erasure in the leader: the tables whose old versions the rebuild must not read.
	Personal []string `json:"-"`
}

// A RebuildStarted names the job that rebuilds the tables.
type RebuildStarted struct {
	Job     dataflow.JobID `json:"jobid,omitempty" doc:"It is missing after a dry run."`
	Ends    bool           `json:"ends,omitempty" doc:"All inputs of the job end, so the tables are replaced when it has finished."`
	Readers []model.Reader `json:"append_only_readers,omitempty" doc:"The sources of running jobs that cannot follow the replacement."`
}

// RebuildTables starts a rebuild, and does not wait for it. The pipeline need not be running.
func (c *Client) RebuildTables(ctx context.Context, pipeline string, r RebuildRequest) (RebuildStarted, error) {
	return call[RebuildStarted](ctx, c, to("POST", "/jobs/{}/rebuild", pipeline).withBody(r))
}

// A RebuildDatasetsRequest asks for the rebuild of some tables of a project, and of all that depend on them.
type RebuildDatasetsRequest struct {
	Datasets []string `json:"datasets" required:"true" doc:"Their names, such as gold.revenue."`
	DryRun   bool     `json:"dry_run,omitempty" doc:"Only check the plan and return it."`

	LoseHistory []string `json:"lose_history,omitempty" doc:"The tables that may lose rows whose input is gone."`
}

// A RebuildPlan says what the rebuild of some datasets does.
type RebuildPlan struct {
	Project     string   `json:"project"`
	Description []string `json:"description" nullable:"false" doc:"The sentences that weir rebuild prints as its plan."`
	Tables      []string `json:"tables" nullable:"false" doc:"All tables that are replaced."`
}

// RebuildDatasets lets the leader carry out a whole rebuild, and does not wait for it. Until it has finished,
// ProjectStatus has the problem RebuildUnfinished.
func (c *Client) RebuildDatasets(ctx context.Context, r RebuildDatasetsRequest) (RebuildPlan, error) {
	return call[RebuildPlan](ctx, c, to("POST", "/rebuilds").withBody(r))
}
