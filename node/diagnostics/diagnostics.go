package diagnostics

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file collects the logs and profiles of a job from its task managers. The control link carries only one-way
// messages, so the Service builds request and response on top of it: each request has a new id, which the response
// repeats.
//
// The upper 32 bits of an id are the leader's term, so a late response to an earlier leader matches no request. A node
// that does not respond in time is named in the result, and does not fail the whole call.

const (
	// FlushWithin is the time that a node has to store its buffered lines.
	FlushWithin    = 3 * time.Second
	profileTimeout = 30 * time.Second // added to the duration of a CPU profile
)

// Jobs is what a Service needs of the job manager.
type Jobs interface {
	Job(idOrPipeline string) (jobmanager.Info, error)
	Live(dataflow.Pipeline) *fsm.Job
	Term() dataflow.Term
}

// Options configures a Service.
type Options struct {
	Node         string // the name of this process in logs and profiles
	Jobs         Jobs
	TaskManagers control.Link
	Members      func() []remote.Member // nil if this process is the only task manager
	Store        objstore.Store
	Logs         *joblog.Recorder
	Secrets      *secret.Store
}

// A Service asks task managers for the logs and profiles of jobs, on behalf of a leading job manager.
type Service struct {
	opts Options

	mu      sync.Mutex
	lastID  int64
	pending map[int64]chan control.Diagnosis
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{opts: o, lastID: int64(o.Jobs.Term()) << 32, pending: map[int64]chan control.Diagnosis{}}
}

// Record starts to write this process's log lines about jobs to the checkpoint store, until stop is called.
func (d *Service) Record() (stop func()) {
	locate := func(id dataflow.JobID) joblog.Job {
		i, err := d.opts.Jobs.Job(string(id))
		if err != nil || i.ID != id {
			return joblog.Job{}
		}
		return joblog.Job{Folder: joblog.Folder(id, i.Submitted), Attempt: i.Attempt}
	}
	return d.opts.Logs.Start(joblog.Destination{Store: d.opts.Store, Node: d.opts.Node, Locate: locate})
}

// Deliver passes the response of a task manager to the request that waits for it. It never blocks.
func (d *Service) Deliver(answer control.Diagnosis) {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case d.pending[answer.ID] <- answer:
	default: // the request has timed out, so its channel is nil, or it already has a response
	}
}

// AddLogFolder adds the job's log folder to a Deploy or Prepare message for a task manager. It returns any other
// message unchanged.
func (d *Service) AddLogFolder(m control.Message) control.Message {
	folder := func(m control.Deploy) string {
		j := d.opts.Jobs.Live(m.Pipeline)
		if j != nil && j.ID == m.Job {
			return joblog.Folder(j.ID, time.UnixMicro(j.Submitted))
		}
		return ""
	}
	switch m := m.(type) {
	case control.Deploy:
		// A standby attempt does not yet change the attempt number in this process's log lines.
		if m.Beside == nil {
			d.opts.Logs.Describe(m.Job, joblog.Job{Attempt: m.Attempt})
		}
		m.Log = folder(m)
		return m
	case control.Prepare:
		m.Log = folder(m.Deploy)
		return m
	}
	return m
}

// request sends a message with a new id, and waits for the response until ctx is done.
func (d *Service) request(
	ctx context.Context, newRequest func(id int64) control.Message,
) (_ control.Diagnosis, answered bool) {
	reply := make(chan control.Diagnosis, 1)
	d.mu.Lock()
	d.lastID++
	id := d.lastID
	d.pending[id] = reply
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.pending, id)
	}()
	d.opts.TaskManagers.Send(newRequest(id))
	select {
	case answer := <-reply:
		return answer, true
	case <-ctx.Done():
		return control.Diagnosis{}, false
	}
}

// members returns the task managers. The one in this process has an empty Node.
func (d *Service) members() []remote.Member {
	all := []remote.Member{{}}
	if d.opts.Members != nil {
		all = d.opts.Members()
	}
	for i := range all {
		if all[i].Node == "" {
			all[i].Name = d.opts.Node
		}
	}
	return all
}

// nodeName translates the id of a task manager to the name that weir nodes shows. It returns any other text unchanged.
func nodeName(members []remote.Member, node string) string {
	for _, m := range members {
		if node != "" && m.Node == node {
			return m.Name
		}
	}
	return node
}

func (d *Service) addressOf(i jobmanager.Info, m remote.Member) control.To {
	return control.To{Job: i.ID, Attempt: i.Attempt, Node: m.Node, Term: d.opts.Jobs.Term()}
}

// JobLog returns lines of a job's log, after the nodes have flushed their buffered lines. It also returns a warning for
// each node whose lines may be missing. It asks every task manager, because one that the job has just left has lines
// too.
func (d *Service) JobLog(ctx context.Context, i jobmanager.Info, q joblog.Query) (joblog.Page, []string, error) {
	folder, members := joblog.Folder(i.ID, i.Submitted), d.members()
	// The job manager logs about the job too, even if it runs no task manager.
	if !slices.ContainsFunc(members, func(m remote.Member) bool { return m.Node == "" }) {
		members = append(members, remote.Member{Name: d.opts.Node})
	}
	q.Node = nodeName(members, q.Node)
	var known []string
	var requests sync.WaitGroup
	warnings := make([]string, len(members))
	for n, m := range members {
		known = append(known, m.Name)
		if q.Matches(m.Name) {
			requests.Go(func() { warnings[n] = d.flushNode(ctx, d.addressOf(i, m), m, folder) })
		}
	}
	requests.Wait()
	page, err := joblog.Read(ctx, d.opts.Store, folder, q)
	if err != nil {
		return page, nil, d.opts.Secrets.HideError(fmt.Errorf("read the log of %s from the checkpoint store: %w", i.ID, err))
	}
	known = append(known, page.Nodes...)
	if !slices.ContainsFunc(known, q.Matches) {
		slices.Sort(known)
		return page, nil, api.Errorf(api.InvalidRequest, "there is no such node as %q: choose one of %s", q.Node, strings.Join(slices.Compact(known), ", "))
	}
	return page, slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), nil
}

// JobLogHas reports whether the checkpoint store has lines of a job's log that a query selects. It asks no node.
func (d *Service) JobLogHas(ctx context.Context, i jobmanager.Info, q joblog.Query) (bool, error) {
	q.Node = nodeName(d.members(), q.Node)
	page, err := joblog.Read(ctx, d.opts.Store, joblog.Folder(i.ID, i.Submitted), q)
	return len(page.Lines) > 0, d.opts.Secrets.HideError(err)
}

// flushNode asks a node to write its buffered lines to the store, and returns a warning if that fails. The warning
// omits the cause, because users with the viewer role see it.
func (d *Service) flushNode(ctx context.Context, to control.To, m remote.Member, folder string) (warning string) {
	ctx, cancel := context.WithTimeout(ctx, FlushWithin)
	defer cancel()
	const writeFailed = "node %q could not write to the checkpoint store, so its newest lines are missing"
	if m.Node == "" {
		if d.opts.Logs.Flush(ctx, to.Job, folder) != nil {
			return fmt.Sprintf(writeFailed, m.Name)
		}
		return ""
	}
	answer, answered := d.request(ctx, func(id int64) control.Message {
		return control.FlushLog{To: to, ID: id, Folder: folder}
	})
	switch {
	case !answered:
		return fmt.Sprintf("node %q did not answer within %v, so its newest lines may be missing", m.Name, FlushWithin)
	case answer.Error != "":
		return fmt.Sprintf(writeFailed, m.Name)
	}
	return ""
}

// Profile returns the profiles of each node that runs a job.
func (d *Service) Profile(ctx context.Context, i jobmanager.Info, r api.ProfileRequest) (api.Profiles, error) {
	hosts := d.members()
	r.Node = nodeName(hosts, r.Node)
	if len(hosts) != 1 || hosts[0].Node != "" { // a job that runs only in this process has no Shares
		hosts = slices.DeleteFunc(hosts, func(m remote.Member) bool {
			return !slices.ContainsFunc(i.Shares, func(s job.Share) bool { return s.Node == m.Node && s.Subtasks > 0 })
		})
	}
	var names []string
	for _, m := range hosts {
		names = append(names, m.Name)
	}
	if len(hosts) == 0 {
		return api.Profiles{}, api.Errorf(api.Conflict, "job %s is starting or moving: try again when weir info shows its task managers", i.ID)
	}
	hosts = slices.DeleteFunc(hosts, func(m remote.Member) bool { return r.Node != "" && m.Name != r.Node })
	if len(hosts) == 0 {
		return api.Profiles{}, api.Errorf(api.InvalidRequest, "there is no such node as %q among those that run job %s: choose one of %s", r.Node, i.ID, strings.Join(names, ", "))
	}
	var requests sync.WaitGroup
	all := make([]api.NodeProfiles, len(hosts))
	for n, m := range hosts {
		requests.Go(func() { all[n] = d.profileNode(ctx, d.addressOf(i, m), m, r) })
	}
	requests.Wait()
	return api.Profiles{Job: i.ID, Pipeline: i.Pipeline, Nodes: all}, nil
}

func (d *Service) profileNode(
	ctx context.Context, to control.To, m remote.Member, r api.ProfileRequest,
) api.NodeProfiles {
	timeout := r.Duration + profileTimeout
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, answered := d.request(ctx, func(id int64) control.Message {
		return control.TakeProfiles{To: to, ID: id, Kinds: r.Kinds, Duration: r.Duration}
	})
	if !answered {
		answer.Error = fmt.Sprintf("it did not answer within %v", timeout)
	}
	return api.NodeProfiles{Node: m.Name, Profiles: answer.Profiles, Shared: answer.Shared, Error: answer.Error}
}
