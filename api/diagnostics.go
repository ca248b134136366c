package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// Why says what an operator waits for.
type Why struct {
	HotKey  bool     `json:"hot_key" doc:"Whether HotKeys has a key to name."`
	Reasons []string `json:"reasons"`
}

// HotKeys names the keys that most rows of a subtask have.
type HotKeys struct {
	Keys []string `json:"keys" nullable:"false" doc:"One sentence for each key."`
}

// A Sample has rows that pass between two operators.
type Sample struct {
	Rows []string `json:"rows" nullable:"false" doc:"Each row as JSON text, without the secrets that the nodes know."`
}

// The headers of a response with a Log.
const (
	LogJobHeader     = "Weir-Job"
	LogAfterHeader   = "Weir-After"
	LogOverHeader    = "Weir-Over"
	LogWarningHeader = "Weir-Warning"
)

// A Log is a part of the log of a job or a task. Text is the body of the response, and the rest is in its headers.
type Log struct {
	Text     string
	Job      dataflow.JobID // empty for a task
	After    string         // the parameter After for the lines that follow
	Over     bool           // the job or the task has ended
	Warnings []string       // each names a node whose lines may be missing
}

// DefaultLogTail is how many lines JobLog returns if it is given neither Tail nor After.
const DefaultLogTail = 5000

// JobLogParams are the parameters of JobLog.
type JobLogParams struct {
	Tail  *int   `query:"tail" minimum:"-1" doc:"How many of the newest lines, or -1 for all. The default is 5000, or all with after."`
	Node  string `query:"node" doc:"Only the lines of this node."`
	After string `query:"after" doc:"The header Weir-After of the previous response, for the lines that follow it."`
	Wait  int    `query:"wait" minimum:"0" maximum:"30" doc:"With after: how many seconds to wait for a new line or the end of the job."`
}

// The duration of a CPU profile.
const (
	DefaultProfileDuration = 10 * time.Second
	MaxProfileDuration     = 5 * time.Minute
)

// A ProfileRequest is the optional body of Profile.
type ProfileRequest struct {
	Kinds    []string      `json:"kinds,omitempty" doc:"Any of cpu, heap and goroutine. The default is all."`
	Duration time.Duration `json:"duration_ns,omitempty" doc:"Of the CPU profile: 10 s by default, and at most 5 min."`
	Node     string        `json:"node,omitempty" doc:"The default is all nodes that run the job."`
}

// Profiles are the profiles of a job.
type Profiles struct {
	Job      dataflow.JobID    `json:"jobid"`
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Nodes    []NodeProfiles    `json:"nodes"`
}

// NodeProfiles are the profiles from one node.
type NodeProfiles struct {
	Node     string            `json:"node"`
	Profiles map[string][]byte `json:"profiles,omitempty" doc:"By kind, in pprof's format."`
	Shared   bool              `json:"shared,omitempty" doc:"They are of the task manager's process, and include its other work."`
	Error    string            `json:"error,omitempty" doc:"Why some or all are missing."`
}

// Err returns the errors of the nodes in one line, or nil if there are none.
func (p Profiles) Err() error {
	var failures []string
	for _, n := range p.Nodes {
		if n.Error != "" {
			failures = append(failures, fmt.Sprintf("node %s: %s", n.Node, n.Error))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return errors.New(strings.Join(failures, "; "))
}

// Why says what an operator waits for.
func (c *Client) Why(ctx context.Context, job, operator string) (Why, error) {
	return call[Why](ctx, c, to("GET", "/jobs/{}/operators/{}/why", job, operator))
}

// HotKeys names the hot keys of an operator.
func (c *Client) HotKeys(ctx context.Context, job, operator string) (HotKeys, error) {
	return call[HotKeys](ctx, c, to("POST", "/jobs/{}/operators/{}/hotkeys", job, operator))
}

// SampleEdge returns up to ten rows that pass from one operator to another within five seconds.
func (c *Client) SampleEdge(ctx context.Context, job, from, into string) (Sample, error) {
	return call[Sample](ctx, c, to("POST", "/jobs/{}/edges/{}/{}/sample", job, from, into))
}

// JobLog returns lines of a job's log from all nodes, merged by time.
func (c *Client) JobLog(ctx context.Context, job string, p JobLogParams) (Log, error) {
	return c.log(ctx, to("GET", "/jobs/{}/log", job).withQuery(p))
}

// Profile profiles the processes of a running job.
func (c *Client) Profile(ctx context.Context, job string, r ProfileRequest) (Profiles, error) {
	return call[Profiles](ctx, c, to("POST", "/jobs/{}/profiles", job).withBody(r))
}

func (c *Client) log(ctx context.Context, r request) (Log, error) {
	resp, err := c.send(ctx, r)
	h := resp.header
	return Log{string(resp.body), dataflow.JobID(h.Get(LogJobHeader)), h.Get(LogAfterHeader), h.Get(LogOverHeader) == "true", h.Values(LogWarningHeader)}, err
}
