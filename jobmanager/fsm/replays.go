package fsm

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// This file records the replay of dead letters in the Raft log. A dead letter is a record that an operator has
// rejected, and a replay sends such records back to the operators of a job.
//
// Each replay is processed exactly once. It is recorded while no attempt runs, with the last opened epoch as After. An
// attempt that restores an epoch up to After processes the letters before its first barrier. So every later checkpoint
// contains them, and an attempt that restores one of those does not process them again.
//
// A job has one replay at a time: the next one is refused until the output of the previous one is committed.

// A Replay is the newest set of dead letters that a user has sent back to a job.
type Replay struct {
	Number  int               `json:"number"` // counts the job's replays, from 1
	Request string            `json:"request"`
	After   dataflow.Epoch    `json:"after"`
	Letters []dataflow.Letter `json:"letters,omitempty"` // none: it was canceled
	By      string            `json:"by,omitempty"`
	At      int64             `json:"at_us"`
}

// SetReplay records a replay for a suspended job. Without letters, it cancels the one that no checkpoint has yet.
type SetReplay struct {
	Job dataflow.JobID `json:"job"`
	// Follows is the number of the replay whose results the user has seen in the dead-letter queue. Of two users
	// who saw the same pending letters, only one can replay them.
	Follows int               `json:"follows"`
	Request string            `json:"request"` // identifies the request, so that a repeated entry is ignored
	Letters []dataflow.Letter `json:"letters,omitempty"`
	By      string            `json:"by,omitempty"`

	// Overrides are the corrections of letters, which the job keeps.
	Overrides []dataflow.Override `json:"overrides,omitempty"`
}

// maxMarkDelay is how long a dead-letter queue may hide the committed marks which say that letters were replayed. Kafka
// hides them behind an open transaction of another producer, for at most 15 minutes by default.
const maxMarkDelay = 15 * time.Minute

// Due returns the letters that an attempt must process if it restores an epoch. r may be nil.
func (r *Replay) Due(restored dataflow.Epoch) []dataflow.Letter {
	if r == nil || restored > r.After {
		return nil
	}
	return r.Letters
}

// afterCopy returns r as it is when an epoch has been copied, as for a savepoint of a job that is restarting. The
// copy contains the letters only if the original does. r may be nil.
func (r *Replay) afterCopy(original, copied dataflow.Epoch) *Replay {
	if r.Due(original) == nil {
		return r
	}
	moved := *r
	moved.After = copied
	return &moved
}

// Pending reports whether the output of the replay is not committed yet. r may be nil.
func (r *Replay) Pending(p *Pipeline) bool {
	return r != nil && len(r.Letters) > 0 && !slices.ContainsFunc(p.Epochs, func(e EpochRecord) bool { return e.Epoch > r.After && e.Finished })
}

// Check returns why c cannot be applied to a job at a time, or nil.
func (c *SetReplay) Check(at int64, j *Job, p *Pipeline) error {
	var last Replay
	if j.Replay != nil {
		last = *j.Replay
	}
	switch cancels := len(c.Letters) == 0; {
	case c.Follows != last.Number:
		return errors.New("another replay ran in the meantime: run the command again")
	case cancels && (len(last.Letters) == 0 || p.Completed > last.After):
		return errors.New("there is no replay to cancel: none was requested, or a checkpoint already contains it")
	case cancels:
		return nil
	case last.Pending(p):
		return errors.New("the previous replay is not committed yet: wait for the job's next checkpoint, or cancel it with weir errors replay --cancel")
	}
	// A letter of the previous replay may still look pending to the user. Replaying it again would duplicate its
	// output.
	recent := map[string]bool{}
	for _, l := range last.Letters {
		recent[l.ID] = at-last.At < maxMarkDelay.Microseconds()
	}
	for _, l := range c.Letters {
		if recent[l.ID] {
			return fmt.Errorf("dead letter %s is named twice, or was in the previous replay and the queue does not show that yet: list the dead letters again", l.ID)
		}
		recent[l.ID] = true
	}
	return nil
}

func (m *Machine) setReplay(at int64, c *SetReplay) Result {
	j := m.s.Jobs[c.Job]
	switch {
	case j == nil:
		return Result{Err: fmt.Errorf("there is no job %s", c.Job)}
	case j.Replay != nil && j.Replay.Request == c.Request:
		return Result{} // a repeated entry
	case j.Phase != Suspended:
		return Result{Err: fmt.Errorf("job %s became %s in the meantime: run the command again", j.ID, j.Phase)}
	}
	p := m.s.Pipelines[j.Pipeline]
	if err := c.Check(at, j, p); err != nil {
		return Result{Err: err}
	}
	// The job's earlier corrections of these letters are removed. A job that failed permanently may have left one.
	replaced := c.Letters
	if len(c.Letters) == 0 {
		replaced = j.Replay.Letters
	}
	j.Overrides = append(slices.DeleteFunc(slices.Clone(j.Overrides), func(o dataflow.Override) bool {
		return slices.ContainsFunc(replaced, func(l dataflow.Letter) bool { return l.ID == o.Letter })
	}), c.Overrides...)
	j.Replay = &Replay{Number: c.Follows + 1, Request: c.Request, After: p.Epoch, Letters: c.Letters, By: c.By, At: at}
	return Result{}
}
