package node

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

// This file says with whose privileges a job runs: those of the user who submitted its current version. What the
// cluster submits by itself, such as the next plan of a rebuild, changes nothing about that.

// jobAccess connects the jobs of a leader to its grants.
type jobAccess struct{ *Cluster }

// of returns the Access of a submission by the caller of ctx. given is the request as they sent it.
func (c jobAccess) of(ctx context.Context, s *jobmanager.Submission, given RunRequest) fsm.Access {
	who, known := token.CallerOf(ctx)
	if !known {
		return fsm.Access{}
	}
	a, last := fsm.Access{Submitter: who.Reference()}, c.Jobs.Last(s.Pipeline)
	if last != nil && (last.Access.Submitter != a.Submitter || last.Access.Inherited) {
		storedPack := s.PackHash != "" && s.Pack == given.Pack // an upload is copied to another path
		a.Inherited = storedPack || !maps.Equal(s.Params, given.Params) || !maps.Equal(s.Settings, given.Settings)
	}
	return a
}

// watch holds the running jobs to the grants until stop is called.
func (c jobAccess) watch() (stop func()) {
	if c.opts.Secret == "" { // everyone is an admin
		return func() {}
	}
	w := &access.Watcher{
		Guard: c.Access, Jobs: c.Jobs, Owner: c.Tokens(c.opts.Secret).Owner, Submitters: c.unrecordedSubmitters,
	}
	return w.Start()
}

// unrecordedSubmitters returns the submitters of the live jobs whose records have none.
func (c jobAccess) unrecordedSubmitters(ctx context.Context) (map[dataflow.JobID]string, error) {
	submitters := map[dataflow.JobID]string{}
	var unknown []*fsm.Job
	live := c.Jobs.Unfinished()
	c.book.Look(func(s *book.State) {
		for _, j := range live {
			if d := s.DAGs[runner.DAGOf(j.Request)]; d != nil {
				submitters[j.ID] = d.By
			} else if j.Access.Submitter == "" {
				unknown = append(unknown, j)
			}
		}
	})
	if unknown == nil {
		return submitters, nil
	}
	byPipeline, err := SubmittersInAuditLog(c.Jobs.Jobs(), func(q audit.Query) ([]audit.Entry, error) {
		page, err := c.Audit.Search(ctx, q, math.MaxInt32)
		return page.Entries, err
	})
	if err != nil { // a later upgrade may be among the entries that are missing
		return submitters, err
	}
	for _, j := range unknown {
		submitters[j.ID] = byPipeline[string(j.Pipeline)]
	}
	return submitters, nil
}

// SubmittersInAuditLog returns the token.Caller.Reference of the last user who submitted each pipeline of some jobs.
func SubmittersInAuditLog(
	jobs []jobmanager.Info, search func(audit.Query) ([]audit.Entry, error),
) (map[string]string, error) {
	q, pipelines := audit.Query{Object: "jobs"}, map[string]string{}
	for _, j := range jobs {
		for _, name := range []string{string(j.ID), string(j.Pipeline), j.Alias} {
			pipelines[name] = string(j.Pipeline)
		}
		if since := j.Submitted.Add(-time.Minute); q.Since.IsZero() || since.Before(q.Since) {
			q.Since = since
		}
	}
	delete(pipelines, "")
	entries, err := search(q)
	slices.SortStableFunc(entries, func(a, b audit.Entry) int { return a.At.Compare(b.At) })
	var requests []migrate.Request
	for _, e := range entries {
		by := token.Caller{Name: e.Who, ID: e.ID}.Reference()
		requests = append(requests, migrate.Request{By: by, What: e.What, With: e.With, Status: e.Status})
	}
	return migrate.JobSubmitters(requests, pipelines), err
}

// publicReason returns an error of a job or a DAG for an alert or an event. Those go to whoever reads a channel, so an
// error that may quote a row is left out unless everyone may read the inputs.
func (c jobAccess) publicReason(ctx context.Context, kind api.ResourceKind, name, reason string) string {
	if reason == "" || c.opts.Secret == "" || c.Access.MayQuote(token.WithCaller(ctx, token.Caller{}))(kind, name) == nil {
		return reason
	}
	if kind == api.DAGResource {
		return "the reason may quote data that needs a grant, so see weir dag runs " + name
	}
	return "the reason may quote data that needs a grant, so see weir info " + name
}
