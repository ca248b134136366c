package jobmanager

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/balance"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/stream/spi"
)

// This file balances the task managers. It gives package balance the load of all jobs, and sends the moves that are due
// to their drivers.
//
// Invariants:
//   - A node takes part in one move at a time, so that a node that joins is not overrun.
//   - A plan sees a job that is moving as if it had arrived, so the same gap is not filled twice.

const (
	balanceEvery = time.Second
	// previewAhead lets users see the moves of jobs that only wait for more nodes to join.
	previewAhead = 5 * time.Second
)

// A mover plans and starts the moves of one leader.
type mover struct {
	m *Manager

	mu       sync.Mutex // guards all below; it is taken before the Manager's lock and those of statuses
	balancer balance.Balancer
	moving   map[dataflow.JobID]balance.Scheduled
}

func (b *mover) run(ctx context.Context) {
	c := b.m.opts.Clock
	for clock.Sleep(ctx, c, clock.InStep(c, balanceEvery)) == nil {
		b.mu.Lock()
		b.startDue(ctx)
		b.mu.Unlock()
	}
}

// startDue starts the moves whose time has come. b.mu is held.
func (b *mover) startDue(ctx context.Context) {
	nodes, now := b.nodes(), b.m.opts.Clock.Now()
	if len(nodes) < 2 { // a single node does not pay for looking at its jobs
		b.balancer = balance.Balancer{}
		return
	}
	jobs, _ := b.jobs(now)
	var occupied []string
	for _, move := range b.moving {
		occupied = append(occupied, move.Nodes()...)
	}
	isOccupied := func(node string) bool { return slices.Contains(occupied, node) }
	for _, move := range b.balancer.Schedule(now, nodes, jobs) {
		if now.Before(move.At) || slices.ContainsFunc(move.Nodes(), isOccupied) {
			continue
		}
		id := dataflow.JobID(move.Job)
		b.moving[id], occupied = move, append(occupied, move.Nodes()...)
		b.m.wg.Go(func() {
			// The driver logs a move that fails, and then says that the job must wait.
			_, _ = b.m.askDriver(ctx, id, func(request int) job.Event { return job.Move{ID: request, Slots: move.Slots()} })
			b.awaitArrival(ctx, id)
			b.mu.Lock()
			defer b.mu.Unlock()
			delete(b.moving, id)
		})
	}
}

// awaitArrival waits until a job runs again after its handover. The answer to a Move comes before that.
func (b *mover) awaitArrival(ctx context.Context, id dataflow.JobID) {
	const poll, polls = 250 * time.Millisecond, 240 // a job that cannot start must not block its nodes for good
	for range polls {
		d, err := b.m.driver(id)
		if err != nil || clock.Sleep(ctx, b.m.opts.Clock, poll) != nil {
			return
		}
		arrived, _ := d.status.balanceJob(id, b.m.opts.Clock.Now())
		if len(arrived.Parts) > 0 {
			return
		}
	}
}

func (b *mover) nodes() (all []balance.Node) {
	for _, n := range b.m.Nodes() {
		if !n.Drained && n.Slots > 0 {
			all = append(all, balance.Node{Name: n.Name, Slots: n.Slots, Slowdown: n.Load})
		}
	}
	return all
}

// jobs returns the jobs that run or move, and why some of them never move. b.mu is held.
func (b *mover) jobs(now time.Time) (all []balance.Job, pinned map[dataflow.JobID]string) {
	b.m.mu.Lock()
	drivers := maps.Clone(b.m.mu.drivers)
	b.m.mu.Unlock()
	pinned = map[dataflow.JobID]string{}
	for _, id := range slices.Sorted(maps.Keys(drivers)) {
		j, why := drivers[id].status.balanceJob(id, now)
		move, moves := b.moving[id]
		if moves {
			j.Parts, j.Stays = move.Parts, true
		} else if why != "" {
			pinned[id] = why
		}
		all = append(all, j)
	}
	return all, pinned
}

// balanceJob returns the job as package balance sees it, and why it never moves.
func (v *statusView) balanceJob(id dataflow.JobID, now time.Time) (j balance.Job, pinned string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.standing
	j = balance.Job{Name: string(id), Parts: map[string]balance.Part{}, Avoid: s.Avoid}
	// A job whose checkpoints fail could not complete a handover.
	j.Stays = s.Stays != "" || !v.steady || v.trouble != "" || now.Before(s.MoveAt)
	for _, p := range s.Placed {
		j.Parts[p.Node] = v.load.Part(p.Subtasks, s.Slots[p.Node])
	}
	for _, stat := range v.stats {
		j.StateBytes = max(j.StateBytes, stat.Bytes)
	}
	return j, s.Stays
}

// isOnNode reports whether a source has its input on the node that runs it.
func (m *Manager) isOnNode(c dataflow.Connector) bool {
	if m.opts.Runtime == nil {
		return false
	}
	source, ok := m.opts.Runtime.Source(c.Kind).(spi.NodeBound)
	return ok && source.NodeBound(c)
}

// writesOnNode reports whether a sink has its output on the node that runs it.
func (m *Manager) writesOnNode(c dataflow.Connector) bool {
	sink, ok := m.opts.Sinks[c.Kind].(spi.NodeBound)
	return ok && sink.NodeBound(c)
}

// Balance returns the load of the task managers, and the moves that are under way or planned.
func (m *Manager) Balance() model.Balance {
	b := &m.mover
	b.mu.Lock()
	defer b.mu.Unlock()
	now, nodes := m.opts.Clock.Now(), b.nodes()
	jobs, pinned := b.jobs(now.Add(previewAhead))
	out := model.Balance{StayPut: m.opts.StayPut, Nodes: []model.NodeLoad{}, Moves: []model.Move{}}
	for i, load := range balance.Loads(nodes, jobs) {
		out.Nodes = append(out.Nodes, model.NodeLoad{Node: nodes[i].Name, Load: load.Load, Share: load.Share})
	}
	pipelineOf := func(id dataflow.JobID) dataflow.Pipeline {
		j := m.machine.job(id)
		if j == nil {
			return ""
		}
		return j.Pipeline
	}
	byTime := func(x, y balance.Scheduled) int { return cmp.Or(x.At.Compare(y.At), cmp.Compare(x.Job, y.Job)) }
	preview := b.balancer // a copy, so that looking changes nothing
	for i, s := range append(slices.SortedFunc(maps.Values(b.moving), byTime), preview.Schedule(now, nodes, jobs)...) {
		id := dataflow.JobID(s.Job)
		move := model.Move{Job: id, Pipeline: pipelineOf(id), From: s.From, To: s.To, Bytes: s.Bytes, Spreads: s.Spreads}
		move.UnderWay = i < len(b.moving)
		if !out.StayPut {
			move.At = s.At.UTC()
		}
		out.Moves = append(out.Moves, move)
	}
	for _, id := range slices.Sorted(maps.Keys(pinned)) {
		out.Pinned = append(out.Pinned, model.PinnedJob{Job: id, Pipeline: pipelineOf(id), Reason: pinned[id]})
	}
	return out
}
