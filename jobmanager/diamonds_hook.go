package jobmanager

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file connects one job's driver to the protocol that keeps materialized views consistent across jobs.
//
// A diamond is a view that depends on one table through several paths. For example, orders feeds the views paid and
// shipped, and a third view joins those two. It is consistent only if both inputs stem from the same version of orders.
// The jobs therefore checkpoint in rounds: a shared board (diamonds.go, package rounds) gives each checkpoint a target
// version for each source, and the source reads exactly up to it before the barrier.
//
// The job's state machine knows nothing of other jobs. So after each of its steps, this hook passes the positions of
// sources and the results of views on to the board, and fills the board's decisions into the step's effects before they
// are carried out.
//
// Invariants:
//   - All nodes that one step deploys get the same targets.
//   - The targets of a checkpoint are in the Raft command that opens its epoch, so a new leader can repeat them.
//   - Reports count only if they come from the running attempt, and from a node that it still runs on.

// A roundsHook connects one job with the rounds of the cluster. It is confined to the goroutine of the job's driver.
type roundsHook struct {
	*diamonds
	d       *driver
	attempt dataflow.Attempt // the one that the board has as running, or 0
}

// isStaleRequest reports whether an event asks for a round's checkpoint although an epoch has been opened since.
func (e *roundsHook) isStaleRequest(ev job.Event) (outdated bool) {
	read, _ := ev.(job.InputRead)
	if read.Round {
		e.update(func() { outdated = !e.board.Notified(e.d.id) })
	}
	return outdated
}

// afterStep is called after the job has handled an event. It returns the effects with targets filled in. ev is nil when
// the driver exits.
func (e *roundsHook) afterStep(ev job.Event, effects []job.Effect) []job.Effect {
	if e.m.opts.Views == nil || e.m.ctx.Err() != nil && ev == nil {
		return effects
	}
	var attempt dataflow.Attempt
	if ev != nil && e.d.Runs() && !e.d.Over() {
		attempt = e.d.Attempt()
	}
	if attempt != e.attempt || ev == nil {
		e.attempt = attempt
		e.update(e.setAttempt)
	}
	if msg, ok := ev.(job.Message); ok && attempt != 0 && msg.Target().Attempt == attempt {
		e.handleMessage(msg.Message)
	}
	var deploy control.Deploy // the last one, whose targets serve all nodes of its attempt
	for i, effect := range effects {
		switch effect := effect.(type) {
		case job.Send:
			if next, ok := effect.Message.(control.Deploy); ok {
				next.Targets = deploy.Targets
				if next.Attempt != deploy.Attempt {
					next.Targets = e.deployTargets(&next)
				}
				deploy, effects[i] = next, job.Send{Message: next}
			}
		case job.Append:
			open := effect.Command.Open
			if open != nil {
				e.update(func() { open.Targets = e.nextTargets() })
			}
			phase := effect.Command.Phase
			// Ending a job makes the log forget old jobs. Those in a diamond must stay, because their views are in the
			// graph.
			if phase != nil && phase.Phase.Terminal() {
				e.update(func() {
					if !e.hasGraph(e.d.id, e.d.Graph()) {
						e.loadGraph()
					}
					phase.Spare = append(phase.Spare, e.board.Members()...)
				})
			}
		}
	}
	return effects
}

// setAttempt tells the board that the job's attempt has started or ended. mu is held.
func (e *roundsHook) setAttempt() {
	id := e.d.id
	if e.attempt == 0 && !e.board.Outside(id) || !e.hasGraph(id, e.d.Graph()) {
		e.loadGraph()
	}
	e.board.SetAttempt(id, e.attempt != 0, e.d.Targets())
	e.running[id] = e.d
	if e.attempt == 0 {
		delete(e.running, id)
	}
	if !e.board.Outside(id) {
		e.scheduleViewReads()
	}
}

// nextTargets returns the targets for the epoch that the job opens. mu is held.
func (e *roundsHook) nextTargets() progress.Targets {
	if e.attempt == 0 {
		return e.d.Targets()
	}
	if e.enabled != e.supported() {
		e.loadGraph()
		e.scheduleViewReads()
	}
	return e.board.Open(e.d.id, e.d.Coordinator().Retries())
}

func (e *roundsHook) handleMessage(msg control.Message) {
	switch m := msg.(type) {
	case control.Report:
		e.handleTables(m.Node, m.Tables)
	case control.TablesChanged:
		e.handleTables(m.Node, &m.Tables)
	}
}

func (e *roundsHook) handleTables(node string, tables *control.Tables) {
	if tables == nil || !e.d.chain.runsOn(node) {
		return
	}
	e.update(func() {
		for _, read := range tables.Reads {
			// A reader stops looking at the table's log when its buffer is full, so a notice may have a newer version.
			if read.Governed() {
				read.Gate.Newest = max(read.Gate.Newest, read.Heard.Version)
			}
			e.board.SetGate(e.d.id, string(read.Source), read.Gate)
		}
		for _, w := range tables.Writes {
			if w.Progress == nil {
				continue
			}
			result := *w.Progress
			// A later version without a later epoch is a compaction, which has the same rows.
			if w.Version > result.Version && e.isNewest(e.d.pipeline, result.Epoch) {
				result.Version = w.Version
			}
			e.board.SetResult(e.d.id, string(w.Sink), result)
		}
		e.board.AddOtherCommits(e.d.id, func(id dataflow.JobID, epoch uint64) bool {
			j := e.m.machine.job(id)
			return j != nil && e.isNewest(j.Pipeline, epoch)
		})
	})
}
