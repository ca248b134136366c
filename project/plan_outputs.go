package project

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

// isKept reports whether an output is a table or a topic that keeps the results of its job.
func isKept(o api.Output) bool { return o.Mode != api.WriteDeadLetters && isOwnable(o.Dataset) }

// formerWriter returns the other job from which that of a step takes over an output, or "".
func (p *basis) formerWriter(s *Step, o api.Output) string {
	writes := func(r api.Resource) bool {
		return r.Kind == api.JobResource &&
			slices.ContainsFunc(r.Outputs, func(was api.Output) bool { return was.Dataset == o.Dataset })
	}
	if o.Mode == api.WriteDeadLetters || writes(p.owned[key{s.Kind, s.Name}]) {
		return ""
	}
	others := []string{p.before.Writers[o.Dataset.String()]}
	for _, r := range p.before.Resources {
		if writes(r) {
			others = append(others, r.Name)
		}
	}
	for _, other := range others {
		if other != "" && other != s.Name && !p.stillWrites(other, o.Dataset) {
			return other
		}
	}
	return ""
}

// takeViews refuses the views of a job that another job wrote last, if they cannot move.
func (p *jobPlanner) takeViews(s *Step) {
	for _, o := range s.job.Outputs {
		other := p.formerWriter(s, o)
		if s.submit && other != "" && o.Mode == api.WriteView && !isOwnable(o.Dataset) {
			s.Refused = fmt.Sprintf("the view %s belongs to the job %s, and only a view with a name in the lake can move: "+
				"give it another path", o.Dataset, other)
		}
	}
}

// takeSinks plans for the other outputs of a job that another job wrote last.
func (p *jobPlanner) takeSinks(s *Step) error {
	for _, o := range s.job.Outputs {
		other := p.formerWriter(s, o)
		if !s.submit || other == "" || o.Mode == api.WriteView {
			continue
		}
		replaces, err := p.replaceMoved(s, o, other)
		if err != nil {
			return err
		}
		loss := "can get the rows of that job again, and keeps any key that is deleted during the move or that the " +
			"new query lacks"
		if replaces {
			loss = "is computed again, and loses the rows that the new query does not write"
		}
		cure := "if the job was renamed, say so under renamed in weir.yaml"
		if _, owned := p.owned[key{s.Kind, other}]; !owned { // renamed knows only the jobs of the last apply
			cure = "to continue that job, give this one its name"
		}
		s.risks(fmt.Sprintf("it does not have the state of the job %s, so %s %s: %s", other, o.Dataset, loss, cure), o.Dataset)
	}
	return nil
}

// replaceMoved lets an INSERT with a key replace the rows of its former job in a table, if the cluster finds that the
// inputs can be replayed. That job must have stopped writing by then.
func (p *jobPlanner) replaceMoved(s *Step, o api.Output, former string) (bool, error) {
	_, owned := p.owned[key{api.JobResource, former}]
	i := slices.IndexFunc(s.Datasets, func(c api.OutputChange) bool { return s.job.datasetOf(c) == o.Dataset })
	if i < 0 || s.Datasets[i].Way != api.WayCreate || s.Refused != "" || s.rebuild != nil ||
		o.Mode != api.WriteChange || o.Dataset.Kind != api.TableDataset || sqlOf(s.job) == nil ||
		p.project.loader.declared[o.Dataset].shared || owned && !p.selects(api.JobResource, former) {
		return false, nil
	}
	q := s.question(aboutPreview)
	q.Request.Ways = map[string]api.Way{}
	for name, datasets := range s.job.endpoints() {
		if slices.Contains(datasets, o.Dataset) {
			q.Request.Ways[string(name)] = api.WayRebuild
		}
	}
	answer, err := p.askPreview(q)
	k := slices.IndexFunc(answer.Changes, func(c api.OutputChange) bool { return q.Request.Ways[c.Name] != "" })
	if k < 0 || answer.Refused != "" {
		return false, err
	}
	found := answer.Changes[k]
	s.Datasets[i].Way, s.Datasets[i].ReplacesRows = found.Way, found.ReplacesRows
	if found.Way == api.WayLoseHistory && !p.mayLoseHistory(o.Dataset) {
		s.Refused = fmt.Sprintf("the totals in %s would be overwritten by those of the records that are left, because %s: "+
			"leave it in the job %s, or accept the loss with --lose-history %[1]s", o.Dataset, found.Why, former)
	}
	if !found.ReplacesRows {
		s.Details = append(s.Details, fmt.Sprintf("the rows of %s are not replaced, because %s", o.Dataset, found.Why))
		return false, nil
	}
	s.Datasets[i].Why = found.Why
	s.exceptions = maps.Clone(s.exceptions) // the first preview took the old rows to stay
	for table := range s.exceptions {
		if lineage.Table(table) == o.Dataset {
			s.exceptions[table] = answer.Exceptions[table]
		}
	}
	maps.Copy(q.Request.Ways, s.request.Ways)
	q.Request.Ways[found.Name] = found.Way
	s.request.Ways, s.awaits = q.Request.Ways, true
	planned := func(job string) int {
		return slices.IndexFunc(p.project.Jobs, func(j *Job) bool { return j.Name == job })
	}
	if planned(former) > planned(s.Name) {
		s.Details = append(s.Details, "the job "+former+" stops until its own step")
		s.work.Stops, p.names.stops[o.Dataset.String()] = append(s.work.Stops, former), []string{former}
	}
	return true, nil
}

func (p *basis) stillWrites(name string, d api.Dataset) bool {
	return slices.ContainsFunc(p.project.Jobs, func(j *Job) bool {
		return j.Name == name && slices.ContainsFunc(j.Outputs, func(o api.Output) bool { return o.Dataset == d })
	})
}

// moveOutputs plans for a flow or a Go job that continues at its position with other outputs. An SQL job fills a new
// output from the start of its inputs.
func (p *jobPlanner) moveOutputs(s *Step) {
	if !s.submit || s.Action == Create || s.request.Fresh || jobfile.RunsSQL(s.File) {
		return
	}
	had := map[string]bool{}
	was, owned := p.owned[key{s.Kind, s.Name}]
	for _, o := range was.Outputs {
		had[o.Dataset.String()] = isKept(o)
	}
	for name, writer := range p.before.Writers {
		had[name] = had[name] || !owned && writer == s.Name
	}
	maps.DeleteFunc(had, func(_ string, wrote bool) bool { return !wrote })
	known := owned || len(had) > 0
	var added []string
	var incomplete []api.Dataset
	for _, o := range s.job.Outputs {
		if name := o.Dataset.String(); isKept(o) && !had[name] {
			added, incomplete = append(added, name), append(incomplete, o.Dataset)
		}
	}
	for _, o := range s.job.Outputs {
		delete(had, o.Dataset.String())
	}
	if added == nil || !known {
		return
	}
	lacks := fmt.Sprintf("it continues at its position, so %s gets only later rows: weir rebuild computes the earlier ones of a table", strings.Join(added, ", "))
	if len(had) == 0 {
		s.Details = append(s.Details, lacks)
		return
	}
	gone := strings.Join(slices.Sorted(maps.Keys(had)), ", ")
	s.risks(fmt.Sprintf("%s is no longer written, and %s", gone, lacks), incomplete...)
}

// resumeInserts asks for consent if a job has an INSERT again that it once had, because it has lost that one's state.
func (p *jobPlanner) resumeInserts(s *Step) {
	for i, c := range s.Datasets {
		if c.View || c.Way != api.WayCreate || sqlOf(s.job) == nil {
			continue
		}
		if d := s.job.datasetOf(c); p.before.Writers[d.String()] == s.Name && p.owned[key{s.Kind, s.Name}].Digest != "" {
			loss := fmt.Sprintf("%s keeps the rows of an earlier INSERT, and may get them again", d)
			s.risks(loss, d)
			s.Datasets[i].Loses = append(c.Loses, loss)
		}
	}
}
