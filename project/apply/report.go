package apply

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
	mu      sync.Mutex // guards all below
	report  api.DeploymentReport
	began   map[int]time.Duration
	changed bool // since the last snapshot
}

func newReporter(plan api.DeploymentReport) *reporter {
	plan.Steps = slices.Clone(plan.Steps)
	return &reporter{report: plan, began: map[int]time.Duration{}, changed: true}
}

func (r *reporter) begin(i int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began[i], r.report.Steps[i].State, r.changed = clock.Wall().Monotonic(), api.StepRunning, true
}

func (r *reporter) end(i int, failure string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	step := &r.report.Steps[i]
	step.State, step.Error, r.changed = api.StepDone, failure, true
	if failure != "" {
		step.State = api.StepFailed
	}
	if began, timed := r.began[i]; timed {
		step.Elapsed = clock.Wall().Monotonic() - began
	}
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

// reporting runs the steps of an apply, and reports their progress.
func (a *Runner) reporting(ctx context.Context, steps func() error) error {
	project := a.request.Record.Name
	if project == "" {
		return steps()
	}
	journal, _ := a.journal.snapshot()
	stop := a.reporter.start(ctx, func(request context.Context, r api.DeploymentReport) error {
		r.Final = r.Final && !errors.Is(context.Cause(ctx), ErrHandedOver)
		return a.Client.ReportDeployment(request, project, journal.Revision, r)
	})
	err := steps()
	if ctx.Err() != nil || IsLost(err) {
		_ = stop(hastyTimeout) // the cluster also notices that the reports have stopped
	} else if unsent := stop(reportTimeout); unsent != nil {
		a.journal.say("warning: the web console will not show all steps of this apply: %v", unsent)
	}
	return err
}
