package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// A ChangeKind says what a Change is about. Later versions may add kinds.
type ChangeKind string

// The kinds of changes, with the fields that each one has.
const (
	JobChanged         ChangeKind = "job"         // Job, Pipeline, Attempt, State
	CheckpointComplete ChangeKind = "checkpoint"  // Job, Pipeline, Epoch
	TaskManagerChanged ChangeKind = "taskmanager" // Node, State
	RunChanged         ChangeKind = "run"         // DAG, Run, State
	TaskChanged        ChangeKind = "task"        // DAG, Run, Task, Try, State
	ProjectChanged     ChangeKind = "project"     // a project has a new record
	DeploymentChanged  ChangeKind = "deployment"  // an apply has reported its progress
	LeaderChanged      ChangeKind = "leader"      // Node; a Reload follows
	Reload             ChangeKind = "reload"      // earlier changes are not available: read again what you show
	Heartbeat          ChangeKind = "heartbeat"   // nothing has changed for HeartbeatInterval

	LineageFigures ChangeKind = "lineage" // Lineage; only if ChangeParams asks for it
	StepFigures    ChangeKind = "steps"   // Steps; likewise
)

// HeartbeatInterval is the longest time between two events of a stream.
const HeartbeatInterval = 15 * time.Second

// Removed is the State of a job, task manager or run that the cluster no longer lists.
const Removed = "removed"

// EventStream is the media type of server-sent events.
const EventStream = "text/event-stream"

// A Change is an event of the stream of changes. It has names, states and figures, and no rows.
type Change struct {
	ID       string            `json:"id" doc:"The value for Last-Event-ID to continue after this event."`
	Kind     ChangeKind        `json:"kind" doc:"One of job, checkpoint, taskmanager, run, task, project, deployment, leader, reload, heartbeat, lineage and steps."`
	Job      dataflow.JobID    `json:"job,omitempty"`
	Pipeline dataflow.Pipeline `json:"pipeline,omitempty"`
	Attempt  dataflow.Attempt  `json:"attempt,omitempty"`
	Epoch    dataflow.Epoch    `json:"epoch,omitempty"`
	Node     string            `json:"node,omitempty" doc:"The task manager, or the address of the new leader."`
	DAG      string            `json:"dag,omitempty"`
	Run      string            `json:"run,omitempty"`
	Task     string            `json:"task,omitempty"`
	Try      int               `json:"try,omitempty"`
	State    string            `json:"state,omitempty" doc:"A phase, or ready, drained or silent for a task manager, or removed."`
	Lineage  *Lineage          `json:"lineage,omitempty"`
	Steps    *JobSteps         `json:"steps,omitempty"`
}

// ChangeParams ask for events with current figures, beside the changes.
type ChangeParams struct {
	Lineage bool   `query:"lineage" doc:"Also send the lineage graph: at once, then every 2 to 10 seconds, and soon after a change."`
	Job     string `query:"job" doc:"Also send the steps of this job, or of the newest job of this pipeline: at once, then every 2 seconds."`
}

// maxEventBytes is the longest event that a stream reads.
const maxEventBytes = 64 << 20

// A ChangeStream reads the changes of a cluster. One goroutine at a time may use it.
type ChangeStream struct {
	client *Client
	ctx    context.Context
	params ChangeParams
	lastID string

	events *events // nil while it is not connected
}

// Changes opens the stream of changes after the one with an id. Without an id, the stream begins with a Reload. It
// lasts until ctx ends or it is closed.
func (c *Client) Changes(ctx context.Context, after string) (*ChangeStream, error) {
	return c.ChangesWith(ctx, after, ChangeParams{})
}

// ChangesWith is Changes for a stream that also has figures.
func (c *Client) ChangesWith(ctx context.Context, after string, p ChangeParams) (*ChangeStream, error) {
	s := &ChangeStream{client: c, ctx: ctx, params: p, lastID: after}
	if err := s.connect(); err != nil {
		return nil, err
	}
	return s, nil
}

// reconnectPause is the time between the loss of a connection and the next attempt.
const reconnectPause = 250 * time.Millisecond

func (s *ChangeStream) connect() (err error) {
	r := to("GET", "/events").withQuery(s.params)
	r.header = http.Header{"Last-Event-Id": {s.lastID}}
	s.events, err = s.client.openEvents(s.ctx, r)
	return err
}

// Next waits for the next change, and skips heartbeats. If the connection is lost, it connects to any job manager and
// continues. It fails when the context ends or a job manager refuses the stream, as it does for a revoked token.
func (s *ChangeStream) Next() (Change, error) {
	for {
		if s.events == nil {
			if err := clock.Sleep(s.ctx, clock.Wall(), reconnectPause); err != nil {
				return Change{}, err
			}
			if err := s.connect(); errors.Is(err, Unavailable) || errors.Is(err, NoResponse) || errors.Is(err, Unreachable) {
				continue
			} else if err != nil {
				return Change{}, err
			}
		}
		var change Change
		err := s.events.read(&change)
		if errors.Is(err, io.EOF) {
			s.Close()
			continue
		}
		if err != nil {
			return Change{}, err
		}
		if s.lastID = change.ID; change.Kind != Heartbeat {
			return change, nil
		}
	}
}

// Close closes the connection. To interrupt Next from another goroutine, end the stream's context instead.
func (s *ChangeStream) Close() {
	if s.events != nil {
		s.events.disconnect()
		s.events = nil
	}
}
