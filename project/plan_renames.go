package project

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A pair is a name that has left a project, and a new one that may stand for the same thing.
type pair struct{ former, now string }

// unambiguous returns the pairs that share no name with another.
func unambiguous(all []pair) []pair {
	return slices.DeleteFunc(slices.Clone(all), func(a pair) bool {
		return slices.ContainsFunc(all, func(b pair) bool { return a != b && (a.former == b.former || a.now == b.now) })
	})
}

// A matcher pairs the names that have left a project with new ones.
type matcher struct {
	gone, added []string // that have no partner yet
	pairs       []pair
}

// match takes the unambiguous pairs among those that fit, and reports whether there were any.
func (m *matcher) match(fits func(former, now string) bool) bool {
	var all []pair
	for _, former := range m.gone {
		for _, now := range m.added {
			if fits(former, now) {
				all = append(all, pair{former, now})
			}
		}
	}
	all = unambiguous(all)
	for _, found := range all {
		m.gone = slices.DeleteFunc(m.gone, func(name string) bool { return name == found.former })
		m.added = slices.DeleteFunc(m.added, func(name string) bool { return name == found.now })
	}
	m.pairs = append(m.pairs, all...)
	return len(all) > 0
}

// tableName returns one spelling for all names of a table.
func tableName(name string) string { return lineage.Table(name).Name }

// declaresRename reports whether weir.yaml says that a job or a view had another name.
func (p *basis) declaresRename(former, now string) bool {
	for name, was := range p.project.Config.Renamed {
		if tableName(name) == tableName(now) && tableName(was.Value) == tableName(former) {
			return true
		}
	}
	return false
}

// checkRenamed reports the entries of renamed in weir.yaml that can have no effect.
func (l *loader) checkRenamed() {
	for _, name := range slices.Sorted(maps.Keys(l.Config.Renamed)) {
		t := l.tables[lineage.Table(name)]
		if (t == nil || !t.View) && !slices.ContainsFunc(l.Jobs, func(j *Job) bool { return j.Name == name }) {
			l.Warnings = append(l.Warnings, l.Config.Fault(l.Config.Renamed[name].Position,
				"%s is no job and no view that a job maintains: write NEW_NAME: OLD_NAME, or remove the entry", name))
		}
	}
}

// renamedViews pairs the views that have left the project with new ones: as weir.yaml says, as they were called before,
// or by their queries.
func (p *namePlanner) renamedViews(m *matcher) (err error) {
	m.match(p.declaresRename)
	m.match(func(former, now string) bool { return slices.Contains(p.views[former].Formerly, now) })
	stored := map[string]*sqljob.Job{}
	for _, former := range m.gone {
		name := p.before.Writers[former]
		if p.facts.jobs[name] == nil || stored[name] != nil || len(m.added) == 0 {
			continue
		}
		q := question{About: aboutCode, Name: string(p.facts.jobs[name].ID)}
		job, err := ask[*sqljob.Job](p.facts, q)
		if isLost(err) {
			return err
		}
		stored[name] = job // without a plan, nothing is recognized
	}
	rename := func(table string) string {
		if i := slices.IndexFunc(m.pairs, func(x pair) bool { return x.former == tableName(table) }); i >= 0 {
			return p.declared[m.pairs[i].now].spelled
		}
		return table
	}
	for more := true; more; { // a view over a renamed one is recognized in the next round
		same := map[[2]*sqljob.Job][]pair{}
		more = m.match(func(former, now string) bool {
			jobs := [2]*sqljob.Job{stored[p.before.Writers[former]], p.declared[now].job.Definition.(*sqljob.Job)}
			if _, compared := same[jobs]; !compared && jobs[0] != nil && err == nil {
				same[jobs], err = sameQueries(jobs[0].WithTables(rename, func(string) bool { return false }), jobs[1])
			}
			return slices.Contains(same[jobs], pair{former, now})
		})
	}
	return err
}

// sameQueries pairs the views of two jobs that have the same rows and columns.
func sameQueries(previous, next *sqljob.Job) (all []pair, err error) {
	if next, err = next.Following(previous); err != nil {
		return nil, err
	}
	before := previous.Queries()
	for now, query := range next.Queries() {
		for former := range before {
			if before[former] == query {
				all = append(all, pair{tableName(former), tableName(now)})
			}
		}
	}
	return all, nil
}

// assignPipelines gives each job the name of its pipeline. That never changes, because checkpoints, the transactions of
// sinks and replication slots are named after it. So a renamed job is only an entry in the project's record.
func (p *namePlanner) assignPipelines() {
	byName, pipelines := map[string]*Job{}, map[string]string{}
	for _, j := range p.project.Jobs {
		j.nameInFile = cmp.Or(j.nameInFile, j.Name)
		byName[j.nameInFile] = j
	}
	var m matcher
	for _, r := range p.before.Resources {
		if name := cmp.Or(r.Alias, r.Name); r.Kind == api.JobResource && byName[name] != nil {
			pipelines[name] = r.Name
		} else if r.Kind == api.JobResource {
			m.gone = append(m.gone, r.Name)
		}
	}
	for _, j := range p.project.Jobs {
		if pipelines[j.nameInFile] == "" && !p.isForeign(j.nameInFile) {
			m.added = append(m.added, j.nameInFile)
		}
	}
	resource := func(pipeline string) api.Resource { return p.owned[key{api.JobResource, pipeline}] }
	m.match(func(former, now string) bool { return p.declaresRename(cmp.Or(resource(former).Alias, former), now) })
	m.match(func(former, now string) bool { return byName[now].resembles(resource(former)) })
	m.match(func(former, now string) bool { return cmp.Or(p.before.Pipelines[now], now) == former })
	for _, found := range m.pairs {
		pipelines[found.now] = found.former
	}
	taken := map[string]bool{}
	for _, pipeline := range pipelines {
		taken[pipeline] = true
	}
	p.pipelines = map[string]string{}
	maps.Copy(p.pipelines, p.before.Pipelines)
	for _, j := range p.project.Jobs {
		name := j.nameInFile
		j.Name = cmp.Or(pipelines[name], p.before.Pipelines[name], name)
		for n := 2; pipelines[name] == "" && (taken[j.Name] || j.Name != name && byName[j.Name] != nil); n++ {
			if j.Name = name; taken[name] {
				j.Name = fmt.Sprint(name, "-", n)
			}
		}
		taken[j.Name], p.pipelines[name] = true, j.Name
	}
	maps.DeleteFunc(p.pipelines, func(name, pipeline string) bool { return name == pipeline })
}

// isForeign reports whether a pipeline runs outside the project.
func (p *basis) isForeign(pipeline string) bool {
	_, owned := p.owned[key{api.JobResource, pipeline}]
	return !owned && p.facts.jobs[pipeline] != nil && !p.facts.jobs[pipeline].Phase.Terminal()
}

// resembles reports whether a job is of the same kind as a former one, and computes an output of it from one of the
// same inputs.
func (j *Job) resembles(former api.Resource) bool {
	kind := func(file string) string { return strings.Replace(path.Ext(file), ".yml", ".yaml", 1) }
	return kind(j.File) == kind(former.File) && slices.ContainsFunc(j.Outputs, func(o api.Output) bool {
		return slices.ContainsFunc(former.Outputs, func(was api.Output) bool {
			inputs := inputsOf([]api.Output{was})
			related := inputs == nil || o.Mode == api.WriteView ||
				slices.ContainsFunc(o.Inputs, func(in api.Input) bool { return slices.Contains(inputs, in.Dataset) })
			return o.Dataset == was.Dataset && o.Mode != api.WriteDeadLetters && related
		})
	})
}

// alias returns api.Resource.Alias.
func (j *Job) alias() string {
	if j.nameInFile == j.Name {
		return ""
	}
	return j.nameInFile
}

// flowName matches the name in the text of a flow.
var flowName = regexp.MustCompile(`(?m)^(flow:\s*["']?)[\w.-]+`)

// isRenamedFlow reports whether a job differs from the cluster's flow only in its name. One that has finished must not
// run again for that.
func (j *Job) isRenamedFlow(running *api.Job) bool {
	return j.alias() != "" && j.Definition != nil &&
		running.Pack == pack.Sum(flowName.ReplaceAll(j.Definition.Text(), []byte("${1}"+j.Name)))
}

// describeRename says in the step of a job that it has another name now, and which of its views have.
func (p *namePlanner) describeRename(s *Step) {
	was, owned := p.owned[key{s.Kind, s.Name}]
	switch alias := s.job.alias(); {
	case owned && was.Alias != alias:
		s.Action = cmp.Or(s.Action, Rename)
		s.Details = append(s.Details, fmt.Sprintf("it is renamed from %s to %s, and keeps its state as the pipeline %s",
			cmp.Or(was.Alias, s.Name), s.job.nameInFile, s.Name))
	case !owned && alias != "":
		s.Details = append(s.Details, fmt.Sprintf("after an earlier rename, %s runs as the pipeline %s", alias, s.Name))
	}
	for i, change := range s.Datasets {
		stored := p.stored[tableName(change.Name)]
		if change.View && tableName(stored.Name) != tableName(change.Name) {
			s.Datasets[i].RenamedFrom = stored.Name
		}
	}
}

// adviseRename says how to declare a rename, if the job that loses a view gets a new one.
func (p *namePlanner) adviseRename(removed, job string) []string {
	for _, name := range slices.Sorted(maps.Keys(p.declared)) {
		if p.declared[name].job.Name == job && p.before.Writers[name] == "" {
			return []string{fmt.Sprintf("if it was renamed, add renamed: {%s: %s} to weir.yaml", name, removed)}
		}
	}
	return nil
}

// guardSwitchedInputs asks for consent to lost history where a view is rebuilt from a new, incomplete view in place of
// a removed one. That is what a rename looks like that was not declared.
func (p *jobPlanner) guardSwitchedInputs(s *Step) {
	inputs := func(outputs []api.Output, d api.Dataset) []api.Dataset {
		return inputsOf(slices.DeleteFunc(slices.Clone(outputs), func(o api.Output) bool { return o.Dataset != d }))
	}
	isRemoved := func(d api.Dataset) bool {
		v, known := p.names.views[d.String()]
		return known && v.Job == ""
	}
	var unnamed []string
	var cause string
	for i := range s.Datasets {
		c, d := &s.Datasets[i], lineage.Table(s.Datasets[i].Name)
		before, now := inputs(p.owned[key{s.Kind, s.Name}].Outputs, d), inputs(s.job.Outputs, d)
		from, to := slices.IndexFunc(before, isRemoved), slices.IndexFunc(now, p.tables.startsIncomplete)
		if !c.View || c.Way != api.WayRebuild || from < 0 || to < 0 {
			continue
		}
		c.Way = api.WayLoseHistory
		c.Why = fmt.Sprintf("it reads the new %s, which lacks deleted records, in place of %s", now[to], before[from])
		c.Loses = append(c.Loses, "the rows of the records that are gone")
		if !p.mayLoseHistory(d) {
			unnamed = append(unnamed, c.Name)
			cause = fmt.Sprintf("%s: add renamed: {%s: %s} to weir.yaml", c.Why, now[to], before[from])
		}
	}
	if unnamed != nil && s.Refused == "" {
		s.Refused = cause + ", or accept the loss with --lose-history " + strings.Join(unnamed, ",")
	}
}

// startsIncomplete reports whether an earlier step creates a view from an input that has lost records.
func (p *tablePlanner) startsIncomplete(d api.Dataset) bool {
	return p.pending[d] != nil && slices.ContainsFunc(p.pending[d].Datasets, func(c api.OutputChange) bool {
		return c.Way == api.WayCreate && lineage.Table(c.Name) == d &&
			slices.ContainsFunc(c.Reads, func(r api.InputRead) bool { return r.Missing != "" })
	})
}
