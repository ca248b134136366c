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

// busyLoad is the load from which on others are given subtasks first.
const busyLoad = 2

// Nodes returns who runs subtasks.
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
	drained := m.machine.drained()
	for i := range all {
		all[i].Drained = slices.Contains(drained, all[i].Process())
		load, known := loads[all[i].Address]
		if known {
			all[i].Load = load
		}
		all[i].Busy = all[i].Load >= busyLoad
	}
	return all
}

// SetNodes names the task managers behind Down, in place of one with Options.Slots. Jobs
// that ran on one that is gone go on elsewhere.
func (m *Manager) SetNodes(nodes []job.Node) {
	var before []job.Node
	b := m.members.Swap(&nodes)
	if b != nil {
		before = *b
	}
	m.clearRefusals(before, nodes)
	m.notifyNodesChanged()
}

// refusalRetention is how long users are told of one.
const refusalRetention = 10 * time.Minute

// Refused notes one, for users to see, or forgets it when there is no reason any more.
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

// Refusals returns those of the last minutes.
func (m *Manager) Refusals() []Refusal {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.opts.Clock.Now().Add(-refusalRetention)
	return slices.DeleteFunc(slices.Clone(m.mu.refused), func(r Refusal) bool { return r.At.Before(old) })
}

// clearRefusals forgets refusals of those who have joined since.
func (m *Manager) clearRefusals(before, now []job.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.refused = slices.DeleteFunc(m.mu.refused, func(r Refusal) bool {
		return slices.ContainsFunc(now, func(n job.Node) bool {
			return strings.HasPrefix(n.Name, r.Name+".") && !slices.ContainsFunc(before, func(b job.Node) bool { return b.Name == n.Name })
		})
	})
}

// checkSlots refuses a plan that has no room. Task managers take a moment to find a new job
// manager: within a lease of its election they are waited for.
func (m *Manager) checkSlots(ctx context.Context, p *dataflow.Plan, together bool) error {
	transient := func(error) bool { return m.nodesMayRejoin() }
	return retry.Every(50*time.Millisecond).Do(ctx, m.opts.Clock, transient, func() error {
		_, err := job.Place(&fsm.Job{Together: together}, p, m.Nodes())
		return err
	})
}

// nodesMayRejoin reports that task managers may be there that have not found this job manager yet.
func (m *Manager) nodesMayRejoin() bool {
	return m.opts.Outlived && (!m.leads.Load() || m.opts.Clock.Monotonic()-m.leaderSince < m.opts.Lease)
}

func (m *Manager) notifyNodesChanged() {
	nodes := m.Nodes()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.mu.drivers {
		d.inbox.Put(job.Nodes{Nodes: nodes})
	}
}

// Subtasks returns how many run on each node.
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

// Quiet returns the task managers that report no more of some job, and are not given up yet.
func (m *Manager) Quiet() (nodes []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range m.mu.views {
		v.mu.Lock()
		if v.halted == "" { // else it may have no process of the job
			nodes = append(nodes, v.silentNodes(m.opts.Clock.Now())...)
		}
		v.mu.Unlock()
	}
	return nodes
}

// ErrNoNode reports a task manager that has not joined this job manager.
var ErrNoNode = errors.New("there is no task manager")

// keptAbsentDrained is how many drained task managers that are not there are remembered: they may be cut off, and come back.
const keptAbsentDrained = 64

// DrainNode lets jobs leave a task manager, each behind a checkpoint, and gives it no more.
// With undo it takes subtasks again. It is refused where the others have no room for a job.
func (m *Manager) DrainNode(name string, undo bool) error { return m.drainNode(name, undo, false) }

// LeaveNode drains a task manager that is going to end anyway: those jobs leave it that have room elsewhere.
func (m *Manager) LeaveNode(name string) error { return m.drainNode(name, false, true) }

func (m *Manager) drainNode(name string, undo, force bool) error {
	m.drainMu.Lock() // the log gets the whole list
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
		nodes[i].Slots = 0 // if it were drained, a refusal would name it as a way out
	}
	for _, j := range m.machine.jobs() {
		pipe := m.machine.pipeline(j.Pipeline)
		if force || j.Phase.Terminal() || pipe == nil {
			continue
		}
		_, errBefore := job.Layout{}.PlaceState(j, pipe, before)
		_, err := job.Layout{}.PlaceState(j, pipe, nodes)
		if err != nil && errBefore == nil {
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
	m.notifyNodesChanged()
	return nil
}
