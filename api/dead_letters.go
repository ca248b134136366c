package api

import (
	"context"
	"regexp"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// A DeadLetter is a record that a job rejected.
type DeadLetter struct {
	Step   string    `json:"step" doc:"The source, step, operator or sink that rejected it."`
	Reason string    `json:"reason"`
	Record string    `json:"record" doc:"As the step got it."`
	Source string    `json:"source"`
	Split  string    `json:"split" doc:"The partition, file or address from which it was read."`
	Offset int64     `json:"offset"`
	Time   time.Time `json:"time" doc:"Its event time."`
	ID     string    `json:"id"`

	// Only the dead letters of Go jobs have these.
	Key    *string `json:"key,omitempty"`
	Stack  string  `json:"stack,omitempty"`
	Input  *int64  `json:"input,omitempty"`
	Change string  `json:"change,omitempty"`
}

// DeadLetterGroups summarizes the pending dead letters of a job.
type DeadLetterGroups struct {
	Pending int               `json:"pending" doc:"The number of all pending dead letters."`
	Groups  []DeadLetterGroup `json:"groups" nullable:"false" doc:"The 1000 largest groups, largest first."`
}

// A DeadLetterGroup counts the dead letters with one step and cause.
type DeadLetterGroup struct {
	Step  string `json:"step"`
	Cause string `json:"cause" doc:"The first line of the reason, without its quoted values and numbers."`
	Count int    `json:"count"`
}

// A DeadLetterFilter selects the pending dead letters that match all of its fields.
type DeadLetterFilter struct {
	IDs   []string `json:"ids,omitempty" doc:"Each must be pending."`
	Step  string   `json:"step,omitempty"`
	Cause string   `json:"cause,omitempty" doc:"As a group has it."`
}

// A DeadLettersRequest asks for a page of dead letters.
type DeadLettersRequest struct {
	DeadLetterFilter
	Offset int `json:"offset,omitempty" minimum:"0" doc:"How many to skip."`
	Limit  int `json:"limit,omitempty" minimum:"0" maximum:"1000" doc:"The default is 100."`
}

// DeadLetters is a page of pending dead letters.
type DeadLetters struct {
	Letters []DeadLetter `json:"letters" nullable:"false"`
	Total   int          `json:"total" doc:"How many match the filter."`
}

// A ReplayDeadLettersRequest says which dead letters to replay, and how.
type ReplayDeadLettersRequest struct {
	DeadLetterFilter
	All    bool    `json:"all,omitempty" doc:"Required if there is no filter."`
	Record *string `json:"record,omitempty" doc:"An edited record to replay in place of the stored one. It requires exactly one id."`
	At     string  `json:"at,omitempty" doc:"Another step of a flow at which the records enter."`
	Apart  bool    `json:"apart,omitempty" doc:"Let the records pass stateful steps of a flow, which start with empty state, and let old changes reach keyed sinks."`
}

// A DoneRequest names dead letters to mark as done.
type DoneRequest struct {
	IDs []string `json:"ids" required:"true" minItems:"1"`
}

// A DeadLetterOutcome is the result of replaying dead letters or of marking them as done.
type DeadLetterOutcome struct {
	Count   int      `json:"count" doc:"How many were replayed or marked."`
	Pending int      `json:"pending" doc:"How many are pending now, with those that were rejected again."`
	Stay    []string `json:"stay,omitempty" doc:"Why some could not be replayed."`

	Rejected string `json:"rejected,omitempty" doc:"If records were rejected again, the reason of the first."`
}

// DeadLetterGroups groups the pending dead letters of a job by step and cause.
func (c *Client) DeadLetterGroups(ctx context.Context, job string) (DeadLetterGroups, error) {
	return call[DeadLetterGroups](ctx, c, to("POST", "/jobs/{}/dead-letters/groups", job))
}

// DeadLetters lists pending dead letters of a job.
func (c *Client) DeadLetters(ctx context.Context, job string, r DeadLettersRequest) (DeadLetters, error) {
	return call[DeadLetters](ctx, c, to("POST", "/jobs/{}/dead-letters/list", job).withBody(r))
}

// ReplayDeadLetters replays pending dead letters, and waits until their output is committed.
func (c *Client) ReplayDeadLetters(ctx context.Context, job string, r ReplayDeadLettersRequest) (DeadLetterOutcome, error) {
	return call[DeadLetterOutcome](ctx, c, to("POST", "/jobs/{}/dead-letters/replay", job).withBody(r))
}

// MarkDeadLettersDone removes dead letters from the pending ones without replaying them.
func (c *Client) MarkDeadLettersDone(ctx context.Context, job string, r DoneRequest) (DeadLetterOutcome, error) {
	return call[DeadLetterOutcome](ctx, c, to("POST", "/jobs/{}/dead-letters/done", job).withBody(r))
}

// replayMark follows the name of a flow in that of the job that replays its dead letters.
const replayMark = ".replay-"

var replayName = regexp.MustCompile(regexp.QuoteMeta(replayMark) + `[0-9a-f]{8}$`)

// ReplayName returns the name of the job that replays dead letters of a flow, given a checksum of eight hex digits.
func ReplayName(flow, sum string) string { return flow + replayMark + sum }

// IsReplay reports whether a pipeline has such a name.
func IsReplay(p dataflow.Pipeline) bool { return replayName.MatchString(string(p)) }
