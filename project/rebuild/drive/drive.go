// Package drive plans and carries out the rebuild of a project's tables through the REST API of a cluster. The
// commands use it, and so does the job manager that leads. docs/reference/changes.md is the manual.
//
// Concurrency: a Driver may be used from any goroutine, and a Plan from one at a time. Durability: the project's
// record has the steps that are not done, so any Driver can finish what another has begun.
package drive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/lineage"
)

// A Driver rebuilds tables with the rights of a client.
type Driver struct {
	// During calls work, and meanwhile shows what is waited for. It may be nil.
	During func(what func(time.Duration) string, work func() error) error
	Say    func(format string, args ...any) // reports a step that has ended; may be nil

	LoseHistory []string // the tables that may lose rows whose input can no longer be read

	client     *api.Client
	connectors *spec.Registry
}

// New returns a driver for the cluster of a client. The connectors say which datasets its jobs write.
func New(client *api.Client, connectors *spec.Registry) Driver {
	return Driver{client: client, connectors: connectors}
}

func (d Driver) during(what string, work func() error) error {
	return d.showing(func(time.Duration) string { return what }, work)
}

func (d Driver) showing(what func(time.Duration) string, work func() error) error {
	if d.During == nil {
		return work()
	}
	return d.During(what, work)
}

func (d Driver) say(format string, args ...any) {
	if d.Say != nil {
		d.Say(format, args...)
	}
}

// Begin stores the steps of a plan in the project's record.
func (d Driver) Begin(ctx context.Context, plan *Plan) error { return d.save(ctx, plan, plan.Steps) }

func (d Driver) save(ctx context.Context, plan *Plan, left []Step) error {
	next := plan.record
	next.Rebuilds = nil
	for _, s := range left {
		next.Rebuilds = append(next.Rebuilds, s.Rebuild)
	}
	stored, err := d.client.PutProject(api.WithCredentials(ctx), next)
	if err == nil {
		plan.record = stored
	}
	return err
}

// Finish does the steps of a plan that has begun, and takes each off the project's record.
func (d Driver) Finish(ctx context.Context, plan *Plan) error {
	for i := range plan.Steps {
		s := &plan.Steps[i]
		err := d.Rebuild(ctx, s.Rebuild, nil, false)
		if err == nil {
			err = d.save(ctx, plan, plan.Steps[i+1:])
		}
		if err != nil {
			return plan.adapt(s, fmt.Errorf("rebuilding %s: %w; the same command or weir apply finishes the rebuild",
				strings.Join(s.Tables, ", "), err))
		}
		if s.Kind == api.DAGResource && len(s.Runs) == 0 {
			d.say("%s keeps its old rows until the DAG %s runs: weir dag run %[2]s starts it now", strings.Join(s.Tables, ", "), s.Name)
			continue
		}
		s.Done = true
		d.say("replaced %s", strings.Join(s.Tables, ", "))
	}
	return nil
}

// adapt lets the error of a step advise commands of the project, other than the rebuild that has just failed.
func (p *Plan) adapt(s *Step, err error) error {
	c := advice.For(&p.record, s.Name)
	c.Tables = nil
	return c.AdaptError(err)
}

// Failed returns the project's next record after Finish has failed. The step at which that stopped has the cause.
func (p *Plan) Failed(cause error) api.Project {
	next := p.record
	next.Rebuilds = slices.Clone(next.Rebuilds)
	next.Rebuilds[0].Error = cause.Error()
	return next
}

// Rebuild computes the tables of one job or DAG again, and waits until they are replaced. If req is not nil, the job is
// upgraded to it in the same step. With dry it only returns why it would refuse. It can be called again for the same r.
func (d Driver) Rebuild(ctx context.Context, r api.Rebuild, req *api.JobRequest, dry bool) error {
	for _, name := range r.Tables {
		if lineage.Parse(name).Kind != api.TableDataset && r.Kind != api.JobResource { // the cluster knows what a job can do
			return fmt.Errorf("%s is not a Delta table, so its rows cannot be replaced", name)
		}
	}
	switch r.Kind {
	case api.DAGResource:
		return d.rebuildTasks(ctx, r, dry)
	case api.JobResource:
		started, err := d.startRebuild(ctx, r, req, dry)
		if err != nil || dry {
			return err
		}
		return d.Await(ctx, started.Job, strings.Join(r.Tables, ", "), started.Ends)
	}
	return fmt.Errorf("the %s %s has nothing to rebuild: only jobs and DAGs have", r.Kind, r.Name)
}

// firstLine leaves out the stack of a panic.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
