package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/alert"
)

// A watched is one thing about which there can be an incident: a job, a check, or a dataset with a limit.
type watched struct {
	job       string
	condition jobmanager.ConditionKind // of the job; "" for its failures
	dag, task string
	dataset   api.Dataset
	limit     time.Duration
}

func (w watched) key() string {
	switch {
	case w.condition != "":
		return "job/" + w.job + "/" + string(w.condition)
	case w.job != "":
		return "job/" + w.job
	case w.task != "":
		return "check/" + w.dag + "/" + w.task
	}
	return fmt.Sprintf("stale/%s/%s", w.dataset, w.limit)
}

// aboutJob returns what is watched of a job. Each has its own incidents, so that a lasting one hides no other.
func aboutJob(name string) []watched {
	all := []watched{{job: name}}
	for _, kind := range jobmanager.ConditionKinds() {
		all = append(all, watched{job: name, condition: kind})
	}
	return all
}

// A watch has the channels of all rules that are about the same thing.
type watch struct {
	watched
	to []string
}

// watchesOf returns what the alert rules of a project are about, the shortest limits first.
func watchesOf(p *api.Project) (all []watch) {
	if len(p.Alerts) == 0 {
		return nil
	}
	graph, outputs, checks := lineage.NewGraph(p.Resources), map[string][]api.Dataset{}, map[api.Dataset][]watched{}
	for i := range p.Resources {
		r := &p.Resources[i]
		if r.Kind == api.JobResource {
			outputs[r.Name] = lineage.Written(r, nil)
		}
		for _, c := range r.Checks {
			checks[c.Dataset] = append(checks[c.Dataset], watched{dag: r.Name, task: c.Task, dataset: c.Dataset})
		}
	}
	to := map[watched][]string{}
	for _, rule := range p.Alerts {
		add := func(wanted bool, some ...watched) {
			for _, w := range some {
				if wanted {
					to[w] = append(to[w], rule.To...)
				}
			}
		}
		datasets := slices.Clone(rule.Datasets)
		for _, job := range rule.Jobs {
			datasets = append(datasets, outputs[job]...)
			add(rule.RestartLoop, aboutJob(job)...)
		}
		for _, d := range rule.Datasets {
			for _, w := range graph.Writers(d) {
				add(rule.RestartLoop && w.Resource.Kind == api.JobResource, aboutJob(w.Resource.Name)...)
			}
		}
		for _, d := range datasets {
			add(rule.StaleAfter > 0 && lineage.HasFreshness(d), watched{dataset: d, limit: rule.StaleAfter})
			add(rule.FailedChecks, checks[d]...)
		}
	}
	for w, channels := range to {
		slices.Sort(channels)
		all = append(all, watch{w, slices.Compact(channels)})
	}
	slices.SortFunc(all, func(a, b watch) int { return cmp.Or(cmp.Compare(a.limit, b.limit), cmp.Compare(a.key(), b.key())) })
	return all
}

// judge says whether what is watched is in trouble, and describes it. The alert has no incident and no time yet.
func (w watched) judge(p *api.Project, f Facts) (verdict, alert.Alert) {
	a := alert.Alert{Kind: alert.Failed, Project: p.Name, Job: w.job, DAG: w.dag, Task: w.task}
	var v verdict
	switch {
	case w.condition != "":
		j := f.Jobs[w.job]
		v, a.Reason = j.judgeCondition(w.condition, f.Now)
	case w.job != "":
		j := f.Jobs[w.job]
		v, a.Reason = j.health(f.Now)
	case w.task != "":
		var run *Run
		if v, run = f.DAGs[w.dag].check(w.task); run != nil {
			a.Run, a.Reason = run.ID, run.Tasks[w.task].Reason
		}
		a.Dataset = w.dataset.String()
	default:
		v, _ = judgeAge(f.Data[w.dataset], w.limit, p.At, f.Now)
		a.Kind, a.Dataset, a.Reason = alert.Late, w.dataset.String(), "it "+noRowsFor(w.limit)
	}
	a.Reason, _, _ = strings.Cut(a.Reason, "\n")
	if p.Name != "" && v == bad {
		a.Reason = advice.For(p, w.job).Adapt(a.Reason)
	}
	return v, a
}

// nextRead returns when a table with a limit must be read again, which costs requests. That is no later than it can
// become stale.
func (w watched) nextRead(p *api.Project, f Facts) time.Time {
	v, since := judgeAge(f.Data[w.dataset], w.limit, p.At, f.Now)
	pause := min(w.limit/10, time.Minute)
	if v == good {
		pause = min(w.limit/10, 10*time.Minute)
	}
	if v != bad {
		pause = min(pause, since.Add(w.limit).Sub(f.Now))
	}
	return f.Now.Add(max(pause, 0))
}

// health says whether a job has failed or keeps restarting. It is good only when the job has been running for a while,
// so that a restart loop is one incident.
func (j *Job) health(now time.Time) (verdict, string) {
	failed, reason := j.lastFailure()
	switch {
	case j.Phase == fsm.Failed:
		return bad, j.Reason
	case j.Denied != "":
		return bad, "it is suspended: " + j.Denied
	case j.keepsRestarting(now):
		return bad, "it keeps restarting: " + reason
	case j.waits(now, failureWindow) && j.Phase != fsm.Suspended:
		return bad, "it has not started again: " + cmp.Or(j.Reason, j.Progress)
	case j.hasReadAll() || j.Phase == fsm.Running && now.Sub(j.Changed) >= StableAfter && now.Sub(failed) >= StableAfter:
		return good, ""
	}
	return undecided, ""
}

// alertAfter is how long a condition that often passes by itself must last to open an incident.
var alertAfter = map[jobmanager.ConditionKind]time.Duration{
	jobmanager.Blocked: 30 * time.Second,
	jobmanager.Behind:  time.Minute,
}

// judgeCondition says whether a job has a condition of a kind. A new leader or job needs some time to rule it out.
func (j *Job) judgeCondition(kind jobmanager.ConditionKind, now time.Time) (verdict, string) {
	v := undecided
	known := now.Add(-jobmanager.ConditionsKnownAfter)
	observed := !j.Observed.IsZero() && j.Observed.Before(known) && j.Changed.Before(known)
	if j.hasReadAll() || j.Phase == fsm.Running && observed {
		v = good
	}
	for _, c := range j.Conditions {
		switch {
		case c.Kind != kind:
		case now.Sub(c.Since) >= alertAfter[kind]:
			return bad, c.String()
		default:
			v = undecided
		}
	}
	return v, ""
}
