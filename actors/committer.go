package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the second phase of the two-phase commit, like Flink's global committer. Every subtask of a sink
// prepares its output at a barrier. When the checkpoint is complete, the job manager sends the handles of all that
// output to one committer actor, which makes it visible.
//
// Invariants:
//   - The epochs of a sink are committed one at a time, in the order of their requests. A later epoch's handles do not
//     include those of an earlier complete epoch, so none may be skipped.
//   - The job manager repeats a request until it is answered. A repeat never commits twice: it is dropped while its
//     epoch is queued, and answered again afterwards.
//
// The connector's Commit can block for as long as its system is down. It therefore runs in the background, so that the
// actor keeps dropping repeats and its mailbox stays short.

// Messages of the committer actor. Once the attempt has failed or is stopped, all are dropped.
//
//	message              from                   answer
//	committerOpened      subtask 0 of the sink  none
//	commitRequest        worker                 Events.Committed
//	checkpointCompleted  worker                 none
//	commitOutcome        background             Events.Committed, or a failure of the attempt
type (
	committerOpened struct {
		connector spi.Committer
		restored  dataflow.Epoch
	}
	commitRequest struct {
		epoch   dataflow.Epoch
		handles []dataflow.CommitHandle // owned by the receiver
	}
	checkpointCompleted struct{ epoch dataflow.Epoch }
	commitOutcome       struct {
		epoch    dataflow.Epoch
		result   string // for people to read
		bypassed int    // as spi.Failover reports it
		err      error
	}
)

// A committer is the actor that commits the output of one sink.
type committer struct {
	a       *Attempt
	subtask *subtaskActor // subtask 0 of the sink, which opens and closes the connector
	sink    dataflow.OperatorID
	pid     *actor.PID

	connector spi.Committer   // nil until it is opened
	completed dataflow.Epoch  // the newest epoch that is known to be complete
	queue     []commitRequest // the first one is being committed
	last      commitOutcome   // of the newest epoch that was committed
}

// send posts a message to the committer.
func (c *committer) send(msg any) { c.a.rt.system.Root.Send(c.pid, msg) }

// Receive implements actor.Actor.
func (c *committer) Receive(ctx actor.Context) {
	// Stop waits for this message before it closes the connector.
	if !c.a.beginWork() {
		return
	}
	defer c.a.work.Done()
	switch msg := ctx.Message().(type) {
	case committerOpened:
		c.connector, c.completed = msg.connector, msg.restored
	case commitRequest:
		c.enqueue(msg)
	case checkpointCompleted:
		// Only a new checkpoint proves that this cluster still owns the pipeline, which maintenance waits for.
		maintainer, ok := c.connector.(spi.Maintainer)
		if ok && msg.epoch > c.completed {
			c.completed = msg.epoch
			if err := guard(func() error { maintainer.Completed(msg.epoch); return nil }); err != nil {
				escalate(ctx, operatorError(c.sink, err))
			}
		}
	case commitOutcome:
		if msg.err != nil {
			escalate(ctx, operatorError(c.sink, msg.err))
			return
		}
		c.last, c.queue = msg, slices.Delete(c.queue, 0, 1)
		c.a.opts.Events.Committed(c.sink, msg.epoch, msg.result, msg.bypassed)
		c.startNext()
	}
}

// enqueue adds a request to the queue, unless it is a repeat.
func (c *committer) enqueue(r commitRequest) {
	switch {
	case c.connector == nil:
		return // the job manager repeats the request
	case r.epoch <= c.last.epoch:
		c.a.opts.Events.Committed(c.sink, r.epoch, c.last.result, c.last.bypassed)
		return
	case slices.ContainsFunc(c.queue, func(queued commitRequest) bool { return queued.epoch == r.epoch }):
		return
	}

	// A subtask's part lists all that it prepared since the last complete epoch that it knew of. So every handle that
	// is not newer than a committed epoch was committed with that epoch.
	if c.last.epoch > 0 {
		before := len(r.handles)
		r.handles = slices.DeleteFunc(r.handles, func(h dataflow.CommitHandle) bool { return h.Epoch <= c.last.epoch })
		if len(r.handles) < before {
			c.subtask.log.Warn("a commit repeats what an earlier one held",
				"operator", string(c.sink), "epoch", uint64(r.epoch), "handles", before-len(r.handles))
		}
	}
	slices.SortFunc(r.handles, func(a, b dataflow.CommitHandle) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Subtask, b.Subtask), cmp.Compare(a.Seq, b.Seq))
	})
	c.queue = append(c.queue, r)
	if len(c.queue) == 1 {
		c.startNext()
	}
}

// startNext commits the first request of the queue in the background, if there is one.
func (c *committer) startNext() {
	if len(c.queue) == 0 {
		return
	}
	next := c.queue[0]
	c.a.background(func(ctx context.Context) {
		outcome := commitOutcome{epoch: next.epoch}
		outcome.result, outcome.err = c.commit(jobmem.NewContext(ctx, c.subtask.memory(c.sink)), next)
		failover, ok := c.connector.(spi.Failover)
		if ok && outcome.err == nil && len(next.handles) > 0 {
			outcome.bypassed = failover.Bypassed()
		}
		c.send(outcome)
	})
}

// afterFailedCommit names the ways forward that every sink has after a permanent error.
const afterFailedCommit = "The checkpoint is kept, and weir run repeats the commit. To continue without this output, " +
	"rename the sink and use weir run -n --allow-lost-output"

// commit tries until it succeeds, the attempt is stopped, or the answer is final.
func (c *committer) commit(ctx context.Context, next commitRequest) (result string, err error) {
	if len(next.handles) == 0 {
		return "", nil
	}
	first := c.a.opts.CommitBackoff
	loop := retry.Policy{First: first, Max: max(64*first, time.Millisecond)}.Start(c.a.rt.clock)
	for {
		err := guard(func() (err error) {
			end := ctx
			if failpoint.Off(failpoint.Halt) {
				end = context.WithoutCancel(ctx)
			}
			result, err = c.connector.Commit(end, next.epoch, next.handles)
			return err
		})
		if err == nil || ctx.Err() != nil {
			return result, err
		}
		if errors.Is(err, spi.ErrStop) {
			return "", fmt.Errorf("epoch %d could not be committed, in try %d: %w. %s",
				next.epoch, loop.Try(), err, afterFailedCommit)
		}
		c.subtask.log.Warn("commit failed, will be tried again", "operator", string(c.sink), "epoch", uint64(next.epoch),
			"tries", loop.Try(), "pause", loop.Pause().String(), "err", err)
		c.a.opts.Events.CommitRetry(c.sink, next.epoch, loop.Try(), err)
		if err := loop.Wait(ctx); err != nil {
			return "", err
		}
	}
}
