package monitor

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/project/openlineage"
	"github.com/weirstream/weir/schedule/book"
)

// lineageEvery is the time between two looks at the runs of projects that post OpenLineage events.
const lineageEvery = time.Second

// lineageRuns finds the runs of projects in what the leader knows anyway, so that no job or task waits for it.
type lineageRuns struct {
	manager *jobmanager.Manager
	book    *book.Book
	jobs    map[dataflow.JobID]openlineage.Run // as of the last look
	reasons map[string]string                  // the public ones, so that a failed run costs one read of the grants
}

// reportLineage posts OpenLineage events until end is called.
func reportLineage(o Options) (end func()) {
	reporter := openlineage.NewReporter(openlineage.Options{
		Settings: o.Settings.Cluster, Reveal: o.Settings.Secrets.Reveal,
		Client: webclient.New(), Clock: clock.Wall(), Log: o.Log,
	})
	runs := &lineageRuns{manager: o.Jobs, book: o.Book}
	stop := background.Every(lineageEvery, func(ctx context.Context, _ int) {
		all, err := o.Settings.Store.All(ctx)
		if err == nil { // otherwise the next look tries again, and requests for projects report the error
			reporter.Observe(runs.withPublicReasons(ctx, runs.of(all), o.PublicReason))
		}
	})
	return func() {
		stop()
		reporter.Close()
	}
}

func (l *lineageRuns) withPublicReasons(
	ctx context.Context, runs []openlineage.Run, public status.PublicReason,
) []openlineage.Run {
	before := l.reasons
	l.reasons = map[string]string{}
	for i, r := range runs {
		if r.End != openlineage.Fail {
			continue
		}
		key := r.Resource.Name + "/" + r.Task + "/" + r.Key
		reason, known := before[key]
		if !known {
			reason = public(ctx, r.Resource.Kind, r.Resource.Name, r.Reason)
		}
		runs[i].Reason, l.reasons[key] = reason, reason
	}
	return runs
}

func (l *lineageRuns) of(projects []*api.Project) []openlineage.Run {
	owned := map[api.ResourceKind]map[string]openlineage.Job{api.JobResource: {}, api.DAGResource: {}}
	for _, p := range projects {
		for i := 0; i < len(p.Resources) && p.OpenLineage != ""; i++ {
			if r := &p.Resources[i]; owned[r.Kind] != nil {
				owned[r.Kind][r.Name] = openlineage.Job{Project: p, Resource: r}
			}
		}
	}
	return slices.Concat(l.ofJobs(owned[api.JobResource]), l.ofTasks(owned[api.DAGResource]))
}

func (l *lineageRuns) ofJobs(owned map[string]openlineage.Job) (all []openlineage.Run) {
	before := l.jobs
	if l.jobs = map[dataflow.JobID]openlineage.Run{}; len(owned) == 0 {
		return nil
	}
	for _, s := range l.manager.Statuses() {
		job, ok := owned[string(s.Pipeline)]
		if !ok {
			continue
		}
		run, known := before[s.ID]
		if !known || run.End != openlineage.JobEnd(s.Phase) {
			info, err := l.manager.Job(string(s.ID))
			if err != nil { // it has just been forgotten
				continue
			}
			run = openlineage.Run{
				Key:   string(info.ID) + "/" + info.Submitted.UTC().Format(time.RFC3339Nano),
				Began: info.Submitted, Ended: info.Changed, End: openlineage.JobEnd(info.Phase), Reason: info.Reason,
			}
		}
		run.Job = job
		all, l.jobs[s.ID] = append(all, run), run
	}
	return all
}

func (l *lineageRuns) ofTasks(owned map[string]openlineage.Job) (all []openlineage.Run) {
	if len(owned) == 0 {
		return nil
	}
	since := clock.Wall().Now().Add(-openlineage.Recent).UnixMicro()
	l.book.Look(func(s *book.State) {
		for _, run := range s.Runs {
			if dag, ok := owned[run.DAG]; ok && (!run.Phase.Over() || run.Ended >= since) {
				all = append(all, openlineage.Tries(dag, run)...)
			}
		}
	})
	return all
}
