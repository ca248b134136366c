package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// namesFlowFile reports whether an argument of weir errors is a file, and not a job. A job may have the name of
// another file, such as its own executable.
func namesFlowFile(arg string) bool {
	if isFlow(arg) {
		return true
	}
	_, err := readFlow(arg)
	return err == nil
}

func (c *client) jobNamed(ctx context.Context, name string) (*jobmanager.Info, error) {
	if err := c.reach(ctx); err != nil {
		return nil, err
	}
	j, err := c.job(ctx, name)
	return &j, err
}

// jobWithLetters finds the job that a command names first. For a flow, it fetches the version that the job runs.
func (c *client) jobWithLetters(cmd *cobra.Command, args []string) (r refusedOf, ids []string, err error) {
	ids, params, err := afterFirst(cmd, args)
	if err != nil {
		return r, nil, err
	}
	j, err := c.jobNamed(cmd.Context(), args[0])
	if err != nil {
		return r, nil, err
	}
	if letterSink(j) != nil {
		if len(params) > 0 {
			return r, nil, fmt.Errorf("%s is a Go job, whose replay uses the parameters that it runs with: leave out what follows --", j.Pipeline)
		}
		return refusedOf{job: j}, ids, nil
	}
	file, err := c.api.Flow(cmd.Context(), string(j.ID))
	if err != nil {
		return r, nil, err
	}
	if file.Text == nil {
		return r, nil, fmt.Errorf("job %s has no dead-letter queue: set the option DeadLetters on its operators and call stream.WriteDeadLetters, or skip a record with weir errors skip", j.Pipeline)
	}
	if r.flow, err = flow.Parse("the flow of job "+string(j.Pipeline), file.Text); err != nil {
		return r, nil, err
	}
	r.params = r.flow.Given(j.Params)
	maps.Copy(r.params, params)
	return r, ids, nil
}

// letterSink returns the sink of stream.WriteDeadLetters, or nil.
func letterSink(j *jobmanager.Info) *dataflow.Connector {
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind == dataflow.KindSink && op.Type == dataflow.DeadLetters {
			return op.Connector
		}
	}
	return nil
}

// queue returns the sink that stores the dead letters.
func (r *refusedOf) queue() (stream.Sink, error) {
	if r.job == nil {
		return r.flow.Errors(r.params)
	}
	to := letterSink(r.job)
	if to.Own || to.Kind != delta.Kind && (to.Format != "json" || to.Kind != kafka.Kind && to.Kind != files.Kind) {
		return stream.Sink{}, fmt.Errorf("job %s writes its dead letters to a %s sink with the format %q, which weir errors cannot read: use a Delta table, or a Kafka topic or a folder with the format json", r.job.Pipeline, to.Kind, to.Format)
	}
	return stream.Sink{Kind: to.Kind, Options: to.Options}, nil
}

// replayableIn returns those of some letters that a Go job can take back, and a sentence for each kind that stays.
func replayableIn(j *jobmanager.Info, some []flow.Refusal) (can []flow.Refusal, stay []string) {
	left := map[[2]string]int{} // by operator and reason
	for _, x := range some {
		switch {
		case !j.Plan.Graph.HasDeadLetters(dataflow.OperatorID(x.Step)):
			left[[2]string{x.Step, "the job no longer has an operator of that name with the option DeadLetters"}]++
		case x.Input == nil:
			left[[2]string{x.Step, "they are timers, or rows that JSON cannot represent exactly"}]++
		case len(x.Record) > jobmanager.MaxReplayBytes:
			left[[2]string{x.Step, fmt.Sprintf("each is larger than %d bytes", jobmanager.MaxReplayBytes)}]++
		default:
			can = append(can, x)
		}
	}
	for why, n := range left {
		stay = append(stay, fmt.Sprintf("dead letters of %q stay pending (%d), because %s: deal with them yourself, then use weir errors done", why[0], n, why[1]))
	}
	slices.Sort(stay)
	return can, stay
}

func letterOf(x flow.Refusal) (dataflow.Letter, error) {
	l := dataflow.Letter{ID: x.ID, Operator: dataflow.OperatorID(x.Step), Time: x.Time.UnixMicro(), Done: x.Reason == flow.Done}
	if l.Done {
		return l, nil
	}
	l.Input, l.Record = int(*x.Input), x.Record
	for ; x.Change != "" && l.Change.String() != x.Change; l.Change++ {
		if l.Change == dataflow.Delete {
			return l, fmt.Errorf("dead letter %s has the unknown change %q", x.ID, x.Change)
		}
	}
	return l, nil
}

// replayInJob sends letters back into a running Go job in the order of their event times, in as many replays as
// the limits require, and waits for the commit of each.
func (c *client) replayInJob(ctx context.Context, j *jobmanager.Info, some []flow.Refusal) error {
	// In both cases the queue may still get marks that were not read.
	if j.Replay.Pending {
		return fmt.Errorf("the previous replay of %s is not committed yet: wait for the job's next checkpoint, or cancel it with weir errors replay %[1]s --cancel", j.Pipeline)
	}
	if j.Phase != fsm.Running {
		return fmt.Errorf("job %s is %s: the dead letters of a Go job go back into the job while it runs", j.ID, j.Phase)
	}
	some = slices.Clone(some)
	slices.SortStableFunc(some, func(a, b flow.Refusal) int { return a.Time.Compare(b.Time) })
	for follows := j.Replay.Number; len(some) > 0; follows++ {
		req, bytes := jobmanager.ReplayRequest{Follows: follows}, 0
		for ; len(some) > 0 && len(req.Letters) < jobmanager.MaxReplayLetters; some = some[1:] {
			l, err := letterOf(some[0])
			if err != nil {
				return err
			}
			if bytes += len(l.Record); bytes > jobmanager.MaxReplayBytes {
				break
			}
			req.Letters = append(req.Letters, l)
		}
		err := c.during(fmt.Sprintf("processing %d dead letters in job %s", len(req.Letters), j.ID), func() error {
			if _, err := c.api.ReplayLetters(ctx, string(j.ID), req); err != nil {
				return err
			}
			return c.awaitReplay(ctx, j.ID, follows+1)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitReplay waits until the output of a replay is committed. It asks for a checkpoint, which may otherwise be
// far away.
func (c *client) awaitReplay(ctx context.Context, id dataflow.JobID, number int) error {
	said, taken := "", false
	for {
		j, err := c.job(ctx, string(id))
		if err != nil {
			return err
		}
		switch {
		case j.Phase == fsm.Failed || j.Phase == fsm.Canceled:
			return fmt.Errorf("%s is %s: %s: the dead letters that it did not replay are still pending", id, j.Phase, firstLine(j.Reason))
		case j.Replay.Number == number+1 && j.Replay.Letters == 0:
			return errors.New("the replay was canceled, and its dead letters are still pending")
		case j.Replay.Number > number || !j.Replay.Pending:
			return nil
		case j.Phase == fsm.Running && !taken:
			_, err := c.api.TakeCheckpoint(ctx, string(id))
			taken = err == nil // a failure shows in the job
		}
		if n := len(j.Failures); n > 0 && j.Failures[n-1].Last.After(j.Replay.At) && firstLine(j.Failures[n-1].Reason) != said {
			said = firstLine(j.Failures[n-1].Reason)
			c.said.Linef("job %s failed and is restarting (weir errors replay %[1]s --cancel withdraws the replay): %s", id, said)
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return err
		}
	}
}

// cancelReplay withdraws the replay of a Go job that no checkpoint contains yet.
func (c *client) cancelReplay(ctx context.Context, args []string) error {
	if len(args) > 1 || namesFlowFile(args[0]) {
		return errors.New("--cancel takes only the name of a Go job, and withdraws its whole replay: the replay of a flow is a job that weir cancel ends")
	}
	j, err := c.jobNamed(ctx, args[0])
	if err != nil {
		return err
	}
	_, err = c.api.ReplayLetters(ctx, string(j.ID), jobmanager.ReplayRequest{Follows: j.Replay.Number, Cancel: true})
	return c.done(err, "the replay is canceled, and its %d dead letters are still pending", j.Replay.Letters)
}
