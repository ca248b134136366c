package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/taskmanager/pack"
)

// MayInspect returns why the caller of ctx may not see the rows and keys inside a job, or nil. That needs the select
// privilege on every table that the job reads. The job is named by its id or its pipeline.
func (c *Cluster) MayInspect(ctx context.Context, job string) error {
	return c.checkInputGrants(ctx, func(g inputGrants) error {
		j, err := c.Jobs.Job(job)
		if err != nil {
			return err
		}
		return g.check(ctx, jobVersion{j.Pipeline, &j.Plan.Graph, j.Pack, j.Params})
	})
}

// mayReadState is MayInspect for a checkpoint, which an earlier job of the pipeline may have written.
func (c *Cluster) mayReadState(ctx context.Context, m *checkpoint.Manifest) error {
	return c.checkInputGrants(ctx, func(g inputGrants) error { return g.check(ctx, g.writerOf(m)) })
}

// mayResume refuses a submission that takes over state which the caller of ctx may not read. The new job could show it.
func (c *Cluster) mayResume(ctx context.Context, s *jobmanager.Submission, restore string) error {
	return c.checkInputGrants(ctx, func(g inputGrants) error {
		g.packOptional = true // a savepoint from another cluster comes without it
		if j := c.Jobs.Live(s.Pipeline); j != nil && !s.Fresh && restore == "" {
			return g.check(ctx, jobVersion{j.Pipeline, &j.Graph, j.PackHash, j.Params})
		}
		from, err := sqlJobs{c}.startOf(ctx, s, restore)
		if from == nil {
			return err
		}
		return g.check(ctx, g.writerOf(from))
	})
}

// checkInputGrants calls check unless the caller of ctx may read every database.
func (c *Cluster) checkInputGrants(ctx context.Context, check func(inputGrants) error) error {
	who := c.LakeAccess(ctx).Person
	if who.Admin {
		return nil
	}
	names, rights, err := c.lakeRoot().grants(ctx)
	if err != nil {
		return c.opts.Secrets.HideError(err)
	}
	for database := range rights.Databases {
		if rights.May(who, database, catalog.Select) != nil {
			return c.opts.Secrets.HideError(check(inputGrants{c: c, who: who, names: names, rights: rights}))
		}
	}
	return nil
}

// inputGrants compares the inputs of jobs with the grants of one user.
type inputGrants struct {
	c            *Cluster
	who          catalog.Person
	names        *catalog.Catalog
	rights       *catalog.Rights
	packOptional bool // if a job's pack is gone, only its sources are checked
}

// A jobVersion has what determines the inputs of a job.
type jobVersion struct {
	pipeline dataflow.Pipeline
	graph    *dataflow.Graph
	packHash string
	params   map[string]string
}

// writerOf returns the job that wrote a checkpoint. Its parameters are known only while the cluster remembers it.
func (g inputGrants) writerOf(m *checkpoint.Manifest) jobVersion {
	v := jobVersion{pipeline: m.Pipeline, graph: &m.Plan.Graph, packHash: m.Pack}
	if j, err := g.c.Jobs.Job(string(m.Job)); err == nil && j.Pack == m.Pack {
		v.params = j.Params
	}
	return v
}

func (g inputGrants) check(ctx context.Context, v jobVersion) error {
	tables, err := g.lookupTables(ctx, v)
	if err != nil && !g.packOptional {
		return api.Errorf(api.Forbidden, "the lookup tables of job %s are unknown (%v), so its data is shown only to "+
			"users who may read every database: ask an admin", v.pipeline, err)
	}
	for _, op := range v.graph.Operators {
		for _, d := range g.c.opts.connectors().Datasets(op) {
			if d.Kind == spec.LakeTable && op.Kind != dataflow.KindSink {
				tables = append(tables, d.Name)
			}
		}
	}
	var errs []error
	does := fmt.Sprintf("job %s has data from", v.pipeline)
	for _, table := range tables {
		path, err := g.c.opts.Secrets.Reveal(table)
		if err != nil { // only task managers may have the keys in its URL, and they do not change which table it is
			path = table
		}
		errs = append(errs, g.c.lakeRoot().may(ctx, g.names, g.rights, g.who, does, path, []catalog.Right{catalog.Select}))
	}
	return errors.Join(errs...)
}

// lookupTables returns the tables that a flow or an SQL job reads without a source. Only its pack names them.
func (g inputGrants) lookupTables(ctx context.Context, v jobVersion) ([]string, error) {
	if v.packHash == "" || !steps.IsFile(v.graph) {
		return nil, nil
	}
	path, err := g.c.loader.fetch(ctx, g.c.store, v.packHash+pack.Suffix)
	if err != nil {
		return nil, err
	}
	s := jobmanager.Submission{Request: jobmanager.Request{Pack: path, Params: v.params}, PackHash: v.packHash}
	tables, _, err := flowTables(g.c.opts.connectors(), &s)
	return tables, err
}
