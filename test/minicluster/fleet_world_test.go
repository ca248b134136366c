package minicluster

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/balance"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file has the surroundings of the job manager in the simulation of a fleet. Task managers are models that speak the
// control protocol. Each subtask copies one partition, which grows by a row in each second, to its job's table. Its
// checkpoint has its position, and the range of rows since the checkpoint before. The table checks that the ranges which
// are committed follow each other, without a gap or an overlap.

// A fleet is the task managers and the Raft log of one job manager.
type fleet struct {
	manager *jobmanager.Manager
	replica *jobmanager.Replica
	began   time.Time
	forgets bool // a planted bug: a task manager begins at the newest row, and not at the checkpoint

	mu       sync.Mutex // guards all below
	r        *rand.Rand
	nodes    map[string]*fleetNode
	started  int // nodes
	jobs     map[dataflow.Pipeline]*fleetJob
	attempts map[control.To]*fleetAttempt
	problems []string
}

type fleetNode struct {
	slowdown float64 // how many times as long as elsewhere its work takes
	diskLost bool
}

type fleetJob struct {
	busy      float64 // of each subtask, on a healthy node
	bytes     int64   // of each subtask's state
	committed dataflow.Epoch
	visible   []int64  // by partition: the rows before this one are in the table
	on        []string // by subtask: where it last began to run
	moves     int      // slots that have left a healthy node
}

type fleetAttempt struct {
	deploy   control.Deploy
	job      *fleetJob
	position map[int]int64 // by subtask: of the last checkpoint
	pending  []dataflow.CommitHandle
	running  bool
}

func (f *fleet) Term() uint64                     { return 1 }
func (f *fleet) Append(entry []byte) (any, error) { return f.replica.Apply(entry), nil }

func (f *fleet) row() int64 { return int64(time.Since(f.began) / time.Second) }

func (f *fleet) healthy(node string) bool { return f.nodes[node] != nil && !f.nodes[node].diskLost }

// Send takes a message of the job manager, and answers it.
func (f *fleet) Send(m control.Message) {
	f.mu.Lock()
	answers := f.answer(m)
	f.mu.Unlock()
	for _, a := range answers {
		f.manager.Send(a)
	}
}

func (f *fleet) answer(m control.Message) (answers []control.Message) {
	to := m.Target()
	to.Term = 0
	a, node := f.attempts[to], f.nodes[to.Node]
	if node == nil {
		return nil
	}
	switch m := m.(type) {
	case control.Prepare:
		return append(answers, control.Prepared{To: to})
	case control.Deploy:
		if a == nil {
			f.attempts[to] = f.restore(m)
		}
		return append(answers, control.Ready{To: to, States: m.States})
	case control.Cancel:
		delete(f.attempts, to)
		return append(answers, control.Stopped{To: to})
	}
	if a == nil {
		return nil
	}
	switch m := m.(type) {
	case control.Start:
		a.running = true
		f.arrive(a)
	case control.Trigger:
		a.forget(m.Complete)
		for _, s := range a.deploy.Subtasks {
			if node.diskLost {
				return append(answers, control.Declined{To: to, Epoch: m.Epoch, Subtask: s, Reason: "the disk is gone"})
			}
			answers = append(answers, control.Acked{To: to, Epoch: m.Epoch, Part: a.cut(s, m.Epoch, f.row())})
		}
	case control.Complete:
		a.forget(m.Epoch)
	case control.Commit:
		f.commit(a.deploy.Pipeline, m)
		return append(answers, control.Committed{To: to, Epoch: m.Epoch, Sink: m.Sink})
	}
	return answers
}

func (f *fleet) restore(d control.Deploy) *fleetAttempt {
	a := &fleetAttempt{deploy: d, job: f.jobs[d.Pipeline], position: map[int]int64{}}
	for _, p := range d.Parts {
		if p.Subtask.Chain != "out" {
			continue
		}
		a.position[p.Subtask.Index] = int64(binary.BigEndian.Uint64(p.Operators["out"].Writer))
		if f.forgets {
			a.position[p.Subtask.Index] = f.row()
		}
	}
	return a
}

// arrive records where an attempt runs, and counts the slots that healthy nodes have given up for it.
func (f *fleet) arrive(a *fleetAttempt) {
	left := slices.Clone(a.job.on)
	for _, p := range append(slices.Clip(a.deploy.Peers), control.Peer{Node: a.deploy.Node, Subtasks: a.deploy.Subtasks}) {
		for _, s := range p.Subtasks {
			a.job.on[s.Index] = p.Node
		}
	}
	for _, node := range a.job.on {
		i := slices.Index(left, node)
		if i >= 0 {
			left = slices.Delete(left, i, i+1)
		}
	}
	a.job.moves += len(slices.DeleteFunc(left, func(node string) bool { return !f.healthy(node) }))
}

// forget drops the ranges that a complete checkpoint has. Those of an aborted one go into the next.
func (a *fleetAttempt) forget(complete dataflow.Epoch) {
	a.pending = slices.DeleteFunc(a.pending, func(h dataflow.CommitHandle) bool { return h.Epoch <= complete })
}

func (a *fleetAttempt) cut(s dataflow.SubtaskID, e dataflow.Epoch, row int64) dataflow.Part {
	p := dataflow.Part{Subtask: s, Groups: a.deploy.Plan.Groups(s), Operators: map[dataflow.OperatorID]dataflow.OpState{}}
	if s.Chain != "out" { // the sink stands for its whole slot
		return p
	}
	position := binary.BigEndian.AppendUint64(nil, uint64(row))
	span := append(binary.BigEndian.AppendUint64(nil, uint64(a.position[s.Index])), position...)
	a.pending = append(a.pending, dataflow.CommitHandle{Sink: "out", Subtask: s.Index, Epoch: e, Data: span})
	a.position[s.Index] = row
	p.Operators["out"] = dataflow.OpState{Writer: position}
	p.Files = []dataflow.FileRef{{Object: "state", Length: a.job.bytes, Groups: p.Groups}}
	for _, h := range a.pending {
		if h.Subtask == s.Index {
			p.Commits = append(p.Commits, h)
		}
	}
	return p
}

// commit is the checker. Like a Delta table, it ignores an epoch that it has already.
func (f *fleet) commit(p dataflow.Pipeline, m control.Commit) {
	j := f.jobs[p]
	if m.Epoch <= j.committed {
		return
	}
	j.committed = m.Epoch
	for _, h := range m.Handles {
		from, to := int64(binary.BigEndian.Uint64(h.Data)), int64(binary.BigEndian.Uint64(h.Data[8:]))
		if from != j.visible[h.Subtask] {
			problem := fmt.Sprintf("%s has rows before %d, and gets those from %d", p, j.visible[h.Subtask], from)
			f.problems = append(f.problems, problem)
		}
		j.visible[h.Subtask] = to
	}
}

// report sends the busy time of all subtasks, with noise of up to a third.
func (f *fleet) report() {
	f.mu.Lock()
	var reports []control.Report
	// In the order of the map, a seed would not decide the noise.
	for _, to := range slices.SortedFunc(maps.Keys(f.attempts), func(a, b control.To) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Attempt, b.Attempt), cmp.Compare(a.Node, b.Node))
	}) {
		a := f.attempts[to]
		if !a.running {
			continue
		}
		r := control.Report{To: to, At: time.Now(), Next: fleetReportEvery}
		for _, s := range a.deploy.Subtasks {
			busy := min(1, a.job.busy*f.nodes[to.Node].slowdown)
			busy += (2*f.r.Float64() - 1) * min(busy/3, 1-busy) // noise that was cut off at 1 would lower the mean
			if s.Chain == "out" {
				r.Operators = append(r.Operators, control.OperatorReport{Operator: "out", Subtask: s, Busy: busy})
			}
		}
		reports = append(reports, r)
	}
	f.mu.Unlock()
	for _, r := range reports {
		f.manager.Send(r)
	}
}

// change does something to some random healthy nodes, or adds as many if do is nil. It tells the job manager.
func (f *fleet) change(n int, do func(name string)) {
	f.mu.Lock()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(f.nodes)), func(name string) bool { return !f.healthy(name) })
	f.r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for i := range n {
		if do != nil {
			do(names[i])
			continue
		}
		f.started++
		f.nodes[fmt.Sprintf("n%03d", f.started)] = &fleetNode{slowdown: 1}
	}
	maps.DeleteFunc(f.attempts, func(to control.To, _ *fleetAttempt) bool { return f.nodes[to.Node] == nil })
	var members []job.Node
	for _, name := range slices.Sorted(maps.Keys(f.nodes)) {
		members = append(members, job.Node{Name: name, Address: name, Slots: 6})
	}
	f.mu.Unlock()
	f.manager.SetNodes(members)
}

// machineLoads is what the nodes gossip about their machines. A slow one has more runnable threads than processors.
func (f *fleet) machineLoads() map[string]float64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	loads := map[string]float64{}
	for name, n := range f.nodes {
		loads[name] = n.slowdown
	}
	return loads
}

// sick is what the nodes gossip about their disks.
func (f *fleet) sick() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	causes := map[string]string{}
	for name, n := range f.nodes {
		if n.diskLost {
			causes[name] = "its disk is gone"
		}
	}
	return causes
}

// loads returns the true load of each slot, by healthy node. It does not ask the job manager.
func (f *fleet) loads() (byNode map[string][]float64, astray, moves int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	byNode = map[string][]float64{}
	for name := range f.nodes {
		if f.healthy(name) {
			byNode[name] = nil
		}
	}
	for _, j := range f.jobs {
		moves += j.moves
		for _, node := range j.on {
			if f.healthy(node) {
				byNode[node] = append(byNode[node], balance.SlotLoad+min(1, j.busy*f.nodes[node].slowdown))
			} else {
				astray++
			}
		}
	}
	return byNode, astray, moves
}
