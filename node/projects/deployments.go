package projects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
)

// This file records the progress of applies, which are runs of weir apply that deploy a project. Whoever carries out
// the steps reports the plan and their states. The leader stores the newest report of each apply in the checkpoint
// store, and derives the deployment history from these reports and the project's records.
//
// Invariants:
//
//   - Reports are only displayed. No decision depends on them.
//   - Only the token that began an apply may report on it, and a final report is never overwritten.
//   - The errors of steps may quote rows, so they are kept only in memory.

const (
	reportVersion = 1
	// maxReportBytes and keptRevisions bound what the plans of a project take in the store.
	maxReportBytes = 2 << 20
	// reportTimeout is the time without a report after which an apply counts as interrupted.
	reportTimeout = 3 * api.DeploymentHeartbeat
)

func reportFolder(project string) string { return "project-plans/" + project + "/" }

func reportKey(project string, revision int64) string {
	return fmt.Sprintf("%s%020d.json", reportFolder(project), revision)
}

// Deployments keeps the plans and the progress that applies report.
type Deployments struct {
	records *Store
	writeMu sync.Mutex // held while a report is checked and stored
	written atomic.Int64

	summaries sync.Map // of reportSummary, by report key
	// stepErrors holds the errors of a report's steps as a []string, by report key.
	stepErrors sync.Map
}

// A storedReport is a report as it is stored. It is zero for a revision that has none.
type storedReport struct {
	Version int                  `json:"version"`
	At      time.Time            `json:"at"`
	Report  api.DeploymentReport `json:"report"`
}

// encode returns the report as JSON. It omits the details of the datasets if the report is too large with them.
func (r storedReport) encode() ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil || len(text) <= maxReportBytes {
		return text, err
	}
	r.Report.Steps = slices.Clone(r.Report.Steps)
	for i := range r.Report.Steps {
		r.Report.Steps[i].Datasets = nil
	}
	r.Report.Warnings = append(slices.Clip(r.Report.Warnings), "the plan is too large to keep the changes of each dataset")
	text, err = json.Marshal(r)
	if len(text) > maxReportBytes {
		return nil, api.Errorf(api.InvalidRequest, "the plan has more than %d MiB, so the cluster does not keep it",
			maxReportBytes>>20)
	}
	return text, err
}

// A reportSummary holds what List needs of a report.
type reportSummary struct {
	steps, done, failed int
	final               bool
	at                  time.Time
}

func (r *storedReport) summary() reportSummary {
	t := reportSummary{steps: len(r.Report.Steps), final: r.Report.Final, at: r.At}
	for _, s := range r.Report.Steps {
		switch s.State {
		case api.StepDone:
			t.done++
		case api.StepFailed:
			t.failed++
		}
	}
	return t
}

// Written returns how many reports this leader has stored.
func (d *Deployments) Written() int64 { return d.written.Load() }

// ForgetErrors drops the errors of all steps.
func (d *Deployments) ForgetErrors() { d.stepErrors.Clear() }

// read returns a stored report, or the zero report if there is none.
func (d *Deployments) read(ctx context.Context, key string) (r storedReport, err error) {
	var text []byte
	err = objstore.Backoff{}.Do(ctx, func() (err error) {
		text, err = objstore.ReadAll(ctx, d.records.opts.Objects, key)
		return err
	})
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return r, nil
	case err != nil:
		return r, err
	case json.Unmarshal(text, &r) != nil || r.Version != reportVersion:
		return r, api.Errorf(api.Internal, "the plan %s in the checkpoint store is damaged or of a newer weir: "+
			"use that version, or delete the object, which no apply needs", key)
	}
	return r, nil
}

func (d *Deployments) summaryOf(ctx context.Context, key string) (reportSummary, error) {
	t, known := d.summaries.Load(key)
	if !known {
		r, err := d.read(ctx, key)
		if err != nil {
			return reportSummary{}, err
		}
		t, _ = d.summaries.LoadOrStore(key, r.summary()) // Report may have stored a newer one meanwhile
	}
	return t.(reportSummary), nil
}

// prune deletes a project's reports up to the revision last. It lists the folder, because older releases delete project
// records without their reports.
func (d *Deployments) prune(ctx context.Context, project string, last int64) error {
	if last < 1 {
		return nil
	}
	objects := d.records.opts.Objects
	for info, err := range objstore.All(ctx, objects, reportFolder(project), "") {
		if err != nil {
			return err
		}
		if info.Key > reportKey(project, last) {
			break
		}
		d.forget(info.Key)
		if err := objects.Delete(ctx, info.Key); err != nil {
			return err
		}
	}
	return nil
}

func (d *Deployments) forget(key string) {
	d.summaries.Delete(key)
	d.stepErrors.Delete(key)
}

func errNoDeployment(project string, revision int64) error {
	return api.Errorf(api.NotFound, "the project %.80q has no apply with revision %d: "+
		"weir status --history lists the revisions", project, revision)
}

// checkReporter returns an error unless a revision began an apply, and the token by wrote it.
func (d *Deployments) checkReporter(ctx context.Context, project string, revision int64, by string) error {
	if !plainName.MatchString(project) {
		return errNoProject(project)
	}
	r, err := d.records.revision(ctx, project, revision)
	switch {
	case errors.Is(err, objstore.ErrNotFound), err == nil && r.State != api.Applying:
		return errNoDeployment(project, revision)
	case err == nil && r.By != by:
		return api.Errorf(api.Forbidden, "%s has begun this apply, so only that token may report its progress", r.By)
	}
	return err
}

// Report replaces the report of the apply that began with a revision. by names the caller's token.
func (d *Deployments) Report(
	ctx context.Context, project string, revision int64, by string, report api.DeploymentReport,
) error {
	states := []api.StepState{api.StepPending, api.StepRunning, api.StepDone, api.StepFailed}
	invalid := func(s api.DeploymentStep) bool { return !slices.Contains(states, s.State) }
	if len(report.Steps) == 0 || slices.ContainsFunc(report.Steps, invalid) {
		return api.Errorf(api.InvalidRequest, "a report needs steps, each with one of the states %v", states)
	}
	if err := d.checkReporter(ctx, project, revision, by); err != nil {
		return err
	}
	d.writeMu.Lock()
	defer d.writeMu.Unlock()
	key, opts := reportKey(project, revision), d.records.opts
	// A request that timed out may arrive after the final report, and is then ignored.
	if before, err := d.summaryOf(ctx, key); err != nil || before.final {
		return err
	}
	report.Steps = slices.Clone(report.Steps)
	stepErrors := make([]string, len(report.Steps))
	for i := range report.Steps {
		stepErrors[i], report.Steps[i].Error = report.Steps[i].Error, ""
	}
	stored := storedReport{reportVersion, opts.Clock.Now().UTC(), report}
	text, err := stored.encode()
	if err != nil {
		return err
	}
	if err := opts.Leads(); err != nil {
		return api.Wrap(api.Unavailable, err)
	}
	err = objstore.Backoff{}.Do(ctx, func() error { return objstore.PutBytes(ctx, opts.Objects, key, text) })
	if err != nil {
		return api.Wrap(api.Internal, err)
	}
	d.stepErrors.Store(key, stepErrors)
	d.summaries.Store(key, stored.summary())
	d.written.Add(1)
	return nil
}

// List returns the applies of a project without their reports, newest first.
//
// An apply writes one or more records with the state Applying, and then one with its result. Any further record with a
// result comes from a rebuild.
func (d *Deployments) List(ctx context.Context, project string) ([]api.Deployment, error) {
	history, err := d.records.History(ctx, project)
	if err != nil {
		return nil, err
	}
	all := []api.Deployment{}
	var open *api.Deployment // the last element of all, while it has no result
	for _, r := range slices.Backward(history) {
		if r.State != api.Applying {
			if open != nil {
				open.Last, open.State = r, r.State
			}
			open = nil
			continue
		}
		t, err := d.summaryOf(ctx, reportKey(project, r.Revision))
		if err != nil {
			return nil, err
		}
		if open != nil {
			// A further record of the same apply has no report of its own. Any other record starts a new apply, so the
			// open one has ended without a result.
			f := open.First
			if t.steps == 0 && f.Files == r.Files && f.Commit == r.Commit && f.User == r.User {
				open.Last = r
				continue
			}
			open.State = api.Interrupted
		}
		all = append(all, api.Deployment{First: r, Last: r, State: r.State, Steps: t.steps, Done: t.done, Failed: t.failed})
		open = &all[len(all)-1]
		if t.final || t.steps > 0 && d.records.opts.Clock.Now().Sub(t.at) > reportTimeout {
			open.State = api.Interrupted // a later record with a result overrides this
		}
	}
	slices.Reverse(all)
	return all, nil
}

// Get returns the apply that has written a revision, with its report.
func (d *Deployments) Get(ctx context.Context, project string, revision int64) (api.Deployment, error) {
	all, err := d.List(ctx, project)
	if err != nil {
		return api.Deployment{}, err
	}
	i := slices.IndexFunc(all, func(x api.Deployment) bool {
		return x.First.Revision <= revision && revision <= x.Last.Revision
	})
	if i < 0 {
		return api.Deployment{}, errNoDeployment(project, revision)
	}
	found, key := all[i], reportKey(project, all[i].First.Revision)
	stored, err := d.read(ctx, key)
	if err != nil || stored.Version == 0 {
		return found, err
	}
	found.Report = &stored.Report
	kept, _ := d.stepErrors.Load(key)
	stepErrors, _ := kept.([]string)
	for i := range min(len(stepErrors), len(stored.Report.Steps)) {
		stored.Report.Steps[i].Error = stepErrors[i]
	}
	return found, nil
}
