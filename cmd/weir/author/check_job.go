package author

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// checkJob checks a flow or an SQL job.
func (c *checker) checkJob(ctx context.Context, path string) error {
	d, err := c.job(ctx, path)
	if e, ok := errors.AsType[*sqljob.UnavailableError](err); ok {
		for _, f := range e.Faults {
			c.notes = append(c.notes, f.Error())
		}
		c.incomplete = true
		return nil
	}
	if err != nil {
		return err
	}
	c.jobs.Warn(d)
	params := d.Given(c.jobs.Params)
	p, err := d.Plan(params)
	if err != nil {
		return err
	}
	if _, err := d.Cases(); err != nil {
		return err
	}
	var called udf.Bundle
	for _, n := range p.Nodes {
		called = called.With(d.Functions().CalledBy(plan.Exprs(n.Op))...)
	}
	if job, ok := d.(*sqljob.Job); ok && job.Compiled != nil {
		for _, v := range job.Compiled.Views {
			if v.Node == nil {
				called = called.With(v.Functions...)
				c.notes = append(c.notes, v.Name+" has a schedule, so only the syntax of its query is checked")
			}
		}
		if len(p.Nodes) == 0 && len(job.Compiled.Views) == 0 {
			c.notes = append(c.notes, path+" has no materialized view and no INSERT, so it has nothing to run")
		}
	}
	faults := c.checkFunctions(ctx, path, called)
	if len(p.Nodes) > 0 {
		report, err := jobfile.Check(path, d, params, c.deployment(path))
		if err != nil {
			return err
		}
		faults = append(faults, c.take(report)...)
		if c.outputs != nil {
			c.outputs[d.Pipeline()], _ = lineage.OfPlan(p, d.Connectors()) // the report has its mistakes
		}
		if _, isSQL := d.(*sqljob.Job); isSQL && len(faults) == 0 {
			return c.watermarks.Add(path, d, params)
		}
	}
	return orNoFaults(faults)
}

// deployment returns how weir run would start the job at a path without flags.
func (c *checker) deployment(path string) jobfile.Deployment {
	var req api.JobRequest
	c.jobs.Project.Configure(path, &req)
	interval := cmp.Or(req.Options.Checkpoint.Interval, checkpoint.DefaultInterval)
	return jobfile.Deployment{Settings: req.Settings, CheckpointInterval: interval}
}

// take prints the warnings of a report, keeps its needs for the notes, and returns its mistakes.
func (c *checker) take(r jobfile.Report) flow.Faults {
	for _, w := range r.Warnings {
		c.warn(w)
	}
	c.needs = append(c.needs, r.Needs...)
	return r.Faults
}

// checkFunctions loads the Python functions that the file at a path calls.
func (c *checker) checkFunctions(ctx context.Context, path string, all udf.Bundle) (faults flow.Faults) {
	loader := udf.NewChecker(ctx)
	defer loader.Close()
	for _, f := range all {
		err, done := c.loaded[f.ID()]
		if !done {
			err = loader.Load(f)
		}
		if errors.As(err, new(udf.Unchecked)) {
			c.notes, err = append(c.notes, fmt.Sprintf("the Python function %s is not checked: %v", f.Name, err)), nil
		}
		if c.loaded[f.ID()] = err; err == nil {
			continue
		}
		fault := flow.Fault{File: f.File, Line: f.Line, Column: 1, Text: err.Error()}
		if f.Local {
			fault.File = path
		} else if c.jobs.Project != nil {
			fault.File = c.jobs.Project.Config.Path(f.File)
		}
		faults = append(faults, fault)
	}
	return faults
}
