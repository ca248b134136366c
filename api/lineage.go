package api

import (
	"context"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// A Lineage is the graph of all datasets, jobs and DAGs of a cluster, with their current figures. It includes those
// that belong to no project.
type Lineage struct {
	At       time.Time        `json:"at" doc:"When this was found."`
	Problems []Problem        `json:"problems" nullable:"false" doc:"The project is empty for a job or a DAG that belongs to none."`
	Findings []Problem        `json:"findings,omitempty" doc:"What seems wrong with the data, and is not among the problems."`
	Datasets []LineageDataset `json:"datasets" nullable:"false"`
	Jobs     []LineageJob     `json:"jobs" nullable:"false" doc:"The newest job of each pipeline, by name."`
	DAGs     []LineageDAG     `json:"dags" nullable:"false" doc:"By name."`
	Edges    []LineageEdge    `json:"edges" nullable:"false"`
}

// A LineageDataset is a node of a Lineage.
type LineageDataset struct {
	DatasetStatus
	ID       string   `json:"id" doc:"The name by which people know it, such as gold.carts or topic:orders."`
	Projects []string `json:"projects,omitempty" doc:"Those that declare, read or write it."`
	Rate     *float64 `json:"rows_per_second,omitempty" doc:"What jobs write to it, or else the most that one job reads of it."`
	Queue    bool     `json:"dead_letter_queue,omitempty"`
}

// A LineageJob summarizes the newest job of a pipeline.
type LineageJob struct {
	Name        dataflow.Pipeline `json:"name"`
	ID          dataflow.JobID    `json:"id"`
	Project     string            `json:"project,omitempty"`
	Language    string            `json:"language" enum:"flow,sql,go"`
	Phase       model.Phase       `json:"phase"`
	Changed     time.Time         `json:"changed" doc:"When its phase last changed."`
	Restarts    int               `json:"restarts"`
	LastFailure time.Time         `json:"last_failure,omitzero"`
	Parallelism int               `json:"parallelism"`
	InRate      float64           `json:"rows_in_per_second" doc:"Of all sources."`
	OutRate     float64           `json:"rows_out_per_second" doc:"Of all sinks but the dead-letter queue."`
	Lag         *int64            `json:"lag,omitempty" doc:"The records that its sources have yet to read."`
	LagBytes    *int64            `json:"lag_bytes,omitempty" doc:"The same for files."`
	Queue       string            `json:"dead_letter_queue,omitempty" doc:"The id of a dataset, which is also among writes."`
	DeadLetters *int64            `json:"dead_letters,omitempty" doc:"The pending ones. It is missing if the job has no queue, or they are not counted yet."`
	Bottleneck  string            `json:"bottleneck,omitempty" doc:"The label of the step that the others wait for."`
	Reads       []string          `json:"reads,omitempty" doc:"The ids of datasets."`
	Writes      []string          `json:"writes,omitempty" doc:"The ids of datasets."`
}

// A LineageDAG summarizes a DAG.
type LineageDAG struct {
	Name    string         `json:"name"`
	Project string         `json:"project,omitempty"`
	Paused  bool           `json:"paused,omitempty"`
	LastRun string         `json:"last_run,omitempty"`
	Phase   model.RunPhase `json:"phase,omitempty" doc:"Of the last run."`
	Reads   []string       `json:"reads,omitempty" doc:"The ids of datasets."`
	Writes  []string       `json:"writes,omitempty" doc:"The ids of datasets."`
}

// A LineageEdge says that a job or a DAG computes one dataset from another.
type LineageEdge struct {
	From string `json:"from" doc:"The id of a dataset."`
	To   string `json:"to" doc:"The id of a dataset."`
	Job  string `json:"job,omitempty"`
	DAG  string `json:"dag,omitempty"`
}

// Lineage returns the graph of all datasets, jobs and DAGs.
func (c *Client) Lineage(ctx context.Context) (Lineage, error) {
	return call[Lineage](ctx, c, to("GET", "/lineage"))
}
