package api

import (
	"time"

	"github.com/weirstream/weir/internal/model"
)

// StoreRequests counts the requests that a job has made of object stores.
type StoreRequests = model.StoreRequests

// Billing has what the cost of a project's jobs depends on in a cluster.
type Billing struct {
	Checkpoints bool          `json:"checkpoints,omitempty" doc:"The checkpoint store charges for requests."`
	Lake        bool          `json:"lake,omitempty" doc:"The store of the lake charges for requests."`
	Interval    time.Duration `json:"checkpoint_interval_ns,omitempty" doc:"Of jobs that set none."`
}

// A ProjectCost has the cost of the requests that the jobs of a project make of object stores.
type ProjectCost struct {
	Jobs  []JobCost `json:"jobs" nullable:"false" doc:"The most expensive first."`
	Total Cost      `json:"total"`
}

// A JobCost has the cost of one job.
type JobCost struct {
	Job      string        `json:"job"`
	Interval time.Duration `json:"checkpoint_interval_ns" doc:"It is negative if checkpoints are only on demand."`
	Cost
}

// A Cost is in dollars a month, at the list prices of S3 Standard.
type Cost struct {
	Idle     float64  `json:"idle_dollars" doc:"Expected without input."`
	Busy     float64  `json:"busy_dollars" doc:"Expected if every table changes in every checkpoint."`
	Measured *float64 `json:"measured_dollars,omitempty" doc:"From the last 10 to 20 minutes, after the first."`
}
