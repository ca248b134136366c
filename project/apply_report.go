package project

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

const (
	reportEvery   = 2 * time.Second // at most, because each report is a write to the store and an audit entry
	reportTimeout = 30 * time.Second
	// hastyTimeout limits the last report after Ctrl-C or the loss of the cluster.
	hastyTimeout = 2 * time.Second
)

// A reporter tells the cluster the plan and the progress of an apply, for the web console. It sends them in the
// background, so no step waits for a report or fails with it.
type reporter struct {
	index map[*Step]int
	began map[*Step]time.Duration // used only by the apply's goroutine

	mu      sync.Mutex // guards all below
	report  api.DeploymentReport
	changed bool // since the last snapshot
}

func newReporter(p *Plan) *reporter {
	r := &reporter{index: map[*Step]int{}, began: map[*Step]time.Duration{}, changed: true}
	r.report = api.DeploymentReport{LeftOut: p.LeftOut, Warnings: p.Warnings, Cost: p.Cost}
	for i, s := range p.Steps {
		r.index[s] = i
		r.report.Steps = append(r.report.Steps, api.DeploymentStep{
			Action: string(s.Action), Kind: s.Kind, Name: s.Name, File: s.File,
			Details: s.Details, Loses: s.Loses, Datasets: s.Datasets, State: api.StepPending,
		})
	}
	return r
}

func (r *reporter) update(s *Step, change func(*api.DeploymentStep)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i, planned := r.index[s]; planned {
		change(&r.report.Steps[i])
		r.changed = true
	}
}

func (r *reporter) begin(s *Step) {
	r.began[s] = clock.Wall().Monotonic()
	r.update(s, func(step *api.DeploymentStep) { step.State = api.StepRunning })
}

func (r *reporter) end(s *Step) {
	r.update(s, func(step *api.DeploymentStep) {
		step.State, step.Error = api.StepDone, s.Failed
		if s.Failed != "" {
			step.State = api.StepFailed
		}
		if began, timed := r.began[s]; timed {
			step.Elapsed = clock.Wall().Monotonic() - began
		}
	})
}

// await names the job that has to catch up, or none.
func (r *reporter) await(job string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Awaits, r.changed = job, true
}

func (r *reporter) snapshot() (report api.DeploymentReport, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	report, changed, r.changed = r.report, r.changed, false
	report.Steps = slices.Clone(report.Steps)
	return report, changed
}

// start sends reports until stop is called, which sends the final one within a time limit. A cluster that is too old
// to take reports is no error.
func (r *reporter) start(
	ctx context.Context, send func(context.Context, api.DeploymentReport) error,
) (stop func(limit time.Duration) error) {
	ctx, abort := context.WithCancel(context.WithoutCancel(ctx))
	running, finish := context.WithCancel(ctx)
	wall, result := clock.Wall(), make(chan error, 1)
	go func() {
		var err error
		var sent time.Duration
		for final := false; !final && !errors.Is(err, api.NoRoute); {
			final = running.Err() != nil
			report, changed := r.snapshot()
			report.Final = final
			if changed || final || err != nil || wall.Monotonic()-sent >= api.DeploymentHeartbeat-reportEvery {
				request, cancel := context.WithTimeout(ctx, reportTimeout)
				sent = wall.Monotonic()
				err = send(request, report)
				cancel()
			}
			_ = clock.Sleep(running, wall, reportEvery) // if it is cut short, the final report is due
		}
		result <- err
	}()
	return func(limit time.Duration) error {
		defer abort()
		defer wall.AfterFunc(limit, abort).Stop()
		finish()
		if err := <-result; !errors.Is(err, api.NoRoute) {
			return err
		}
		return nil
	}
}

// reporting runs the steps of an apply that has just stored its first record, and reports their progress.
func (a *application) reporting(ctx context.Context, steps func(context.Context) error) error {
	revision := a.record.Revision
	stop := a.progress.start(ctx, func(ctx context.Context, r api.DeploymentReport) error {
		return a.cluster.ReportDeployment(ctx, a.Project, revision, r)
	})
	err := steps(ctx)
	if isLost(ctx, err) {
		_ = stop(hastyTimeout) // the cluster also notices that the reports have stopped
	} else if unsent := stop(reportTimeout); unsent != nil {
		a.say("warning: the web console will not show all steps of this apply: %v", unsent)
	}
	return err
}
