package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/book"
)

// A problem also has the outputs of the tasks that did not run because of it.
type problem struct {
	api.Problem
	skipped []api.Dataset
}

// An inspection finds the problems of one project.
type inspection struct {
	*api.Project
	Facts
	found []*problem
}

// add notes a problem. Its Help lacks the program and the environment, and its ID the project and the kind.
func (in *inspection) add(p api.Problem) *problem {
	p.Project, p.ID, p.Help = in.Name, in.Name+"/"+string(p.Kind)+"/"+p.ID, "weir "+p.Help
	if in.Environment != api.DevEnvironment {
		p.Help += " --env " + in.Environment
	}
	p.Cause, _, _ = strings.Cut(p.Cause, "\n") // a stack may follow
	if in.Name != "" {
		p.Cause = advice.For(in.Project, p.Job).Adapt(p.Cause)
	}
	in.found = append(in.found, &problem{Problem: p})
	return in.found[len(in.found)-1]
}

// problemsOf returns what is wrong with a project's last apply and with its resources.
func problemsOf(p *api.Project, f Facts, connectors *spec.Registry) []*problem {
	in := &inspection{Project: p, Facts: f}
	in.apply()
	for i := range p.Resources {
		switch r := &p.Resources[i]; r.Kind {
		case api.JobResource:
			in.job(r)
			in.conditions(r, connectors)
		case api.DAGResource:
			in.dag(r)
		case api.TopicResource:
			if d := lineage.Parse(r.Name); f.Data[d].Missing {
				in.add(api.Problem{Kind: api.ResourceMissing, ID: r.Name, Summary: r.Name + " does not exist", Help: "apply", Datasets: []api.Dataset{d}})
			}
		case api.TableResource: // the record does not say whether its writer is to create it
		}
	}
	return in.found
}

func (in *inspection) apply() {
	unfinished := api.Problem{Kind: api.ApplyUnfinished, ID: fmt.Sprint(in.Revision), Help: "apply", Since: in.At}
	switch who := cmp.Or(in.User, in.By, "an unknown user"); in.State {
	case api.Applied:
	case api.Applying:
		unfinished.Summary = "the apply by " + who + " is still running, or was interrupted"
		if in.IsBeingApplied() {
			unfinished.Summary, unfinished.Help = "the cluster is still running the apply by "+who, "status --history"
		}
		in.add(unfinished)
	default:
		unfinished.Summary = fmt.Sprintf("the apply by %s has %s", who, in.State)
		undone := func(r api.Resource) bool { return r.Kind == api.JobResource && in.Jobs[r.Name].Abandoned != "" }
		if slices.ContainsFunc(in.Resources, undone) { // the same files would fail again
			unfinished.Summary += ": correct the failing query before you apply again, or go back"
			if in.Files != "" {
				unfinished.Help = "apply --revision previous"
			}
		}
		in.add(unfinished)
	}
	for _, r := range in.Rebuilds {
		p := api.Problem{Kind: api.RebuildUnfinished, ID: string(r.Kind) + "/" + r.Name, Help: "apply", Since: in.At,
			Summary: "the rebuild of " + strings.Join(r.Tables, ", ") + " has not finished", Cause: r.Error}
		if in.State == api.Applied {
			p.Help = "rebuild " + strings.Join(r.Tables, " ")
		}
		for _, table := range r.Tables {
			p.Datasets = append(p.Datasets, lineage.Parse(table))
		}
		in.add(p)
	}
}

func (in *inspection) job(r *api.Resource) {
	j, known := in.Jobs[r.Name]
	failed, reason := j.lastFailure()
	p := api.Problem{ID: "job/" + r.Name, Job: r.Name, Since: j.Changed, Datasets: lineage.Written(r, nil)}
	if known && j.Abandoned != "" && !j.Phase.Terminal() {
		undone := api.Problem{Kind: api.RebuildUnfinished, ID: p.ID + "/abandoned", Job: r.Name, Since: j.Changed}
		undone.Summary = "job " + r.Name + " runs without the last change of its views"
		undone.Cause, undone.Help = j.Abandoned, "log "+r.Name
		in.add(undone)
	}
	switch {
	case !known:
		p.Kind, p.Summary, p.Help = api.ResourceMissing, "is not on the cluster", "apply"
		p.Cause = "if this cluster replaces one that was lost, run weir recover instead of an apply"
	case j.Denied != "":
		p.Kind, p.Cause, p.Help = api.JobBlocked, j.Denied, "info "+r.Name
		p.Summary = "is suspended, because " + j.Submitter + " has lost a privilege that it needs"
	case j.hasReadAll(), j.Phase == fsm.Suspended && in.State == api.Applying && in.Waits(r.Name):
		return
	case j.Phase == fsm.Failed:
		p.Kind, p.Summary, p.Cause, p.Help = api.JobFailed, "has failed", j.Reason, "log "+r.Name
	case j.Phase.Terminal() && in.Name == "":
		return
	case j.Phase.Terminal():
		p.Kind, p.Summary, p.Help = api.ResourceStopped, "was stopped", "apply"
		if j.Changed.Sub(failed) < LoopOver {
			p.Summary, p.Cause = "was stopped after a failure", reason
		}
	case j.keepsRestarting(in.Now):
		p.Kind, p.Summary, p.Cause, p.Help = api.JobRestarting, fmt.Sprintf("keeps restarting (%d restarts)", j.Restarts), reason, "log "+r.Name
		p.Since = j.Failures[len(j.Failures)-1].Since
	case (j.Phase == fsm.Restarting || j.Phase == fsm.Initializing) && j.Reason != "" && in.Now.Sub(failed) < LoopOver:
		p.Kind, p.Summary, p.Cause, p.Help, p.Since = api.JobRestarting, "is restarting", reason, "log "+r.Name, failed
	case j.waits(in.Now, startWithin):
		p.Kind, p.Summary, p.Cause, p.Help = api.JobBlocked, "has not started", cmp.Or(j.Reason, j.Progress), "info "+r.Name
	case j.HeldUp() != "":
		p.Kind, p.Summary, p.Cause, p.Help, p.Since = api.JobBlocked, "is held up", j.Trouble, "why "+r.Name, time.Time{}
	default:
		return
	}
	p.Summary = "job " + r.Name + " " + p.Summary
	in.add(p)
}

// conditions adds a problem for each reason why the results of a job are outdated or wrong although it runs.
func (in *inspection) conditions(r *api.Resource, connectors *spec.Registry) {
	j := in.Jobs[r.Name]
	if len(j.Conditions) == 0 || j.Phase.Terminal() && !j.hasReadAll() {
		return
	}
	figures := figuresOf(j, connectors)
	for _, c := range j.Conditions {
		p := api.Problem{Kind: api.ProblemKind(c.Kind), ID: "job/" + r.Name + "/" + string(c.Operator), Job: r.Name,
			Cause: c.String(), Since: c.Since, Help: "info " + r.Name}
		p.Datasets = lineage.Written(r, func(o api.Output) bool { return figures.leadingTo(o.Dataset)(c.Operator) })
		switch c.Kind {
		case jobmanager.Blocked: // job reports it
			continue
		case jobmanager.Behind:
			p.Summary, p.Help = "is far behind its input", "why "+r.Name
			if j.Scaling.Limit != "" {
				p.Cause += "; " + j.Scaling.Limit
			}
		case jobmanager.RecordsRejected:
			p.Summary, p.Help = "rejects every record", "log "+r.Name
			if slices.ContainsFunc(r.Outputs, func(o api.Output) bool { return o.Mode == api.WriteDeadLetters }) {
				p.Help = "errors list " + r.Name
			}
		case jobmanager.SubmitterUnknown:
			p.Summary, p.Datasets = "runs without a check of its privileges", nil // their rows are right
			if in.Name != "" {
				p.Help = "apply"
			}
		case jobmanager.RetractionsDropped:
			p.Summary = "has dropped retractions, so its results are wrong until they are rebuilt without a TTL"
			if in.Name != "" && len(p.Datasets) > 0 && p.Datasets[0].Kind == api.TableDataset {
				p.Help = "rebuild " + p.Datasets[0].String()
			}
		}
		p.Summary = "job " + r.Name + " " + p.Summary
		in.add(p)
	}
}

func (in *inspection) dag(r *api.Resource) {
	d, known := in.DAGs[r.Name]
	whole := api.Problem{ID: "dag/" + r.Name, DAG: r.Name, Datasets: lineage.Written(r, nil)}
	if !known && in.Name == "" { // it has just been removed
		return
	}
	if !known {
		whole.Kind, whole.Summary, whole.Help = api.ResourceMissing, "DAG "+r.Name+" is not on the cluster", "apply"
		in.add(whole)
		return
	}
	inPhase := func(run *Run, phase book.Phase) []api.Dataset {
		return lineage.Written(r, func(o api.Output) bool { return run.Tasks[o.Task].Phase == phase })
	}
	ofTask := func(kind api.ProblemKind, run *Run, task, summary string, datasets []api.Dataset) {
		in.add(api.Problem{Kind: kind, ID: r.Name + "/" + task, DAG: r.Name, Summary: summary, Cause: run.Tasks[task].Reason, Since: run.Ended,
			Help: fmt.Sprintf("dag logs %s %s %s", r.Name, run.ID, task), Datasets: datasets}).skipped = inPhase(run, book.UpstreamFailed)
	}
	last, explained := d.lastRun(), map[string]bool{}
	for _, c := range r.Checks {
		if v, run := d.check(c.Task); v == bad {
			explained[c.Task] = true
			ofTask(api.CheckFailed, run, c.Task, fmt.Sprintf("the data check %s of %s failed in run %s of DAG %s", c.Task, c.Dataset, run.ID, r.Name), []api.Dataset{c.Dataset})
		}
	}
	if last != nil && last.Phase == book.Failed {
		failed := slices.DeleteFunc(slices.Sorted(maps.Keys(last.Tasks)), func(task string) bool { return last.Tasks[task].Phase != book.Failed || explained[task] })
		switch summary := fmt.Sprintf("run %s of DAG %s failed", last.ID, r.Name); {
		case len(failed) > 0:
			ofTask(api.RunFailed, last, failed[0], summary+" in task "+strings.Join(failed, ", "), inPhase(last, book.Failed))
		case len(explained) == 0:
			in.add(api.Problem{Kind: api.RunFailed, ID: r.Name, DAG: r.Name, Summary: summary, Since: last.Ended, Help: "dag runs " + r.Name + " " + last.ID,
				Datasets: lineage.Written(r, func(o api.Output) bool { return last.Tasks[o.Task].Phase != book.Succeeded })})
		}
	}
	if d.Paused && in.Name != "" {
		whole.Kind, whole.Summary, whole.Help = api.ResourceStopped, "DAG "+r.Name+" is paused", "dag resume "+r.Name
		in.add(whole)
	}
}

// overdue returns a problem for each dataset that has had no new rows for longer than one of the rules allows.
func overdue(p *api.Project, f Facts) []*problem {
	in, seen := &inspection{Project: p, Facts: f}, map[api.Dataset]bool{}
	for _, w := range watchesOf(p) {
		v, since := judgeAge(f.Data[w.dataset], w.limit, p.At, f.Now)
		if w.limit > 0 && v == bad && !seen[w.dataset] {
			seen[w.dataset] = true
			in.add(api.Problem{Kind: api.DatasetOverdue, ID: w.dataset.String(), Summary: w.dataset.String() + " " + noRowsFor(w.limit), Since: since,
				Help: "lineage " + w.dataset.String(), Datasets: []api.Dataset{w.dataset}})
		}
	}
	return in.found
}

func noRowsFor(limit time.Duration) string {
	text := limit.String()
	if limit%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if limit%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return "has had no new rows for more than " + text
}
