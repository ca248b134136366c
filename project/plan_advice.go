package project

import (
	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/advice"
)

// adaptAdvice lets the refusals and the losses of a plan name commands of its project.
func (p *Plan) adaptAdvice() {
	for _, s := range p.Steps {
		c := advice.Context{Environment: p.Environment} // without tables, because weir rebuild would use the old code
		if s.Kind == api.JobResource || s.Kind == api.DAGResource {
			c.Job, c.File = s.Name, s.File
		}
		s.Refused, s.Loses, s.Details = c.Adapt(s.Refused), adaptAll(c, s.Loses), adaptAll(c, s.Details)
		for i := range s.Datasets {
			d := &s.Datasets[i]
			d.Loses, d.Notes = adaptAll(c, d.Loses), adaptAll(c, d.Notes)
		}
	}
}

func adaptAll(c advice.Context, messages []string) (all []string) {
	for _, text := range messages {
		all = append(all, c.Adapt(text))
	}
	return all
}
