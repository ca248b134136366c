package erase

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/rebuild"
	"github.com/weirstream/weir/sql/identity"
)

// planRebuilds plans those of the views that need and allow it, and takes what that cures out of reach.
func (p *planner) planRebuilds(
	job string, reach *identity.Reach, views map[string]bool, reads []string, after []int,
) (steps []int) {
	unfiltered := slices.IndexFunc(reads, func(name string) bool {
		return !slices.ContainsFunc(p.Steps, func(s api.ErasureStep) bool { return s.Dataset == name })
	})
	var replaced []api.Unreached
	var rebuilt []string
	for i := range reach.Outputs {
		o := &reach.Outputs[i]
		clean := o.Way != identity.Stuck && o.Why == "" && o.Upstream == nil
		if clean || !views[o.Dataset] || o.Way == identity.Anonymous {
			continue
		}
		obstacle := ""
		if unfiltered >= 0 {
			obstacle = "; a rebuild would read the people from " + reads[unfiltered]
		} else if err := p.checkRebuild(job, o.Dataset); err != nil {
			obstacle = "; it is not rebuilt: " + err.Error()
		} else {
			if o.Way == identity.Stuck {
				o.Way = identity.Follows
			}
			replaced = append(replaced, o.Upstream...)
			o.Why, o.Counts, o.Upstream = "", false, nil
			rebuilt = append(rebuilt, o.Dataset)
		}
		if o.Why != "" {
			o.Why += obstacle
		}
	}
	reach.Unreached = slices.DeleteFunc(reach.Unreached, func(u api.Unreached) bool {
		needs := func(o identity.Output) bool { return slices.Contains(o.Upstream, u) }
		return slices.Contains(replaced, u) && !slices.ContainsFunc(reach.Outputs, needs)
	})
	if rebuilt == nil {
		return nil
	}
	all, err := p.rebuildsOf(job, rebuilt)
	p.err = cmp.Or(p.err, err)
	for _, r := range all {
		for _, view := range r.Tables {
			steps = p.add(api.ErasureStep{Action: model.EraseRebuild, Dataset: view, Job: r.Name}, after, steps)
		}
	}
	return steps
}

// rebuildsOf returns the rebuild of some views of a job, and then those of the jobs that it would stop. These are
// erased later like any other job, because their other inputs may still have the people.
func (p *planner) rebuildsOf(job string, views []string) ([]api.Rebuild, error) {
	all, err := rebuild.OfViews(p.record, views)
	if err != nil {
		return nil, err
	}
	all[0].Tables = views
	for i, r := range all[1:] {
		if p.jobs[r.Name] || slices.ContainsFunc(all[:i+1], func(o api.Rebuild) bool { return o.Name == r.Name }) {
			return nil, fmt.Errorf("the readers of the job %s form a cycle with the job %s", job, r.Name)
		}
	}
	return all, nil
}

// checkRebuild returns why a view cannot be rebuilt together with the readers of its appends.
func (p *planner) checkRebuild(job, view string) error {
	all, err := p.rebuildsOf(job, []string{view})
	var later []string
	for i, r := range slices.Backward(all) {
		if i > 0 {
			err = p.checkFiltered(r.Tables)
		}
		if err = cmp.Or(err, p.facts.CheckRebuild(p.ctx, r.Name, r.Tables, later)); err != nil {
			break
		}
		later = append(later, r.Name)
	}
	return err
}

// checkFiltered refuses views whose sources would send the people of earlier erasures again.
func (p *planner) checkFiltered(views []string) error {
	filtered := []string{api.TableDataset, api.TopicDataset, lineage.FilesDataset}
	for _, view := range views {
		for _, w := range p.graph.Writers(lineage.Parse(view)) {
			for _, d := range p.graph.Inputs(w) {
				if !slices.Contains(filtered, d.Kind) {
					return fmt.Errorf("its reader %s may then read erased people from %s", view, d)
				}
			}
		}
	}
	return nil
}

// RebuildAt returns the views that are rebuilt together from a step on, and the jobs that are rebuilt after them. It
// returns no views if an earlier step includes this one.
func RebuildAt(steps []api.ErasureStep, at int) (views, later []string) {
	job := steps[at].Job
	if at > 0 && steps[at-1].Action == model.EraseRebuild && steps[at-1].Job == job {
		return nil, nil
	}
	for _, s := range steps[at:] {
		switch {
		case s.Action != model.EraseRebuild:
			return views, later
		case s.Job == job:
			views = append(views, s.Dataset)
		default:
			later = append(later, s.Job)
		}
	}
	return views, later
}
