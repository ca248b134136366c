package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file has the Scheduler, the role of a leader that runs DAGs. It admits DAGs and requests about their runs, and
// connects package schedule/runner, which decides what runs when, to the task managers. A DAG reaches the Raft log only
// after its files and packs are in the checkpoint store, so that every later leader can run it.

// taskManagerSet is what a Scheduler needs of the job manager.
type taskManagerSet interface {
	Term() dataflow.Term
	Nodes() []job.Node
}

// secretGuard is what a Scheduler needs of an access.Guard.
type secretGuard interface {
	MayRefer(ctx context.Context, values ...map[string]string) error
}

// A Scheduler runs the DAGs of a cluster.
type Scheduler struct {
	opts     Options
	book     *book.Book
	store    objstore.Store
	packs    *packs.Library
	settings *projects.Settings
	versions protocol.Gate
	access   secretGuard

	jobs    taskManagerSet
	members func() []remote.Member // nil if this process is the only task manager
	down    control.Link           // to all task managers

	runner atomic.Pointer[runner.Runner] // nil until the job manager leads
}

// localNodeName returns the name under which the Raft log records tasks that run in this process. It contains the term,
// so that a later leader does not take those tasks for its own.
func (s *Scheduler) localNodeName() string {
	return fmt.Sprintf("%s%d", localNodePrefix, s.jobs.Term())
}

// localNodePrefix starts the names that localNodeName returns. It is stored in the Raft log, so it must not change.
const localNodePrefix = "job manager in term "

// taskNodes returns the nodes on which the processes of tasks can run, with their numbers of slots.
func (s *Scheduler) taskNodes() (all []runner.Node) {
	if s.members == nil {
		return []runner.Node{{Name: s.localNodeName(), Places: s.opts.Slots}}
	}
	drained := map[string]bool{}
	nodes := s.jobs.Nodes()
	if !slices.ContainsFunc(nodes, func(n job.Node) bool { return !n.Drained && n.Slots > 0 }) {
		nodes = job.OrSick(nodes)
	}
	for _, n := range nodes {
		drained[n.Name] = n.Drained
	}
	for _, m := range s.members() {
		if drained[m.Node] {
			m.Slots = 0 // running tasks finish there, and no new ones start
		}
		if m.Node == "" { // the leader's own slots
			all = append(all, runner.Node{Name: s.localNodeName(), Places: m.Slots})
		} else {
			all = append(all, runner.Node{Name: m.Node, Places: m.Slots})
		}
	}
	return all
}

// Processes returns the number of running task processes on each task manager. The key "" is this process.
func (s *Scheduler) Processes() (out map[string]int) {
	s.book.Look(func(state *book.State) { out = runner.Processes(state) })
	out[""] = out[s.localNodeName()]
	return out
}

// taskLink implements runner.Tasks.
type taskLink struct{ s *Scheduler }

// to returns the address of a task process in control messages, where the key of the process serves as a job id.
func (l taskLink) to(node string, p runner.Process) control.To {
	if node == l.s.localNodeName() {
		node = ""
	}
	return control.To{Job: dataflow.JobID(p.Key), Attempt: 1, Node: node, Term: l.s.jobs.Term()}
}

// Run implements runner.Tasks.
func (l taskLink) Run(node string, p runner.Process) {
	l.s.down.Send(control.RunTask{To: l.to(node, p), Command: p.Command, Env: p.Env, Files: p.Files, Results: p.Results, Timeout: p.Timeout, Log: p.Log, Bundle: p.Bundle, Try: p.Try})
}

// Forget implements runner.Tasks.
func (l taskLink) Forget(node string, p runner.Process) {
	l.s.down.Send(control.EndTask{To: l.to(node, p)})
}

// SubmitDAG adds a DAG, or replaces the one with its name. by is the user whose rights its tasks get.
func (s *Scheduler) SubmitDAG(ctx context.Context, d schedule.DAG, by string) error {
	if err := verifyDAG(&d, s.opts.Signers); err != nil {
		return err
	}
	if err := d.Check(); err != nil {
		return err
	}
	values := []map[string]string{d.Parameters}
	for _, t := range d.Tasks {
		if t.Process != nil { // a job is checked when it starts
			values = append(values, t.Process.Env)
		}
	}
	if err := s.access.MayRefer(ctx, values...); err != nil {
		return err
	}
	if err := s.checkBundle(ctx, &d); err != nil {
		return err
	}
	channels, err := s.settings.ChannelsOfDAG(ctx, d.Name)
	if err != nil {
		return s.opts.Secrets.HideError(err)
	}
	for _, channel := range slices.Concat(d.Alerts.Failure, d.Alerts.Late) {
		if !slices.Contains(channels.Names(), channel) {
			return fmt.Errorf("%s wants to alert %s, and the cluster has no such channel: start it with --set alerts.%s.mail=..., slack, webhook or pagerduty", d.Name, channel, channel)
		}
	}
	times, err := d.Schedule.Times()
	if err != nil {
		return err
	}
	// The files go to the checkpoint store, and the Raft log gets only their hashes.
	for name, text := range d.Files {
		sum := sha256.Sum256([]byte(text))
		hash := hex.EncodeToString(sum[:])
		if err := packs.PutByChecksum(ctx, s.store, process.TaskFiles+hash, strings.NewReader(text), int64(len(text))); err != nil {
			return fmt.Errorf("file %s: %w", name, err)
		}
		d.Files[name] = hash
	}
	defer s.packs.BlockCleanup()() // until the log refers to the packs
	for i := range d.Tasks {
		j := d.Tasks[i].Job
		if j != nil && s.opts.Jobs[j.Pack] == nil {
			if j.Pack, err = s.storeTaskPack(ctx, j); err != nil {
				return fmt.Errorf("task %s: %w", d.Tasks[i].Name, err)
			}
		}
	}
	submit := &book.Submit{DAG: d, By: by}
	if err := s.versions.RequireLevel(ctx, fsm.VersionOf(submit), "submit such a DAG"); err != nil {
		return err
	}
	s.book.Look(func(state *book.State) { submit.Next = runner.NextDue(state, &d, times, clock.Wall().Now()) })
	_, err = s.runner.Load().Do(book.Command{Submit: submit})
	return err
}

// StartRun starts a manual run, and returns its id.
func (s *Scheduler) StartRun(ctx context.Context, begin *book.Begin) (string, error) {
	if err := s.versions.RequireLevel(ctx, fsm.VersionOf(begin), "start such a run"); err != nil {
		return "", err
	}
	answer, err := s.runner.Load().Do(book.Command{Begin: begin})
	id, _ := answer.(string)
	return id, err
}

// storeTaskPack verifies the pack of a task's job, and stores it locally and for other nodes. It returns the local
// path.
func (s *Scheduler) storeTaskPack(ctx context.Context, j *schedule.Job) (string, error) {
	m, err := pack.Open(j.Pack)
	if err != nil {
		return "", err
	}
	if err := pack.CheckSigned(j.Pack, m.Name, s.opts.Signers); err != nil {
		return "", err
	}
	kept, err := s.packs.Keep(j.Pack, m.Sum)
	if err != nil {
		return "", err
	}
	return kept, s.packs.Publish(ctx, kept)
}

// TaskLog copies the log chunks of a task's tries to w, starting behind the key after. It returns the last key that it
// has copied, from which the next call can continue.
func (s *Scheduler) TaskLog(ctx context.Context, folder string, after string, w io.Writer) (last string, err error) {
	last = after
	for info, err := range objstore.All(ctx, s.store, folder+"/", after) {
		if err != nil {
			return last, err
		}
		b, err := objstore.ReadAll(ctx, s.store, info.Key)
		if errors.Is(err, objstore.ErrNotFound) {
			continue // a chunk of a long log was deleted after it was listed
		}
		if err != nil {
			return last, err
		}
		if _, err := w.Write(b); err != nil {
			return last, err
		}
		last = info.Key
	}
	return last, nil
}
