package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/erasures"
	"github.com/weirstream/weir/node/findings"
	"github.com/weirstream/weir/node/monitor"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/node/trends"
	"github.com/weirstream/weir/project/bill"
)

// This file gives the REST API access to the leader's components for projects, monitoring and erasures. It only
// delegates, and combines their answers in the status of a project.

// Projects returns the records of the cluster's projects. New records are written through ProjectService.
func (c *Cluster) Projects() *projects.Store { return c.settings.Store }

// ConnectKafka connects to the brokers of a named connection in settings.
func (c *Cluster) ConnectKafka(ctx context.Context, settings map[string]string, name string) (*kgo.Client, error) {
	return c.monitor.ConnectKafka(ctx, settings, name)
}

// ProjectStatus returns the problems and the cost of a project. It does not count dead letters.
func (c *Cluster) ProjectStatus(ctx context.Context, p *api.Project) (api.ProjectStatus, error) {
	s, err := c.monitor.ProjectStatus(ctx, p)
	c.Queries.NoteTimeFilters(ctx, p, s.Datasets)
	c.Queries.NoteCoverage(ctx, p, s.Datasets)
	s.Problems = append(s.Problems, c.erasures.Problems(ctx, p)...)
	s.Cost = bill.OfProjects(c.Billing(), c.Jobs.Jobs(), p)
	s.OlderEngines = slices.DeleteFunc(c.OlderEngines(ctx), func(e api.OlderEngine) bool {
		isJob := func(r api.Resource) bool { return r.Kind == api.JobResource && r.Name == e.Job }
		return !slices.ContainsFunc(p.Resources, isJob)
	})
	for _, n := range c.Jobs.Nodes() {
		if n.Sick != "" {
			s.SickNodes = append(s.SickNodes, cmp.Or(n.Name, "job manager's own"))
		}
	}
	return s, err
}

// WhileStoresAnswer is that of the monitor.
func (c *Cluster) WhileStoresAnswer(ctx context.Context, lake bool, work func(context.Context)) []api.Problem {
	return c.monitor.WhileStoresAnswer(ctx, lake, work)
}

// OlderEngines returns the unfinished jobs whose packs run another engine than the leader.
func (c *Cluster) OlderEngines(ctx context.Context) []api.OlderEngine {
	// Flows, SQL jobs and jobs that are linked into the program run in the engine of their node.
	return c.packs.OlderEngines(ctx, slices.DeleteFunc(c.Jobs.Unfinished(), func(j *fsm.Job) bool {
		return j.PackHash == "" || steps.IsFile(&j.Graph)
	}))
}

// Billing returns what the request cost of jobs depends on.
func (c *Cluster) Billing() api.Billing {
	checkpoints, _ := c.opts.Secrets.Reveal(c.opts.Checkpoints) // that succeeded when the store was opened
	return api.Billing{
		Checkpoints: objstore.Billed(checkpoints), Lake: objstore.Billed(c.opts.Lake),
		Interval: c.opts.CheckpointInterval,
	}
}

// Overview returns the steps of the cluster's jobs and the lineage of its datasets.
func (c *Cluster) Overview() *monitor.Overview { return c.monitor.Overview() }

// Trends returns the metrics of the cluster's pipelines over time. Close saves what is added to them.
func (c *Cluster) Trends() *trends.Recorder { return c.monitor.Trends() }

// Findings returns what watches the data of the cluster's projects.
func (c *Cluster) Findings() *findings.Service { return c.monitor.Findings() }

// Erasures returns the coordinator of the cluster's erasures.
func (c *Cluster) Erasures() *erasures.Coordinator { return c.erasures }
