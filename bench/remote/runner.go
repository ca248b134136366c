package remote

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
)

// This file runs one job on the cluster, measures it and removes it.

const (
	lease          = time.Minute
	pollEvery      = 200 * time.Millisecond
	cleanUpTimeout = 2 * time.Minute
)

// A Runner runs workloads on one cluster.
type Runner struct {
	API         *api.Client
	Parallelism int
	Interval    time.Duration // between checkpoints
	Events      int64

	name string
}

// A Result is one run; the JSON of weir bench --job-manager.
type Result struct {
	Workload    string  `json:"workload"`
	Events      int64   `json:"events"`
	Parallelism int     `json:"parallelism"`
	Seconds     float64 `json:"seconds"`
	PerSecond   float64 `json:"events_per_second"`
	// P50 and Max are latencies in milliseconds. In the latency workload they are those of records, from the input topic
	// to a reader of the output. Otherwise they are those of checkpoints, whose barriers queue behind the rows.
	P50   float64        `json:"latency_p50_ms"`
	Max   float64        `json:"latency_max_ms"`
	Nodes []api.NodeLoad `json:"nodes"` // towards the end of the run, with that of other jobs
}

// runName returns the name from which those of all that the Runner makes are derived.
func (r *Runner) runName() string {
	if r.name == "" {
		var random [6]byte
		_, _ = rand.Read(random[:]) // it never fails
		r.name = namePrefix + hex.EncodeToString(random[:])
	}
	return r.name
}

// Nexmark runs a query on generated events, as a Go job or from its SQL.
func (r *Runner) Nexmark(ctx context.Context, query string, sql bool, density int64) (Result, error) {
	params := map[string]string{
		"events": strconv.FormatInt(r.Events, 10), "density": strconv.FormatInt(density, 10), "sql": strconv.FormatBool(sql),
	}
	return r.run(ctx, query, params, nil, nil)
}

// run runs a job to its end, or with beside until that has returned. beside starts when the job has had a checkpoint.
func (r *Runner) run(
	ctx context.Context, workload string, params, settings map[string]string, beside func(context.Context) error,
) (result Result, err error) {
	params["workload"], params["run"] = workload, r.runName()
	request := api.JobRequest{
		Pack: Pack, Name: r.runName() + "_" + workload, Params: params, Settings: settings, Parallelism: r.Parallelism,
	}
	// A restart would make the figures meaningless, so it ends the job.
	request.Options = model.JobOptions{Lease: lease, MaxRestarts: -1}
	request.Options.Checkpoint.Interval = r.Interval
	job, err := r.API.RunJob(context.WithoutCancel(ctx), request) // or an interrupt would lose the id of the job
	if err != nil {
		return result, fmt.Errorf("the cluster does not run the job %s: %w", Pack, err)
	}
	defer cleanUp(ctx, &err, "the pipeline "+request.Name, func(ctx context.Context) error {
		_, err := r.API.ChangeLease(ctx, string(job.Job), api.LeaseChange{Action: model.LeaseDiscard})
		return err
	})
	result, err = r.watch(ctx, string(job.Job), beside)
	result.Workload, result.Events, result.Parallelism = workload, r.Events, r.Parallelism
	result.PerSecond = float64(r.Events) / max(result.Seconds, time.Millisecond.Seconds())
	return result, err
}

// watch polls a job until it has finished, or until beside has returned.
func (r *Runner) watch(ctx context.Context, id string, beside func(context.Context) error) (result Result, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var began time.Time // by the clock of the leader, like the end
	durations, besideDone := map[dataflow.Epoch]time.Duration{}, errors.New("done")
	for clock.Sleep(ctx, clock.Wall(), pollEvery) == nil {
		job, err := r.API.Job(ctx, id)
		if err != nil {
			cancel(err)
			break
		}
		for _, c := range job.Checkpoints {
			if c.Status == "completed" || c.Status == "finished" {
				durations[c.Epoch] = c.Duration
			}
		}
		if job.Phase == model.Finished {
			sorted := slices.Sorted(maps.Values(durations))
			if len(sorted) > 0 {
				result.P50, result.Max = sorted[len(sorted)/2].Seconds()*1e3, sorted[len(sorted)-1].Seconds()*1e3
			}
			result.Seconds = job.Changed.Sub(cmp.Or(began, job.Submitted)).Seconds()
			return result, nil
		}
		if job.Phase.Terminal() {
			return result, fmt.Errorf("the job %s is %s: %s", job.Pipeline, job.Phase, job.Reason)
		}
		if job.Phase == model.Running {
			began = cmp.Or(began, job.Changed)
		}
		// The load means nothing before the job's first report.
		if job.Phase == model.Running && slices.ContainsFunc(job.Operators, func(o model.OperatorInfo) bool { return o.Out > 0 }) {
			balance, err := r.API.Balance(ctx)
			if err == nil { // otherwise the next request fails too, or the next poll has the load
				result.Nodes = balance.Nodes
			}
		}
		if beside != nil && (len(durations) > 0 || !job.IdleAsOf.IsZero()) {
			go func(f func(context.Context) error) { cancel(cmp.Or(f(ctx), besideDone)) }(beside)
			beside = nil
		}
		_, _ = r.API.RenewLease(ctx, id, api.LeaseRenewal{}) // it fails if the job has just ended, which the next poll shows
	}
	if errors.Is(context.Cause(ctx), besideDone) {
		return result, nil
	}
	return result, context.Cause(ctx)
}

// cleanUp removes something, also after an interrupt. If that fails, it adds to *err what is left.
func cleanUp(ctx context.Context, err *error, what string, remove func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTimeout)
	defer cancel()
	if failure := remove(ctx); failure != nil {
		*err = errors.Join(*err, fmt.Errorf("%s could not be removed: %w", what, failure))
	}
}
