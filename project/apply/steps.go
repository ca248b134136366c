package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
)

// This file has the steps other than those that start or upgrade a job. Each can be repeated.

// changeDatasets is the step of a topic, a table, a view, an index or the grants.
func (a *Runner) changeDatasets(ctx context.Context, s *step) error {
	if s.Stops != nil {
		if err := a.commit(ctx, func(j *Journal) { j.Sent[s.index] = "" }); err != nil {
			return err
		}
	}
	if err := a.stopOthers(ctx, s); err != nil {
		return err
	}
	defer a.takeTurn()()
	all, err := a.Client.ApplyDatasets(ctx, *s.Define)
	switch {
	case len(all.Changes) > 0 && all.Changes[0].Refused != "":
		return errors.New(all.Changes[0].Refused)
	case len(all.Views) > 0 && all.Views[0].Refused != "":
		return errors.New(all.Views[0].Refused)
	}
	return err
}

// stopOthers stops the jobs that must not run during a step.
func (a *Runner) stopOthers(ctx context.Context, s *step) error {
	for _, name := range s.Stops {
		j, err := a.Client.Job(ctx, name)
		if err == nil && !j.Phase.Terminal() {
			err = a.stop(ctx, j.ID, false)
		}
		if err != nil && !errors.Is(err, api.NotFound) {
			return err
		}
	}
	return nil
}

// takeTurn waits until fewer than RequestsAtOnce steps are sending their requests.
func (a *Runner) takeTurn() (done func()) {
	a.requests <- struct{}{}
	return func() { <-a.requests }
}

func (a *Runner) remove(ctx context.Context, s *step) (err error) {
	switch {
	case s.Action == Retire:
		err = a.cluster.retry(ctx, func() error { return a.Client.RetireDAG(ctx, s.Name) })
	case s.Kind == api.DAGResource:
		err = a.cluster.retry(ctx, func() error { return a.Client.RemoveDAG(ctx, s.Name) })
	case s.Job != nil && s.Job.Live:
		defer a.takeTurn()()
		err = a.stop(ctx, s.Job.Planned, s.Job.MayLose)
	}
	if err != nil && !errors.Is(err, api.NotFound) {
		return err
	}
	return a.takeOff(ctx, s)
}

// SubmitDAG sends a DAG. upload sends the pack of a task, and returns its name on the cluster.
func SubmitDAG(
	ctx context.Context, cluster *api.Client, def api.DAGDefinition, upload func(schedule.Task) (string, error),
) (err error) {
	def.Tasks = slices.Clone(def.Tasks)
	for i, t := range def.Tasks {
		if t.Job == nil {
			continue
		}
		def.Tasks[i].Job = new(*t.Job)
		if def.Tasks[i].Job.Pack, err = upload(t); err != nil {
			return fmt.Errorf("task %s: %w", t.Name, err)
		}
	}
	return cluster.SubmitDAG(ctx, def)
}

func (a *Runner) submitDAG(ctx context.Context, s *step) error {
	upload := func(t schedule.Task) (string, error) { return a.Upload(ctx, t.Job.Pack) }
	err := a.cluster.retry(ctx, func() error { return SubmitDAG(ctx, a.Client, *s.DAG, upload) })
	if err != nil || !s.Refresh {
		return err
	}
	return a.cluster.retry(ctx, func() error { // a second refresh does no harm
		_, err := a.Client.StartRun(ctx, s.Name, api.RunRequest{})
		return err
	})
}

// rebuild does the rebuild of a step, with the new version of its job if it has one.
func (a *Runner) rebuild(ctx context.Context, s *step) error {
	err := a.cluster.retry(ctx, func() error {
		if s.Job == nil || s.Job.Request == nil {
			return a.driver.Rebuild(ctx, *s.Rebuild, nil, false)
		}
		return a.withPack(ctx, s, func(r api.JobRequest) error { return a.driver.Rebuild(ctx, *s.Rebuild, &r, false) })
	})
	if err != nil {
		return err
	}
	return a.takeOff(ctx, s)
}
