package audits

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/audits/ledger"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/sql/viewaudit"
)

// This file is the leader's side of an audit: it collects what the schedule needs, and runs the process.

const (
	lookEvery   = 2 * time.Second  // for a view that is due, which needs no I/O
	repeatEvery = 10 * time.Second // the request for a process, because messages can be lost
	timeLimit   = time.Hour

	// smallView is viewaudit.Request.AllBelow.
	smallView = 100_000
	// keyPrefix begins the keys of the processes. No key of a DAG's task has a colon there.
	keyPrefix = "audit:"
)

// Options is what an Auditor needs of its cluster. All fields are required.
type Options struct {
	Jobs     *jobmanager.Manager
	Settings *projects.Settings
	Datasets *datasets.Resolver
	Store    objstore.Store // the checkpoint store
	Erasures func(context.Context) (*erasure.Ledger, error)
	Log      *slog.Logger

	Tasks runner.Tasks
	// Nodes returns where a process can run, the best place first, and Env what it needs there to find the stores.
	Nodes func() []string
	Env   func(node string) map[string]string
}

// An Auditor audits the views of a cluster's projects for one term of its leader.
type Auditor struct {
	opts    Options
	stop    func()
	ledgers sync.Map // of *ledger.Ledger, by project
	waiting sync.Map // of chan control.TaskEnded, by the key of a process
}

// New returns an Auditor that audits nothing before Start.
func New(o Options) *Auditor { return &Auditor{opts: o, stop: func() {}} }

// Close ends the audits, and kills one that runs.
func (a *Auditor) Close() { a.stop() }

// Start begins to audit views. It must not overlap with Close.
func (a *Auditor) Start() {
	failing := false
	a.stop = background.Every(lookEvery, func(ctx context.Context, _ int) {
		all, err := a.opts.Settings.Store.All(ctx)
		for _, p := range all {
			if p.Checks.AuditBudget > 0 && p.State != api.Applying {
				err = errors.Join(err, a.auditProject(ctx, p))
			}
		}
		if err != nil && !failing && ctx.Err() == nil {
			a.opts.Log.Warn("audits cannot be read or stored", "error", a.opts.Settings.Secrets.HideError(err))
		}
		failing = err != nil
	})
}

// outputsOf yields the views of a project, each with its job.
func outputsOf(p *api.Project) iter.Seq2[api.Dataset, string] {
	return func(yield func(api.Dataset, string) bool) {
		for _, r := range p.Resources {
			for _, o := range r.Outputs {
				if r.Kind == api.JobResource && o.Mode == api.WriteView && !yield(o.Dataset, r.Name) {
					return
				}
			}
		}
	}
}

// observe returns what is known of a view. Its Code is empty if no job writes it, or while a rebuild replaces it.
func (a *Auditor) observe(name, job string) ledger.View {
	v := ledger.View{Name: name, Job: job, Version: -1}
	j := a.opts.Jobs.Last(dataflow.Pipeline(job))
	if j == nil {
		return v
	}
	sinks := a.opts.Datasets.WritersOf(&j.Graph, name)
	if len(sinks) == 1 && !sqljob.IsStaged(sinks[0]) {
		v.Code, v.Version = string(j.ID)+"/"+j.PackHash, a.opts.Jobs.WrittenVersion(j.Pipeline, sinks[0].Name)
	}
	return v
}

// auditProject runs the next audit of a project, if one is due.
func (a *Auditor) auditProject(ctx context.Context, p *api.Project) error {
	l, err := a.load(ctx, p.Name)
	began := clock.Wall().Now().UTC()
	if err != nil || l.Rests(p.Checks.AuditBudget, began) {
		return err
	}
	var views []ledger.View
	for d, job := range outputsOf(p) {
		views = append(views, a.observe(d.Name, job))
	}
	ready := slices.DeleteFunc(slices.Clone(views), func(v ledger.View) bool { return v.Code == "" })
	v, keys, found := l.Next(ready, began, int(xxhash.Sum64String(rand.Text())%viewaudit.Buckets))
	nodes := a.opts.Nodes()
	if !found || len(nodes) == 0 {
		return nil
	}
	report := a.run(ctx, nodes[0], p, v, keys)
	if ctx.Err() != nil {
		return nil
	}
	for _, check := range []*model.AuditCheck{&report.Rows.AuditCheck, &report.State} {
		if check.Outcome == model.AuditFailed {
			*check = cmp.Or(a.doubt(ctx, v, began), *check)
		}
	}
	return a.save(ctx, p.Name, l.After(views, v, report, began, clock.Wall().Now().UTC()))
}

// doubt returns the outcome that replaces a difference which may be no fault, or the zero value.
func (a *Auditor) doubt(ctx context.Context, v ledger.View, began time.Time) model.AuditCheck {
	if a.observe(v.Name, v.Job).Code != v.Code {
		return model.NotChecked("its job was changed during the audit")
	}
	// An erasure changes inputs, tables and state one after the other.
	erasures, err := a.opts.Erasures(ctx)
	overlaps := func(r *erasure.Record) bool { return r.Finished.IsZero() || r.Finished.After(began) }
	if err != nil || slices.ContainsFunc(erasures.Records, overlaps) {
		return model.NotChecked("an erasure that had not finished may explain what differs")
	}
	return model.AuditCheck{}
}

// run runs the process of an audit on a node, and waits for its report.
func (a *Auditor) run(
	ctx context.Context, node string, p *api.Project, v ledger.View, keys viewaudit.Range,
) ledger.Report {
	req := Request{Request: viewaudit.Request{View: v.Name, Keys: keys, AllBelow: smallView}}
	info, _ := a.opts.Jobs.Job(v.Job) // without it there is no checkpoint to check
	for _, e := range info.Epochs {
		if e.Finished && e.Epoch > req.Checkpoint.Epoch {
			req.Checkpoint = e.Ref
		}
	}
	text, _ := json.Marshal(req) // it has only strings and numbers
	process := runner.Process{
		Key: keyPrefix + rand.Text(), Command: []string{"weir", "task", "audit", string(text)},
		Env: a.opts.Env(node), Timeout: timeLimit, Log: folderOf(p.Name) + "/log",
	}
	for key, value := range control.MergeSettings(a.opts.Settings.Cluster, p.Settings) {
		if strings.HasPrefix(key, "connections.kafka.") {
			process.Env[viewaudit.SettingPrefix+key] = value
		}
	}
	ended := make(chan control.TaskEnded, 1)
	a.waiting.Store(process.Key, ended)
	defer a.waiting.Delete(process.Key)
	defer a.opts.Tasks.Forget(node, process)

	began := clock.Wall().Monotonic()
	for ctx.Err() == nil && slices.Contains(a.opts.Nodes(), node) {
		a.opts.Tasks.Run(node, process)
		select {
		case <-clock.After(clock.Wall(), repeatEvery):
		case <-ctx.Done():
		case end := <-ended:
			var report ledger.Report
			took := clock.Wall().Monotonic() - began
			if took >= timeLimit {
				report = unchecked(keys, "its audit took longer than an hour")
				report.Rows.Scaled = took
			} else if end.Exit != 0 || json.Unmarshal(end.Answer, &report) != nil {
				a.opts.Log.Warn("an audit could not run", "view", v.Name, "node", node, "reason", end.Reason)
				report = unchecked(keys, "the process of its audit has failed, as the job manager's log says")
			}
			report.Took = took
			return report
		}
	}
	return unchecked(keys, "its task manager was lost or drained")
}

// Ended takes the outcome of a process, and reports whether that was one of an audit.
func (a *Auditor) Ended(m control.TaskEnded) bool {
	if waiter, ok := a.waiting.LoadAndDelete(string(m.Job)); ok {
		waiter.(chan control.TaskEnded) <- m
	}
	return strings.HasPrefix(string(m.Job), keyPrefix)
}
