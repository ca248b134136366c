package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file validates and records a user's request to replay dead letters, which are records that an operator has
// rejected. The job is suspended at a checkpoint, the letters are appended to the Raft log, and the next attempt gives
// them to their operators before any other row. Package fsm ensures that they are processed exactly once.
//
// A replay is refused if its letters could be lost, as when their operator has finished or does not exist.

// The letters of a replay are in one Raft entry and in each deployment, which limits their size.
const (
	MaxReplayLetters = 1000
	MaxReplayBytes   = 1 << 20 // of all records
)

func replayInfo(j *fsm.Job, p *fsm.Pipeline) ReplayInfo {
	r := j.Replay
	if r == nil {
		return ReplayInfo{}
	}
	return ReplayInfo{Number: r.Number, Letters: len(r.Letters), Pending: !j.Phase.Terminal() && r.Pending(p), By: r.By, At: time.UnixMicro(r.At).UTC()}
}

// Replay restarts a job from a checkpoint that it takes now, and gives the letters to their operators before any
// other row. It returns when that is recorded; Info.Replay tells when it is committed. by names the user.
func (r Records) Replay(ctx context.Context, name string, req ReplayRequest, by string) (dataflow.JobID, error) {
	j, err := r.findJob(name)
	if err != nil {
		return "", err
	}
	if err := validateReplay(req, j); err != nil {
		return "", err
	}
	c := &fsm.SetReplay{Job: j.ID, Follows: req.Follows, Letters: req.Letters, By: by, Overrides: req.Overrides}
	c.Request = fmt.Sprintf("%d-%016x", r.m.term, r.m.random.nextID())
	if err := c.Check(r.m.opts.Clock.Now().UnixMicro(), j, r.m.machine.pipeline(j.Pipeline)); err != nil {
		return "", err
	}
	return j.ID, r.appendWhileSuspended(ctx, j, fsm.Command{Replay: c}, func(from *checkpoint.Manifest) error {
		return canReplay(from, req.Letters)
	})
}

func validateReplay(req ReplayRequest, j *fsm.Job) error {
	bytes, g := 0, &j.Plan.Graph
	// A SQL job has one dead-letter queue for all its operators. In a Go job, each operator opts in.
	queue := g.Operator(model.QueueSink)
	isSQL := queue != nil && model.IsQueue(queue) && queue.Type != dataflow.DeadLetters
	corrected := 0
	for _, o := range slices.Concat(j.Overrides, req.Overrides) {
		corrected += len(o.Record)
	}
	for _, l := range req.Letters {
		bytes += len(l.Record)
		if l.ID == "" {
			return errors.New("a dead letter to replay has no id")
		}
		isNode := isSQL && l.From.Source != "" && g.Operator(l.Operator) != nil
		if !isNode && (isSQL || !l.Done) && !g.HasDeadLetters(l.Operator) {
			return fmt.Errorf("job %s has no operator %q with the option DeadLetters", j.ID, l.Operator)
		}
	}
	switch {
	case req.Cancel != (len(req.Letters) == 0):
		return errors.New("a replay has either letters or cancel")
	case len(req.Letters) > MaxReplayLetters || bytes > MaxReplayBytes:
		return fmt.Errorf("the replay has %d letters with %d bytes, and the limit is %d letters and %d bytes: send them in several replays", len(req.Letters), bytes, MaxReplayLetters, MaxReplayBytes)
	case req.Overrides != nil && corrected > MaxReplayBytes:
		return fmt.Errorf("a job keeps at most %d bytes of corrected records: send this one to the source", MaxReplayBytes)
	case !isSQL && !slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool { return g.HasDeadLetters(op.Name) }):
		return fmt.Errorf("job %s has no operator with the option DeadLetters", j.ID)
	case j.Phase.Terminal() || !req.Cancel && j.Phase != fsm.Running:
		return fmt.Errorf("job %s is %s: the dead letters of a Go job or a view go back into the job while it runs", j.ID, j.Phase)
	}
	return nil
}

// canReplay returns why an attempt that starts from a checkpoint could not take letters.
func canReplay(from *checkpoint.Manifest, letters []dataflow.Letter) error {
	if from == nil || len(letters) == 0 {
		return nil
	}
	if from.Origin != nil { // workers are told the epoch of the original, which says nothing about the replay
		return errors.New("the job has no checkpoint of its own yet: take one with weir checkpoint, and run the command again")
	}
	// An operator has ended if all its subtasks have.
	ended := map[dataflow.OperatorID]bool{}
	for i := range from.Parts {
		for op := range from.Parts[i].Operators {
			before, seen := ended[op]
			ended[op] = from.Parts[i].Finished && (before || !seen)
		}
	}
	for _, l := range letters {
		if ended[l.Operator] {
			return fmt.Errorf("the input of operator %q has ended, so it takes no more rows", l.Operator)
		}
	}
	return nil
}
