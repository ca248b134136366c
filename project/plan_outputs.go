package project

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/jobfile"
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

// takeOutputs plans for the outputs of a job that another job wrote last.
func (p *jobPlanner) takeOutputs(s *Step) {
	for _, o := range s.job.Outputs {
		other := p.formerWriter(s, o)
		switch _, owned := p.owned[key{api.JobResource, other}]; {
		case !s.submit || other == "":
		case o.Mode != api.WriteView:
			s.Loses = append(s.Loses, fmt.Sprintf("it does not have the state of the job %s, so %s can get the rows of "+
				"that job again, and keeps any key that is deleted during the move or that the new query lacks: "+
				"if the job was renamed, say so under renamed in weir.yaml", other, o.Dataset))
		case !isOwnable(o.Dataset):
			s.Refused = fmt.Sprintf("the view %s belongs to the job %s, and only a view with a name in the lake can move: "+
				"give it another path", o.Dataset, other)
		case owned && p.older && p.deployedViews()[o.Dataset.Name] != "":
			s.Refused = fmt.Sprintf("the view %s belongs to the job %s, and the cluster is too old to move it: upgrade "+
				"the cluster or, if the file was renamed, add SET 'pipeline.name' = '%[2]s'", o.Dataset, other)
		}
	}
}

func (p *basis) stillWrites(name string, d api.Dataset) bool {
	return slices.ContainsFunc(p.project.Jobs, func(j *Job) bool {
		return j.Name == name && slices.ContainsFunc(j.Outputs, func(o api.Output) bool { return o.Dataset == d })
	})
}

// moveOutputs plans for a flow or a Go job that continues at its position with other outputs. An SQL job fills a new
// output from the start of its inputs.
func (p *jobPlanner) moveOutputs(s *Step) {
	if !s.submit || s.Action == Create || s.request.Fresh || jobfile.IsSQL(s.File) {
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
	for _, o := range s.job.Outputs {
		if name := o.Dataset.String(); isKept(o) && !had[name] {
			added = append(added, name)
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
	s.Loses = append(s.Loses, fmt.Sprintf("%s is no longer written, and %s", strings.Join(slices.Sorted(maps.Keys(had)), ", "), lacks))
}

// resumeInserts asks for consent if a job has an INSERT again that it once had, because it has lost that one's state.
func (p *jobPlanner) resumeInserts(s *Step) {
	for i, c := range s.Datasets {
		if c.View || c.Way != api.WayCreate || sqlOf(s.job) == nil {
			continue
		}
		if d := s.job.datasetOf(c); p.before.Writers[d.String()] == s.Name && p.owned[key{s.Kind, s.Name}].Digest != "" {
			loss := fmt.Sprintf("%s keeps the rows of an earlier INSERT, and may get them again", d)
			s.Loses, s.Datasets[i].Loses = append(s.Loses, loss), append(c.Loses, loss)
		}
	}
}
