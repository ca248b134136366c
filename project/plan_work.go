package project

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/lineage"
)

// This file makes the steps of a plan self-contained: it gives those of jobs their requests, and the earlier steps that
// they need.

// assignWork completes the steps, and makes the records with which their apply begins and ends.
func (p *planner) assignWork() {
	ofJob := map[*Job]*Step{}
	for _, s := range p.Steps {
		ofJob[s.job] = s
	}
	p.first = p.record()
	p.first.State = api.Applying
	for i, s := range p.Steps {
		s.work.Rebuild = s.rebuild
		if s.disowns() {
			p.first.Resources = append(p.first.Resources, p.owned[key{s.Kind, s.Name}])
		}
		if s.Kind != api.JobResource || s.job == nil && !s.disowns() {
			continue
		}
		s.work.Job = jobWork(s, p.facts.jobs[s.Name])
		for k, earlier := range p.Steps[:i] {
			if why, needed := p.need(s, earlier); needed {
				s.work.Needs = append(s.work.Needs, api.Need{Step: k, Why: why})
			}
		}
		if s.job != nil && (s.submit || s.rebuild != nil) {
			p.awaitInputs(s, ofJob)
		}
		if s.submit {
			doubtOptions(&p.first, s.job)
		}
	}
	for _, j := range p.project.Jobs {
		p.applied = append(p.applied, api.Resource{Kind: api.JobResource, Name: j.Name, Digest: j.digest()})
	}
	for _, d := range p.project.DAGs {
		p.applied = append(p.applied, api.Resource{Kind: api.DAGResource, Name: d.Definition.Name, Digest: d.digest()})
	}
	p.applied = slices.DeleteFunc(p.applied, func(r api.Resource) bool { return !p.selects(r.Kind, r.Name) })
}

// jobWork returns what a step does with its job. last is the cluster's version, or nil.
func jobWork(s *Step, last *api.Job) *api.JobWork {
	w := &api.JobWork{Awaits: s.awaits, Live: s.live}
	if last != nil {
		w.Planned, w.MayLose = last.ID, s.disowns() && isFailing(last)
		w.Resumes = last.Phase != fsm.Canceled && !s.request.Fresh && len(last.Own()) > 0
	}
	if s.submit || s.rebuild != nil {
		w.Request = new(s.request)
		w.Request.Pending, w.Request.Inputs = nil, slices.Clone(s.request.Inputs)
		for i := range w.Request.Inputs { // their logs tell by then, so a repeated request rebuilds nothing twice
			w.Request.Inputs[i].Replaced = false
		}
	}
	return w
}

// need reports whether the step of a job must wait for an earlier one. why is set if it cannot be done without that.
func (p *planner) need(s, earlier *Step) (why string, needed bool) {
	was := p.owned[key{earlier.Kind, earlier.Name}].Outputs
	switch {
	case earlier.Kind == apply.ViewKind:
		if s.job != nil && (p.names.views[earlier.Name].Job == s.Name || slices.Contains(earlier.work.Stops, s.Name)) {
			why = fmt.Sprintf("the step of the view %s failed", earlier.Name)
		}
	case earlier.Kind == api.TableResource:
		if slices.Contains(datasetsOf(outputsOf(s)), lineage.Parse(earlier.Name)) {
			why = fmt.Sprintf("the step of %s failed", earlier.Name)
		}
	case earlier.Kind != api.JobResource:
	case s.job == nil: // readers are removed first
		return "", firstWritten(p.owned[key{s.Kind, s.Name}].Outputs, inputsOf(was)) != nil
	case earlier.job == nil:
		if d := firstWritten(s.job.Outputs, writtenBy(was)); d != nil {
			why = fmt.Sprintf("the old writer of %s has not stopped", d)
		}
	case slices.Contains(s.job.after, earlier.job):
		why = fmt.Sprintf("it reads from the job %s, which failed", earlier.Name)
	default: // their old versions may read or write what the other writes now
		own := p.owned[key{s.Kind, s.Name}].Outputs
		return "", firstWritten(s.job.Outputs, datasetsOf(was)) != nil ||
			firstWritten(earlier.job.Outputs, datasetsOf(own)) != nil
	}
	return why, why != ""
}

func writtenBy(outputs []api.Output) (all []api.Dataset) {
	for _, o := range outputs {
		all = append(all, o.Dataset)
	}
	return all
}

// firstWritten returns one of some datasets that is among some outputs, or nil.
func firstWritten(outputs []api.Output, among []api.Dataset) *api.Dataset {
	for _, o := range outputs {
		if o.Mode != api.WriteDeadLetters && slices.Contains(among, o.Dataset) {
			return &o.Dataset
		}
	}
	return nil
}

// awaitInputs names the writers and the mirrors that must be ready before the request of a step is sent.
func (p *planner) awaitInputs(s *Step, ofJob map[*Job]*Step) {
	read := inputsOf(s.job.Outputs)
	for _, j := range s.job.after {
		interrupted := p.before.State == api.Applying && p.selects(api.JobResource, j.Name) && p.facts.jobs[j.Name] != nil
		writer := api.Upstream{Job: j.Name, Behind: interrupted || p.isRestored(j)}
		for _, d := range writtenBy(j.Outputs) {
			if ofJob[j] != nil && d.Kind == api.TableDataset && isOwnable(d) && slices.Contains(read, d) {
				writer.Tables = append(writer.Tables, d.Name)
			}
		}
		s.work.Job.Writers = append(s.work.Job.Writers, writer)
	}
	for _, d := range read {
		if m, awaited := p.project.mirrored[d].awaited(d); awaited && s.submit {
			s.work.Job.Mirrors = append(s.work.Job.Mirrors, m)
		}
	}
}

// doubtOptions gives a job whose options change a digest that no files have. After an interruption, it is not known
// which options it runs with.
func doubtOptions(record *api.Project, j *Job) {
	i := slices.IndexFunc(record.Resources, func(r api.Resource) bool { return keyOf(r) == key{api.JobResource, j.Name} })
	r := &record.Resources[i]
	code, options, _ := strings.Cut(r.Digest, "/")
	switch {
	case code == "" || options == j.optionsDigest():
	case j.byGoal || strings.HasPrefix(options, goalMark):
		r.Digest = code + "/" + goalMark + "?"
	default:
		r.Digest = code + "/?"
	}
}
