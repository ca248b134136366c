package project

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/lineage"
)

// A FolderStep is the step of a job in a plain folder. Its action is Start, Change, or empty if it runs as it should.
type FolderStep struct {
	Step
	Params  map[string]string // with those that the job keeps
	Preview *api.Preview      // of a change
}

// A FolderPlan is the plan for a folder that is not a project. The cluster keeps no record of it, so nothing is removed
// and nothing may be lost. Each job stands by itself, and keeps the parameters that it was last given.
type FolderPlan struct {
	Steps map[string]*FolderStep // by file
	via   *observer
}

// decideFolder is decide for the jobs of a folder. It returns their steps by file.
func decideFolder(project *Project, in *inquiry, given api.JobRequest) map[string]*FolderStep {
	p, steps := &jobPlanner{basis: &basis{project: project, facts: in}}, map[string]*FolderStep{}
	_ = p.readDeployed() // the preview of such a job reports what is wrong
	if len(in.open) > 0 {
		return nil
	}
	for _, j := range project.Jobs {
		s := p.planFolderJob(j, given)
		s.work.Job, steps[j.File] = jobWork(&s.Step, in.jobs[j.Name]), s
	}
	return steps
}

func (p *jobPlanner) planFolderJob(j *Job, given api.JobRequest) *FolderStep {
	s := &FolderStep{Step: Step{Kind: api.JobResource, Name: j.Name, File: j.File, job: j, request: given}}
	s.Params, s.request.Params, s.request.Forget = map[string]string{}, j.Params, nil
	last := p.facts.jobs[j.Name]
	for name, value := range cmp.Or(last, new(api.Job)).Params {
		if slices.Contains(given.Forget, name) {
			s.request.Forget = append(s.request.Forget, name)
		} else {
			s.Params[name] = value
		}
	}
	maps.Copy(s.Params, j.Params)
	switch {
	case last == nil || last.Phase.Terminal():
		s.Action, s.submit = Start, true
	case !maps.Equal(last.Params, s.Params) || !p.hasCode(last, j) || last.Denied != "" ||
		last.Has(model.SubmitterUnknown):
		s.request.Parallelism, s.request.Options.Autoscale = 0, nil // they are for jobs that start
		answer, err := p.ask(&s.Step)
		if err != nil {
			answer.Refused = err.Error()
		}
		s.Action, s.submit, s.Preview, s.Refused = Change, true, &answer, answer.Refused
		s.request.Ways = waysOf(answer)
	}
	if last == nil {
		s.Refused = p.twinOf(j, s.Params)
	}
	return s
}

// twinOf refuses a new job if one outside the folder has computed one of its outputs from the same inputs. It is then
// probably that job under another name, and would write all its rows again.
func (p *jobPlanner) twinOf(j *Job, params map[string]string) (refusal string) {
	built := Job{Definition: j.Definition, Params: j.Definition.Given(params)}
	ends := func(operators []dataflow.Operator, kind dataflow.OpKind) (all []api.Dataset) {
		for _, op := range operators {
			if op.Kind == kind && !model.IsQueue(&op) {
				all = append(all, lineage.OfOperator(op, p.project.connectors)...)
			}
		}
		slices.SortFunc(all, api.Dataset.Compare)
		return slices.Compact(all)
	}
	own := sync.OnceValue(built.operators)
	for _, name := range slices.Sorted(maps.Keys(p.facts.jobs)) {
		other := p.facts.jobs[name].Plan.Graph.Operators
		if slices.ContainsFunc(p.project.Jobs, func(j *Job) bool { return j.Name == name }) ||
			!slices.Equal(ends(own(), dataflow.KindSource), ends(other, dataflow.KindSource)) {
			continue
		}
		for _, d := range ends(own(), dataflow.KindSink) {
			if slices.Contains(ends(other, dataflow.KindSink), d) {
				return fmt.Sprintf("the job %s has written %s from the same input, so its rows would be written twice: "+
					"keep the name %[1]s, write another output, or start the new job with weir run", name, d)
			}
		}
	}
	return ""
}
