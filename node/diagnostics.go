package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/job"
)

const (
	flushWithin   = 3 * time.Second  // a node stores its buffered lines, or is named
	profileWithin = 30 * time.Second // on top of the duration of a CPU profile
)

// diagnostics asks task managers for the logs and profiles of jobs, on behalf of a leading job manager.
type diagnostics struct {
	c    *Cluster
	node string // the name of this process in logs and profiles

	mu      sync.Mutex
	lastID  int64
	waiting map[int64]chan control.Diagnosis
}

// newDiagnostics takes the name that the job manager has in the Raft log.
func newDiagnostics(c *Cluster, raftNode string) *diagnostics {
	d := &diagnostics{c: c, node: "local", waiting: map[int64]chan control.Diagnosis{}}
	if c.opts.TaskManagers != "" {
		d.node = "jobmanager/" + raftNode
	}
	d.lastID = int64(c.Jobs.Term()) << 32 // the answer to an earlier leader may still come
	return d
}

// recorded returns the recorder of job logs and a logger that writes to it. It makes one if none is given.
func recorded(given *joblog.Recorder, log *slog.Logger, secrets *secret.Store) (*joblog.Recorder, *slog.Logger) {
	if given != nil {
		return given, log
	}
	r := joblog.NewRecorder(clock.Wall(), secrets.HideLine)
	return r, r.Logger(log)
}

// record begins to store what this process logs about jobs.
func (d *diagnostics) record() (stop func()) {
	return d.c.opts.JobLogs.Start(joblog.Destination{Store: d.c.store, Node: d.node, Locate: func(id dataflow.JobID) joblog.Job {
		i, err := d.c.Jobs.Job(string(id))
		if err != nil || i.ID != id {
			return joblog.Job{}
		}
		return joblog.Job{Folder: joblog.Folder(id, i.Submitted), Attempt: i.Attempt}
	}})
}

// linkFunc is a function as a control.Link.
type linkFunc func(control.Message)

func (f linkFunc) Send(m control.Message) { f(m) }

// up takes the answers of task managers out of what goes to next.
func (d *diagnostics) up(next control.Link) control.Link {
	return linkFunc(func(m control.Message) {
		answer, ok := m.(control.Diagnosis)
		if !ok {
			next.Send(m)
			return
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		select {
		case d.waiting[answer.ID] <- answer:
		default: // nobody waits any more
		}
	})
}

// down tells task managers with each deployment where the log of the job is.
func (d *diagnostics) down(next control.Link) control.Link {
	folder := func(m control.Deploy) string {
		j := d.c.Jobs.Live(m.Pipeline)
		if j != nil && j.ID == m.Job {
			return joblog.Folder(j.ID, time.UnixMicro(j.Submitted))
		}
		return ""
	}
	return linkFunc(func(m control.Message) {
		switch with := m.(type) {
		case control.Deploy:
			if with.Beside == nil {
				d.c.opts.JobLogs.Describe(with.Job, joblog.Job{Attempt: with.Attempt})
			}
			with.Log = folder(with)
			m = with
		case control.Prepare:
			with.Log = folder(with.Deploy)
			m = with
		}
		next.Send(m)
	})
}

// ask sends a question with a new ID, and waits for the answer until ctx is done.
func (d *diagnostics) ask(ctx context.Context, question func(id int64) control.Message) (_ control.Diagnosis, answered bool) {
	came := make(chan control.Diagnosis, 1)
	d.mu.Lock()
	d.lastID++
	id := d.lastID
	d.waiting[id] = came
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.waiting, id)
	}()
	d.c.down.Send(question(id))
	select {
	case answer := <-came:
		return answer, true
	case <-ctx.Done():
		return control.Diagnosis{}, false
	}
}

// members returns the task managers. That of this process has no Node.
func (d *diagnostics) members() []remote.Member {
	all := []remote.Member{{}}
	if d.c.members != nil {
		all = d.c.members.List()
	}
	for i := range all {
		if all[i].Node == "" {
			all[i].Name, all[i].Speaks = d.node, control.Speaks()
		}
	}
	return all
}

// nameOf returns the name of a task manager that is given by its id, as weir nodes shows it, and any other text as it is.
func nameOf(members []remote.Member, node string) string {
	for _, m := range members {
		if node != "" && m.Node == node {
			return m.Name
		}
	}
	return node
}

func (d *diagnostics) to(i jobmanager.Info, m remote.Member) control.To {
	return control.To{Job: i.ID, Attempt: i.Attempt, Node: m.Node, Term: d.c.Jobs.Term()}
}

// JobLog returns lines of a job's log. Each warning names a node whose lines may be missing, and is shown to viewers.
// It asks every task manager, because one that the job has just left has lines too.
func (c *Cluster) JobLog(ctx context.Context, i jobmanager.Info, q joblog.Query) (joblog.Page, []string, error) {
	d := c.diagnostics
	folder, members := joblog.Folder(i.ID, i.Submitted), d.members()
	if !slices.ContainsFunc(members, func(m remote.Member) bool { return m.Node == "" }) {
		members = append(members, remote.Member{Name: d.node})
	}
	q.Node = nameOf(members, q.Node)
	var known []string
	var asking sync.WaitGroup
	warnings := make([]string, len(members))
	for n, m := range members {
		known = append(known, m.Name)
		if q.Matches(m.Name) {
			asking.Go(func() { warnings[n] = d.flush(ctx, d.to(i, m), m, folder) })
		}
	}
	asking.Wait()
	page, err := joblog.Read(ctx, d.c.store, folder, q)
	if err != nil {
		return page, nil, d.c.opts.Secrets.HideError(fmt.Errorf("read the log of %s from the checkpoint store: %w", i.ID, err))
	}
	known = append(known, page.Nodes...)
	if !slices.ContainsFunc(known, q.Matches) {
		slices.Sort(known)
		return page, nil, api.Errorf(api.InvalidRequest, "there is no such node as %q: choose one of %s", q.Node, strings.Join(slices.Compact(known), ", "))
	}
	return page, slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), nil
}

// JobLogHas reports whether the checkpoint store has lines of a job's log that a query selects. It asks no node.
func (c *Cluster) JobLogHas(ctx context.Context, i jobmanager.Info, q joblog.Query) (bool, error) {
	q.Node = nameOf(c.diagnostics.members(), q.Node)
	page, err := joblog.Read(ctx, c.store, joblog.Folder(i.ID, i.Submitted), q)
	return len(page.Lines) > 0, c.opts.Secrets.HideError(err)
}

// flush lets a node store its buffered lines. It returns a warning if that was not done.
func (d *diagnostics) flush(ctx context.Context, to control.To, m remote.Member, folder string) (warning string) {
	ctx, cancel := context.WithTimeout(ctx, flushWithin)
	defer cancel()
	const unstored = "node %q could not write to the checkpoint store, so its newest lines are missing"
	if m.Node == "" {
		if d.c.opts.JobLogs.Flush(ctx, to.Job, folder) != nil {
			return fmt.Sprintf(unstored, m.Name)
		}
		return ""
	}
	if m.Speaks.Most < control.Recovery {
		return fmt.Sprintf("node %q runs an older weir, which keeps the output of jobs only in its own log", m.Name)
	}
	answer, answered := d.ask(ctx, func(id int64) control.Message { return control.FlushLog{To: to, ID: id, Folder: folder} })
	switch {
	case !answered:
		return fmt.Sprintf("node %q did not answer within %v, so its newest lines may be missing", m.Name, flushWithin)
	case answer.Error != "":
		return fmt.Sprintf(unstored, m.Name)
	}
	return ""
}

// Profile returns the profiles of each node that runs a job.
func (c *Cluster) Profile(ctx context.Context, i jobmanager.Info, r api.ProfileRequest) (api.Profiles, error) {
	d := c.diagnostics
	hosts := d.members()
	r.Node = nameOf(hosts, r.Node)
	if len(hosts) != 1 || hosts[0].Node != "" { // else the job has no Shares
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
	var asking sync.WaitGroup
	all := make([]api.NodeProfiles, len(hosts))
	for n, m := range hosts {
		asking.Go(func() { all[n] = d.profile(ctx, d.to(i, m), m, r) })
	}
	asking.Wait()
	return api.Profiles{Job: i.ID, Pipeline: i.Pipeline, Nodes: all}, nil
}

func (d *diagnostics) profile(ctx context.Context, to control.To, m remote.Member, r api.ProfileRequest) api.NodeProfiles {
	if m.Speaks.Most < control.Recovery {
		return api.NodeProfiles{Node: m.Name, Error: "it runs an older weir, which cannot take profiles: upgrade the task manager"}
	}
	within := r.Duration + profileWithin
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answer, answered := d.ask(ctx, func(id int64) control.Message {
		return control.TakeProfiles{To: to, ID: id, Kinds: r.Kinds, Duration: r.Duration}
	})
	if !answered {
		answer.Error = fmt.Sprintf("it did not answer within %v", within)
	}
	return api.NodeProfiles{Node: m.Name, Profiles: answer.Profiles, Shared: answer.Shared, Error: answer.Error}
}
