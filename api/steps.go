package api

import (
	"context"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// JobSteps is a job as its author wrote it, with current figures. The operators that Weir adds are part of the step
// that they serve.
type JobSteps struct {
	At       time.Time         `json:"at"`
	Job      dataflow.JobID    `json:"jobid"`
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Language string            `json:"language" enum:"flow,sql,go"`
	Phase    model.Phase       `json:"phase"`
	Trouble  string            `json:"trouble,omitempty" doc:"What goes wrong now, although the job runs."`
	Unknown  string            `json:"unknown,omitempty" doc:"Why the steps are Weir's operators, and not those of the job's file."`
	Steps    []Step            `json:"steps" nullable:"false" doc:"Each comes after its inputs."`
	Edges    []StepEdge        `json:"edges" nullable:"false"`
}

// The languages of jobs.
const (
	FlowLanguage = "flow"
	SQLLanguage  = "sql"
	GoLanguage   = "go"
)

// The roles of steps.
const (
	SourceRole      = "source"
	StepRole        = "step"
	SinkRole        = "sink"
	DeadLettersRole = "dead_letters"
)

// A Step is a source, a transformation or a sink of a job.
type Step struct {
	Name    string   `json:"name" doc:"It is unique in the job."`
	Role    string   `json:"role" enum:"source,step,sink,dead_letters"`
	Kind    string   `json:"kind" doc:"The connector or the transformation, such as kafka, where, window or join."`
	Label   string   `json:"label" doc:"What to show: the dataset of a source or a sink, or else the name that the author gave."`
	Detail  string   `json:"detail,omitempty" doc:"What it computes, as the author wrote it, such as a condition."`
	Line    int      `json:"line,omitempty" doc:"Where the job's file defines it."`
	Dataset *Dataset `json:"dataset,omitempty"`

	Operators []dataflow.OperatorID `json:"operators" nullable:"false"`
	Keyed     []dataflow.OperatorID `json:"keyed_operators,omitempty" doc:"Those that have state by key."`

	InRate        float64   `json:"rows_in_per_second"`
	OutRate       float64   `json:"rows_out_per_second"`
	In            int64     `json:"rows_in"`
	Out           int64     `json:"rows_out"`
	Load          float64   `json:"load" doc:"The share of the time, from 0 to 1, that its busiest subtask spends in this step."`
	Backpressured float64   `json:"backpressured" doc:"The share of the time in which it waits for a later step."`
	Watermark     time.Time `json:"watermark,omitzero" doc:"It is missing before the first event time and after the end of the input."`
	Lag           *int64    `json:"lag,omitempty" doc:"The records that a source has yet to read."`
	LagBytes      *int64    `json:"lag_bytes,omitempty" doc:"The same for files."`
	StateBytes    int64     `json:"state_bytes,omitempty"`
	LateRows      int64     `json:"late_rows,omitempty"`

	Bottleneck bool      `json:"bottleneck,omitempty" doc:"The other steps wait for it. At most one step has this."`
	Silent     bool      `json:"silent,omitempty" doc:"It has taken rows, and is waiting for something before it emits more."`
	Why        []string  `json:"why" nullable:"false" doc:"What it waits for, in sentences, the nearest cause first."`
	Subtasks   []Subtask `json:"subtasks" nullable:"false"`
}

// A Subtask is one parallel instance of a Step.
type Subtask struct {
	Index         int       `json:"index"`
	Node          string    `json:"node,omitempty"`
	In            int64     `json:"rows_in" doc:"In this attempt."`
	Out           int64     `json:"rows_out" doc:"In this attempt, with its dead letters."`
	Load          float64   `json:"load"`
	Backpressured float64   `json:"backpressured"`
	Watermark     time.Time `json:"watermark,omitzero"`
	StateBytes    int64     `json:"state_bytes,omitempty"`
	HotKeyShare   float64   `json:"hot_key_share,omitempty" doc:"The share of its rows that have one key, if that is half or more."`
}

// A StepEdge passes rows from one Step to another.
type StepEdge struct {
	From          string              `json:"from"`
	To            string              `json:"to"`
	FromOperator  dataflow.OperatorID `json:"from_operator" doc:"The parameter from of SampleEdge."`
	ToOperator    dataflow.OperatorID `json:"to_operator" doc:"The parameter to of SampleEdge."`
	Rate          float64             `json:"rows_per_second"`
	Backpressured float64             `json:"backpressured"`
}

// TrendParams are the parameters of Trends.
type TrendParams struct {
	Minutes int `query:"minutes" minimum:"1" maximum:"1440" doc:"How far back. The default is 60."`
}

// Trends are the recent figures of a pipeline, across its jobs and the cluster's leaders. Each series has a value for
// each time. It is null where the figure is not known, as while no job manager led.
type Trends struct {
	Step  int     `json:"step_seconds" doc:"The time between two points."`
	Times []int64 `json:"times" nullable:"false" doc:"In seconds since 1970, oldest first."`

	RowsIn        []*float64 `json:"rows_in_per_second" nullable:"false"`
	RowsOut       []*float64 `json:"rows_out_per_second" nullable:"false"`
	Lag           []*float64 `json:"lag" nullable:"false"`
	WatermarkLag  []*float64 `json:"watermark_lag_seconds" nullable:"false" doc:"How far event time at the sinks is behind the clock."`
	Load          []*float64 `json:"load" nullable:"false" doc:"Of the busiest subtask, from 0 to 1."`
	Backpressured []*float64 `json:"backpressured" nullable:"false" doc:"Of the subtask that waits most, from 0 to 1."`
	StateBytes    []*float64 `json:"state_bytes" nullable:"false"`
	Checkpoint    []*float64 `json:"checkpoint_seconds" nullable:"false" doc:"The duration of the newest complete checkpoint."`
	Restarts      []*float64 `json:"restarts" nullable:"false" doc:"How many there were since the point before."`
}

// A FlameGraphRequest is the optional body of FlameGraph.
type FlameGraphRequest struct {
	Seconds int `json:"seconds,omitempty" minimum:"0" maximum:"60" doc:"How long the CPU profile lasts. The default is 5."`
}

// A FlameGraph is the call tree of a job's CPU profile, summed over its nodes.
type FlameGraph struct {
	Frames   []Frame  `json:"frames" nullable:"false" doc:"In depth-first order. The first is the root."`
	Shared   bool     `json:"shared,omitempty" doc:"It is of task managers' processes, and includes their other work."`
	Problems []string `json:"problems,omitempty" doc:"Why the profiles of some nodes are missing."`
}

// A Frame is a function in a call stack.
type Frame struct {
	Function string `json:"function"`
	Depth    int    `json:"depth" doc:"The root has 0."`
	Nanos    int64  `json:"cpu_ns" doc:"With that of the functions that it calls."`
}

// JobSteps returns the steps of a job with their figures.
func (c *Client) JobSteps(ctx context.Context, job string) (JobSteps, error) {
	return call[JobSteps](ctx, c, to("GET", "/jobs/{}/steps", job))
}

// Trends returns the figures of a job's pipeline over time.
func (c *Client) Trends(ctx context.Context, job string, p TrendParams) (Trends, error) {
	return call[Trends](ctx, c, to("GET", "/jobs/{}/trends", job).withQuery(p))
}

// FlameGraph profiles the CPU time of a running job.
func (c *Client) FlameGraph(ctx context.Context, job string, r FlameGraphRequest) (FlameGraph, error) {
	return call[FlameGraph](ctx, c, to("POST", "/jobs/{}/flame-graph", job).withBody(r))
}
