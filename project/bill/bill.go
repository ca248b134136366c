package bill

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/cost"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
)

// OfJob returns the cost of a job. An interval of 0 is the cluster's. running is nil if the job does not exist yet.
func OfJob(b api.Billing, name string, outputs []api.Output, interval time.Duration, running *api.JobInfo) api.JobCost {
	j, seen := cost.Job{Checkpoints: b.Checkpoints}, map[api.Dataset]bool{}
	for _, o := range outputs {
		seen[o.Dataset] = true // other views of the same job do not read its table
		if o.Mode != api.WriteDeadLetters && billed(b, o.Dataset) {
			j.Outputs++
			if o.Mode == api.WriteView {
				j.Views++
			}
		}
		j.OtherSinks = j.OtherSinks || o.Mode != api.WriteView && o.Mode != api.WriteDeadLetters
	}
	for _, o := range outputs {
		for _, in := range o.Inputs {
			if !seen[in.Dataset] && billed(b, in.Dataset) {
				seen[in.Dataset] = true
				j.Inputs++
			}
		}
	}
	c := api.JobCost{Job: name, Interval: cmp.Or(interval, b.Interval, model.DefaultCheckpointInterval)}
	c.Idle = j.IdleMinute().Monthly(time.Minute)
	c.Busy = c.Idle
	if c.Interval > 0 {
		c.Busy += j.Checkpoint().Monthly(c.Interval)
	}
	if running != nil && !running.Phase.Terminal() {
		c.Measured = running.StoreRequests.Dollars
	}
	return c
}

func billed(b api.Billing, d api.Dataset) bool {
	inLake := !strings.Contains(d.Name, "://") && !filepath.IsAbs(d.Name)
	return d.Kind == api.TableDataset && (inLake && b.Lake || objstore.Billed(d.Name))
}

// Sum returns the jobs that cost something, with their total. It returns nil if there is none.
func Sum(jobs []api.JobCost) *api.ProjectCost {
	var p api.ProjectCost
	var measured float64
	for _, j := range jobs {
		if j.Measured != nil {
			measured += *j.Measured
			p.Total.Measured = &measured
		}
		if j.Cost != (api.Cost{}) {
			p.Jobs = append(p.Jobs, j)
			p.Total.Idle, p.Total.Busy = p.Total.Idle+j.Idle, p.Total.Busy+j.Busy
		}
	}
	if p.Jobs == nil {
		return nil
	}
	slices.SortStableFunc(p.Jobs, func(a, b api.JobCost) int {
		return cmp.Compare(*cmp.Or(b.Measured, &b.Busy), *cmp.Or(a.Measured, &a.Busy))
	})
	return &p
}

// OfProjects returns the cost of those jobs of some projects that have not ended, or nil.
func OfProjects(b api.Billing, jobs []api.JobInfo, projects ...*api.Project) *api.ProjectCost {
	live := map[string]*api.JobInfo{}
	for i, j := range jobs {
		if !j.Phase.Terminal() {
			live[string(j.Pipeline)] = &jobs[i]
		}
	}
	var all []api.JobCost
	for _, p := range projects {
		for _, r := range p.Resources {
			if j := live[r.Name]; j != nil && r.Kind == api.JobResource {
				all = append(all, OfJob(b, r.Name, r.Outputs, j.Options.Checkpoint.Interval, j))
			}
		}
	}
	return Sum(all)
}
