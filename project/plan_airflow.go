package project

import (
	"path"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
)

// holdBrokenDAGs finds the DAGs of the project that stay because of a broken file.
func (p *basis) holdBrokenDAGs() error {
	broken, defined := map[string]bool{}, map[string]bool{}
	for _, f := range p.project.Broken {
		broken[f.File] = true
	}
	for _, d := range p.project.DAGs {
		defined[d.Definition.Name] = true
	}
	for _, r := range p.before.Resources {
		if r.Kind == api.DAGResource && !defined[r.Name] && broken[p.project.Config.Path(r.File)] {
			p.held = append(p.held, r)
		}
	}
	return nil
}

// resources returns what the project owns after the apply.
func (p *basis) resources() []api.Resource {
	return p.withUnselected(append(p.project.Resources(), p.held...))
}

// planMissingDAG completes the step of a DAG that the project no longer has.
func (p *planner) planMissingDAG(s *Step) {
	if path.Ext(s.File) != ".py" {
		s.Loses = []string{"its runs and their logs are deleted"}
		return
	}
	s.Action, s.Details = Retire, []string{"it is no longer scheduled, and keeps its runs until weir dag remove " + s.Name}
}

// disowns reports whether the project no longer owns the resource after the step.
func (s *Step) disowns() bool { return apply.Disowns(string(s.Action), s.Kind) }
