package dev

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/cmd/weir/process"
)

// takeRefreshes notes the scheduled views of some files, and returns the files that have a job.
func (d *dev) takeRefreshes(ctx context.Context, files []string) (jobs []string, err error) {
	reader, err := d.compiler()
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		all, hasJob, err := reader.Refreshes(ctx, file, "")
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
		if err := d.cluster.Scheduler.SubmitDAG(ctx, r.DAG, "weir dev"); err != nil {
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
		if err := process.ExecSQL(ctx, process.InDuckDB(args), strings.NewReader(r.Statement), &said, &said); err != nil {
			return fmt.Errorf("%s is not refreshed: %s", r.View, cmp.Or(strings.TrimSpace(said.String()), err.Error()))
		}
		d.out.Linef("%s", strings.TrimSpace(said.String()))
	}
	return nil
}
