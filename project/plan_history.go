package project

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/lineage"
)

func (p *basis) mayLoseHistory(d api.Dataset) bool {
	return slices.ContainsFunc(p.project.LoseHistory, func(name string) bool { return lineage.Table(name) == d })
}

// checkNamedLosses refuses a name in Project.LoseHistory that is no dataset. One that no step needs gets only a
// warning, because the command of an interrupted apply must work again.
func (p *planner) checkNamedLosses() error {
	if p.project.LoseHistory == nil {
		return nil
	}
	known := p.namesOfDatasets()
	for _, name := range p.project.LoseHistory {
		meant := known[lineage.Table(name).String()]
		switch {
		case meant == nil:
			return fmt.Errorf("--lose-history: the project has no table, view or sink %q%s",
				name, didYouMean(name, slices.Sorted(maps.Keys(known))))
		case !slices.ContainsFunc(p.Steps, func(s *Step) bool { return slices.ContainsFunc(meant, s.mayLose) }):
			p.warn("--lose-history %s is not needed, because no step loses its history", name)
		}
	}
	return nil
}

// namesOfDatasets returns what the project declares, writes or has written, by each name that consent may use.
func (p *planner) namesOfDatasets() map[string][]api.Dataset {
	all := map[string][]api.Dataset{}
	add := func(name string, d api.Dataset) {
		name = lineage.Table(name).String()
		all[name] = append(all[name], d)
	}
	for name := range p.before.Writers {
		add(name, lineage.Parse(name))
	}
	for _, r := range slices.Concat(p.project.Resources(), p.before.Resources) {
		for _, d := range providedBy(r) {
			add(d.Name, d)
			add(d.String(), d)
		}
	}
	for _, j := range p.project.Jobs {
		for _, o := range j.Outputs {
			add(o.Dataset.String(), o.Dataset)
		}
		for name, written := range j.endpoints() { // an INSERT has the name of a table in its file
			for _, o := range j.Outputs {
				if slices.Contains(written, o.Dataset) {
					add(string(name), o.Dataset)
				}
			}
		}
	}
	return all
}

// mayLose reports whether a step may need the consent to lose the history of a dataset. For a job that starts from
// scratch, only the cluster knows.
func (s *Step) mayLose(d api.Dataset) bool {
	switch {
	case s.rebuild != nil && slices.Contains(s.rebuild.Tables, d.String()), slices.Contains(slices.Concat(s.atRisk...), d):
		return true
	case s.job == nil:
		return s.Name == d.String() && (s.losesHistory || s.Refused != "")
	}
	return slices.ContainsFunc(s.Datasets, func(c api.OutputChange) bool {
		return (c.Way == api.WayLoseHistory || s.request.Fresh && c.ReplacesRows) && s.job.datasetOf(c) == d
	})
}

// otherWriter describes a job or a DAG whose rows a shared table has beside those of a step's job, or returns "". The
// cluster protects only the rows of jobs that are running.
func (p *basis) otherWriter(s *Step, d api.Dataset) string {
	if !p.project.loader.declared[d].shared {
		return ""
	}
	for _, r := range slices.Concat(p.project.Resources(), p.before.Resources) {
		if keyOf(r) != (key{s.Kind, s.Name}) && slices.Contains(lineage.Written(&r, nil), d) {
			return fmt.Sprintf("the %s %s", r.Kind, r.Name)
		}
	}
	return ""
}

// guardSharedTables asks for consent to lost history where a job replaces the rows of another writer.
func (p *jobPlanner) guardSharedTables(s *Step) {
	for i := range s.Datasets {
		c := &s.Datasets[i]
		if c.View || !c.ReplacesRows {
			continue
		}
		d := s.job.datasetOf(*c)
		other := p.otherWriter(s, d)
		if other == "" {
			continue
		}
		loss := fmt.Sprintf("the rows that %s has written to %s are deleted", other, d)
		c.Way, c.Loses = api.WayLoseHistory, append(c.Loses, loss)
		if !p.mayLoseHistory(d) {
			s.Refused = cmp.Or(s.Refused, fmt.Sprintf("%s: write another table, or accept that with --lose-history %s", loss, d))
		}
	}
}

// WarnOfPins says which jobs have lost history since the revision that the plan goes back to, and how to get it back.
func (p *Plan) WarnOfPins(to api.ProjectRevision) { p.decided.warnOfPins(to) }

func (p *planner) warnOfPins(to api.ProjectRevision) {
	for _, j := range p.project.Jobs {
		if p.facts.jobs[j.Name] == nil || !p.selects(api.JobResource, j.Name) {
			continue
		}
		renamed := slices.ContainsFunc(datasetsOf(j.Outputs), func(d api.Dataset) bool {
			return len(p.names.views[d.String()].Formerly) > 0
		})
		for _, e := range p.facts.jobs[j.Name].Epochs {
			until := time.UnixMicro(e.PinnedUntil).UTC()
			lost := until.Add(-api.PinLasts)
			if lost.Before(to.At) || until.Before(p.facts.now) {
				continue
			}
			c := advice.Context{Environment: p.Environment, Job: j.Name, File: j.File}
			p.warn("the job %s lost history at %s, and going back does not restore it; the old rows are pinned until %s: "+
				"read them with VERSION AS OF and a version from DESCRIBE HISTORY or, while its inputs have all records "+
				"since the loss, check out the files from just before it and run: %s",
				j.Name, lost.Format(time.RFC3339), until.Format(time.RFC3339), c.Restore(e.Key, renamed))
		}
	}
}
