package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// refreshes returns those of the scheduled views in a file, and whether there is a job to run beside them. pipeline
// may be empty.
func (c compiler) refreshes(ctx context.Context, path, pipeline string) (all []sqljob.Refresh, hasJob bool, err error) {
	if !jobfile.IsSQL(path) || !isJobFile(path) {
		return nil, true, nil
	}
	d, err := c.read(ctx, path)
	if err != nil {
		return nil, false, err
	}
	j := d.(*sqljob.Job)
	all, err = j.Refreshes(cmp.Or(pipeline, j.Name))
	return all, all == nil || len(j.Compiled.Plan.Nodes) > 0, err
}

// schedule submits the DAGs of scheduled views, and starts a run of each.
func (c *client) schedule(ctx context.Context, all []sqljob.Refresh) error {
	for _, r := range all {
		if err := c.api.SubmitDAG(ctx, r.DAG); err != nil {
			return fmt.Errorf("view %s: %w", r.View, err)
		}
		if _, err := c.api.StartRun(ctx, r.DAG.Name, api.RunRequest{}); err != nil {
			return fmt.Errorf("view %s: %w", r.View, err)
		}
		c.said.Linef("%s is refreshed now and then %s, by the DAG %s", r.View, r.DAG.Schedule.When, r.DAG.Name)
	}
	return nil
}

// reschedule submits the scheduled views of the file that a job was started with or upgraded to. They get the job's
// parameters.
func (c *client) reschedule(ctx context.Context, path, job string) error {
	if !jobfile.IsSQL(path) {
		return nil
	}
	j, err := c.api.Job(ctx, job)
	if err != nil {
		return err
	}
	all, _, err := c.compiler(io.Discard).with(j.Params).refreshes(ctx, path, string(j.Pipeline))
	if err != nil {
		return err
	}
	return c.schedule(ctx, all)
}

// takeRefreshes notes the scheduled views of some files, and returns the files that have a job.
func (d *dev) takeRefreshes(ctx context.Context, files []string) (jobs []string, err error) {
	reader, err := d.compiler()
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		all, hasJob, err := reader.refreshes(ctx, file, "")
		if err != nil {
			return nil, err
		}
		if d.refreshes = append(d.refreshes, all...); hasJob {
			jobs = append(jobs, file)
		}
	}
	return jobs, nil
}

// schedule submits the DAGs of the scheduled views. They are refreshed at once too, if their inputs exist already.
func (d *dev) schedule(ctx context.Context) error {
	for _, r := range d.refreshes {
		if err := d.cluster.SubmitDAG(ctx, r.DAG, "weir dev"); err != nil {
			return fmt.Errorf("view %s: %w", r.View, err)
		}
		d.out.Linef("%s is refreshed %s, by the DAG %s", r.View, r.DAG.Schedule.When, r.DAG.Name)
	}
	if err := d.refresh(ctx); err != nil {
		d.out.Linef("%v", err)
	}
	return nil
}

// refresh computes each scheduled view once, in the order of the files.
func (d *dev) refresh(ctx context.Context) error {
	settings := d.cluster.Settings()
	args := []string{"--lake", settings["lake.root"], "--secrets", d.opts.secrets}
	if d.opts.listen != "" {
		args = append(args, "--job-manager", d.opts.listen)
	}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if strings.HasPrefix(key, "connections.kafka.") {
			args = append(args, "--set", key+"="+settings[key])
		}
	}
	for _, r := range d.refreshes {
		var said strings.Builder
		if err := execSQL(ctx, args, strings.NewReader(r.Statement), &said, &said); err != nil {
			return fmt.Errorf("%s is not refreshed: %s", r.View, cmp.Or(strings.TrimSpace(said.String()), err.Error()))
		}
		d.out.Linef("%s", strings.TrimSpace(said.String()))
	}
	return nil
}
