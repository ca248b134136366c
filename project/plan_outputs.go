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

// takeOutputs plans for the outputs of a job that another job wrote last, as when a file was renamed.
func (p *Plan) takeOutputs(s *Step) {
	for _, o := range s.job.Outputs {
		other := p.before.Writers[o.Dataset.String()]
		switch _, owned := p.owned[key{api.JobResource, other}]; {
		case !s.submit || !isKept(o) || other == "" || other == s.Name || p.stillWrites(other, o.Dataset):
		case o.Mode != api.WriteView:
			s.Loses = append(s.Loses, fmt.Sprintf("it does not have the state of the job %s, so %s can get the rows of that job again: keep the name %[1]s, or run weir rebuild afterwards", other, o.Dataset))
		case owned && slices.ContainsFunc(p.owned[key{api.JobResource, other}].Outputs, func(was api.Output) bool { return was.Dataset == o.Dataset }):
			s.Refused = fmt.Sprintf("the view %s belongs to the job %s: if the file was renamed, add SET 'pipeline.name' = '%[2]s'; to move the view, apply without it, and then drop its table", o.Dataset, other)
		}
	}
}

func (p *Plan) stillWrites(name string, d api.Dataset) bool {
	return slices.ContainsFunc(p.project.Jobs, func(j *Job) bool {
		return j.Name == name && slices.ContainsFunc(j.Outputs, func(o api.Output) bool { return o.Dataset == d })
	})
}

// moveOutputs plans for a flow or a Go job that continues at its position with other outputs. An SQL job fills a new
// output from the start of its inputs.
func (p *Plan) moveOutputs(s *Step) {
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
