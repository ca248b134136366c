package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// A StateRequest names state in a checkpoint of a job.
type StateRequest struct {
	Checkpoint dataflow.Epoch      `json:"checkpoint,omitempty" doc:"The default is the newest."`
	Operator   dataflow.OperatorID `json:"operator,omitempty" doc:"To get or export."`
	Key        *string             `json:"key,omitempty" doc:"To get, as on the command line. Without it, the broadcast state."`
	To         string              `json:"to,omitempty" doc:"The new Delta table to export to."`
}

// A StateCheckpoint says which checkpoint was read.
type StateCheckpoint struct {
	Pipeline dataflow.Pipeline    `json:"pipeline"`
	Epoch    dataflow.Epoch       `json:"epoch"`
	Kind     model.CheckpointKind `json:"kind"`
	Time     time.Time            `json:"time"`
}

// A StateListing describes the keyed state in a checkpoint.
type StateListing struct {
	Checkpoint StateCheckpoint `json:"checkpoint"`
	Operators  []OperatorState `json:"operators" nullable:"false"`
}

// OperatorState describes the state of one operator.
type OperatorState struct {
	Name   dataflow.OperatorID `json:"name"`
	Key    string              `json:"key" doc:"The type of its keys."`
	States []StateColumn       `json:"states"`
}

// A StateColumn describes one state, which is one column of an export.
type StateColumn struct {
	Name string `json:"name"`
	Kind string `json:"kind" doc:"One of value, map, list, window, timers and broadcast."`
	Type string `json:"type"`
}

// A KeyState is what an operator keeps for one key.
type KeyState struct {
	Checkpoint StateCheckpoint     `json:"checkpoint"`
	Operator   dataflow.OperatorID `json:"operator"`
	Key        json.RawMessage     `json:"key,omitempty" doc:"The key as it was understood."`
	Found      bool                `json:"found"`
	State      json.RawMessage     `json:"state,omitempty" doc:"An object with the states that the key has."`
	Windows    []json.RawMessage   `json:"windows,omitempty" doc:"Such an object for each pane, instead of state."`
}

// A StateExport describes a table that state was written to.
type StateExport struct {
	Checkpoint StateCheckpoint     `json:"checkpoint"`
	Operator   dataflow.OperatorID `json:"operator"`
	Rows       int64               `json:"rows"`
}

// ListState describes the operators with keyed state.
func (c *Client) ListState(ctx context.Context, job string, r StateRequest) (StateListing, error) {
	return call[StateListing](ctx, c, to("POST", "/jobs/{}/state/list", job).withBody(r))
}

// GetState returns the state of one key.
func (c *Client) GetState(ctx context.Context, job string, r StateRequest) (KeyState, error) {
	return call[KeyState](ctx, c, to("POST", "/jobs/{}/state/get", job).withBody(r))
}

// ExportState writes the state of an operator to a new Delta table.
func (c *Client) ExportState(ctx context.Context, job string, r StateRequest) (StateExport, error) {
	return call[StateExport](ctx, c, to("POST", "/jobs/{}/state/export", job).withBody(r))
}
