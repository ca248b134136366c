package model

import (
	"time"

	"github.com/weirstream/weir/dataflow"
)

// A Balance has the load of the task managers, and the moves that even it out.
type Balance struct {
	Nodes   []NodeLoad  `json:"nodes" nullable:"false" doc:"The task managers that take work."`
	Moves   []Move      `json:"moves" nullable:"false"`
	Pinned  []PinnedJob `json:"pinned,omitempty" doc:"Jobs that move only when they must."`
	StayPut bool        `json:"stay_put,omitempty" doc:"The job managers have --stay-put, so the moves do not happen."`
}

// A NodeLoad is the load of one task manager.
type NodeLoad struct {
	Node  string  `json:"node"`
	Load  float64 `json:"load" doc:"How many processors its subtasks keep busy, and 0.05 for each slot that a job uses."`
	Share float64 `json:"share" doc:"Its part of the whole load, in proportion to its slots."`
}

// A Move takes slots of a job from some task managers to others.
type Move struct {
	Job      dataflow.JobID    `json:"job"`
	Pipeline dataflow.Pipeline `json:"pipeline"`
	From     []string          `json:"from"`
	To       []string          `json:"to"`
	Bytes    int64             `json:"state_bytes" doc:"The state that changes its node."`
	Spreads  bool              `json:"spreads,omitempty" doc:"The job itself is uneven. Otherwise the load is the reason."`
	UnderWay bool              `json:"under_way,omitempty"`
	At       time.Time         `json:"at,omitzero" doc:"The earliest start, if the load stays as it is."`
}

// A PinnedJob is a job that balancing leaves where it is.
type PinnedJob struct {
	Job      dataflow.JobID    `json:"job"`
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Reason   string            `json:"reason"`
}
