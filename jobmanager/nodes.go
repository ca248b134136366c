package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file manages the leader's view of the task managers, like a part of Flink's ResourceManager. It passes changes
// of membership on to all jobs, checks that a plan has enough slots, remembers why nodes were refused, and drains
// nodes. A drained node gets no new subtasks, and its jobs move to other nodes. A sick node, which cannot write to its
// disks, counts as drained for as long as it says so.
//
// Membership is only in memory, but the list of drained nodes is in the Raft log, so a drain survives a leader change.
// DrainNode is refused if a job that fits now would no longer fit.

// busyLoad is the number of runnable threads per core from which other nodes are preferred for new subtasks.
const busyLoad = 2

// Nodes returns the task managers, with their load and whether they are drained or sick.
func (m *Manager) Nodes() []job.Node {
	all := []job.Node{{Slots: m.opts.Slots}}
	n := m.members.Load()
	if n != nil {
		all = slices.Clone(*n)
	}
	var loads map[string]float64
	if m.opts.Loads != nil {
		loads = m.opts.Loads()
	}
	var sick map[string]string
	if m.opts.Sick != nil {
		sick = m.opts.Sick()
	}
	drained := m.machine.drained()
	for i := range all {
		byOperator := slices.Contains(drained, all[i].Process())
		all[i].Sick = sick[all[i].Address]
		all[i].OnlySick = all[i].Sick != "" && !byOperator
		all[i].Drained = byOperator || all[i].OnlySick
		load, known := loads[all[i].Address]
		if known {
			all[i].Load = load
		}
		all[i].Busy = all[i].Load >= busyLoad
	}
	return all
}

// SetNodes replaces the set of task managers. Jobs that ran on one that is gone continue on the others.
func (m *Manager) SetNodes(nodes []job.Node) {
	var before []job.Node
	b := m.members.Swap(&nodes)
	if b != nil {
		before = *b
	}
	m.clearRefusals(before, nodes)
	m.NotifyNodesChanged()
}

// refusalRetention is how long a refusal is shown to users.
const refusalRetention = 10 * time.Minute

// Refused records why a node was not allowed to join, for users to see. An empty reason removes the record.
func (m *Manager) Refused(name, reason string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.refused = slices.DeleteFunc(m.mu.refused, func(r Refusal) bool { return r.Name == name })
	if reason == "" {
		return
	}
	m.mu.refused = append(m.mu.refused, Refusal{Name: name, Reason: reason, At: m.opts.Clock.Now().UTC()})
	m.mu.refused = m.mu.refused[max(0, len(m.mu.refused)-20):]
}

// Refusals returns the recent refusals.
func (m *Manager) Refusals() []Refusal {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.opts.Clock.Now().Add(-refusalRetention)
	return slices.DeleteFunc(slices.Clone(m.mu.refused), func(r Refusal) bool { return r.At.Before(old) })
}

// clearRefusals forgets the refusals of nodes that have just joined.
func (m *Manager) clearRefusals(before, now []job.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.refused = slices.DeleteFunc(m.mu.refused, func(r Refusal) bool {
		return slices.ContainsFunc(now, func(n job.Node) bool {
			return strings.HasPrefix(n.Name, r.Name+".") && !slices.ContainsFunc(before, func(b job.Node) bool { return b.Name == n.Name })
		})
	})
}

// checkSlots returns an error if the cluster has too few slots for a plan. Task managers take a moment to find a new
// leader, so it waits for them during the first lease after the election.
func (m *Manager) checkSlots(ctx context.Context, p *dataflow.Plan) error {
	transient := func(error) bool { return m.nodesMayRejoin() }
	return retry.Every(50*time.Millisecond).Do(ctx, m.opts.Clock, transient, func() error {
		_, err := job.Place(&fsm.Job{}, p, job.OrSick(m.Nodes()))
		return err
	})
}

// nodesMayRejoin reports whether there may be task managers that have not found this leader yet.
func (m *Manager) nodesMayRejoin() bool {
	return m.opts.Outlived && (!m.leads.Load() || m.opts.Clock.Monotonic()-m.leaderSince < m.opts.Lease)
}

// NotifyNodesChanged passes the current Nodes to all jobs.
func (m *Manager) NotifyNodesChanged() {
	m.notifyMu.Lock() // or an older list could reach the jobs after a newer one
	defer m.notifyMu.Unlock()
	nodes := m.Nodes()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.mu.drivers {
		d.inbox.Put(job.Nodes{Nodes: nodes})
	}
}

// Subtasks returns how many subtasks run on each node.
func (m *Manager) Subtasks() map[string]int {
	out := map[string]int{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.mu.views {
		for _, p := range v.placement() {
			out[p.Node] += len(p.Subtasks)
		}
	}
	return out
}

// Quiet returns the task managers whose reports on some job are overdue, but which are not yet considered lost.
func (m *Manager) Quiet() (nodes []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.mu.views {
		v.mu.Lock()
		if v.halted == "" { // during a failover, a node may have no process of the job
			nodes = append(nodes, v.silentNodes(m.opts.Clock.Now())...)
		}
		v.mu.Unlock()
	}
	return nodes
}

// ErrNoNode reports a task manager that has not joined this job manager.
var ErrNoNode = errors.New("there is no task manager")

// keptAbsentDrained is how many drained task managers stay in the list even if they are absent. They may only be
// disconnected, and come back.
const keptAbsentDrained = 64

// DrainNode moves all jobs off a task manager, each at a checkpoint, and gives it no new subtasks. undo reverses that.
// It is refused if the other nodes have too few slots for a job.
func (m *Manager) DrainNode(name string, undo bool) error { return m.drainNode(name, undo, false) }

// LeaveNode drains a task manager that is about to shut down in any case. The jobs that fit elsewhere move.
func (m *Manager) LeaveNode(name string) error { return m.drainNode(name, false, true) }

func (m *Manager) drainNode(name string, undo, force bool) error {
	m.drainMu.Lock() // the command replaces the whole list
	defer m.drainMu.Unlock()
	nodes := m.Nodes()
	i := slices.IndexFunc(nodes, func(n job.Node) bool { return n.Name != "" && (n.Name == name || strings.HasPrefix(n.Name, name+".")) })
	if i < 0 {
		return fmt.Errorf("%w %q: weir nodes lists them", ErrNoNode, name)
	}
	before := slices.Clone(nodes)
	if undo {
		nodes[i].Drained = false
	} else {
		nodes[i].Slots = 0 // not Drained, or a refusal would suggest undoing this very drain
	}
	for _, j := range m.machine.jobs() {
		if force || j.Phase.Terminal() {
			continue
		}
		_, errBefore := job.Layout{}.Place(j, &j.Plan, before)
		_, err := job.Layout{}.Place(j, &j.Plan, nodes)
		if err != nil && errBefore == nil { // a job that does not fit now either is no obstacle
			return fmt.Errorf("without %s there is no room for %s: %w", name, j.Pipeline, err)
		}
	}
	drained := m.machine.drained()
	old := slices.Clone(drained[:max(0, len(drained)-keptAbsentDrained)])
	drained = slices.DeleteFunc(drained, func(d string) bool {
		gone := !slices.ContainsFunc(nodes, func(n job.Node) bool { return n.Process() == d })
		return d == nodes[i].Process() || gone && !m.nodesMayRejoin() && slices.Contains(old, d)
	})
	if !undo {
		drained = append(drained, nodes[i].Process())
	}
	r := m.append(m.ctx, fsm.Command{Nodes: &fsm.DrainNodes{Nodes: drained}})
	if r.Err != nil {
		return r.Err
	}
	m.NotifyNodesChanged()
	return nil
}
