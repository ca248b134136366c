// Package report sends the plan and the progress of an apply to the cluster, which keeps them for the web console.
//
// Concurrency: a Reporter may be used from any goroutine. Durability: none.
package report

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

const (
	reportEvery = 2 * time.Second // at most, because each report is a write to the store and an audit entry
	// Timeout limits each report.
	Timeout = 30 * time.Second
	// HastyTimeout limits the last report after Ctrl-C or the loss of the cluster.
	HastyTimeout = 2 * time.Second
)

// A Reporter tells the cluster the plan and the progress of an apply, for the web console. It sends them in the
// background, so no step waits for a report or fails with it.
type Reporter struct {
	mu      sync.Mutex // guards all below
	report  api.DeploymentReport
	began   map[int]time.Duration
	changed bool // since the last snapshot
}

// New returns the Reporter of a plan.
func New(plan api.DeploymentReport) *Reporter {
	plan.Steps = slices.Clone(plan.Steps)
	return &Reporter{report: plan, began: map[int]time.Duration{}, changed: true}
}

// Begin notes that a step is running.
func (r *Reporter) Begin(i int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began[i], r.report.Steps[i].State, r.changed = clock.Wall().Monotonic(), api.StepRunning, true
}

// End notes the end of a step, which is done if failure is empty.
func (r *Reporter) End(i int, failure string) {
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

// Await names the job that has to catch up, or none.
func (r *Reporter) Await(job string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Awaits, r.changed = job, true
}

func (r *Reporter) snapshot() (report api.DeploymentReport, changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	report, changed, r.changed = r.report, r.changed, false
	report.Steps = slices.Clone(report.Steps)
	return report, changed
}

// Start sends reports until stop is called, which sends the final one within a time limit.
func (r *Reporter) Start(
	ctx context.Context, send func(context.Context, api.DeploymentReport) error,
) (stop func(limit time.Duration) error) {
	ctx, abort := context.WithCancel(context.WithoutCancel(ctx))
	running, finish := context.WithCancel(ctx)
	wall, result := clock.Wall(), make(chan error, 1)
	go func() {
		var err error
		var sent time.Duration
		for final := false; !final; {
			final = running.Err() != nil
			report, changed := r.snapshot()
			report.Final = final
			if changed || final || err != nil || wall.Monotonic()-sent >= api.DeploymentHeartbeat-reportEvery {
				request, cancel := context.WithTimeout(ctx, Timeout)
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
		return <-result
	}
}
