package project

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// A namePlanner plans renames and moves. The record says only where each view belongs. The steps follow from
// what the lake has, so they are the same after an interruption. Views are listed by tableName.
type namePlanner struct {
	*basis
	tables *tablePlanner

	declared  map[string]declaredView
	views     map[string]api.ViewPlacement // as api.Project.Views
	stored    map[string]api.StoredView    // of those
	pipelines map[string]string            // as api.Project.Pipelines
	used      map[string]bool              // the tables that the project reads, writes or declares
	stops     map[string][]string          // the pipelines that must not run while a table is renamed or moves
}

// A declaredView is a view of the lake in the project's files.
type declaredView struct {
	job     *Job
	spelled string
}

// planNames finds the jobs and views that were renamed, moved or removed. Afterwards the previous record reads as if
// the views had always had their new names.
func (p *namePlanner) planNames() error {
	p.declared, p.views, p.stops = map[string]declaredView{}, map[string]api.ViewPlacement{}, map[string][]string{}
	written := map[string]bool{}
	p.used = map[string]bool{}
	for _, r := range p.project.Resources() {
		for _, d := range providedBy(r) {
			written[d.String()], p.used[d.String()] = true, true
		}
		for _, d := range datasetsOf(r.Outputs) {
			p.used[d.String()] = true
		}
	}
	for _, j := range p.project.Jobs {
		if code, ok := j.Definition.(*sqljob.Job); ok {
			for _, name := range code.Views() {
				if isOwnable(lineage.Table(name)) {
					p.declared[tableName(name)] = declaredView{j, name}
				}
			}
		}
	}
	for _, v := range p.before.Views {
		p.views[tableName(v.Name)] = v
	}
	if err := p.renameViews(); err != nil {
		return err
	}
	p.assignPipelines()
	return p.placeViews(written)
}

// deployedViews returns the views of the previous record, each with its job.
func (p *basis) deployedViews() map[string]string {
	all := map[string]string{}
	for _, r := range p.owned {
		for _, o := range r.Outputs {
			if name := o.Dataset.Name; r.Kind == api.JobResource && o.Mode == api.WriteView && isOwnable(o.Dataset) {
				all[name] = cmp.Or(p.before.Writers[name], r.Name)
			}
		}
	}
	return all
}

// renameViews notes the former names of views.
func (p *namePlanner) renameViews() error {
	deployed, m := p.deployedViews(), matcher{}
	for _, name := range slices.Sorted(maps.Keys(deployed)) {
		if !p.used[name] && p.selects(api.JobResource, deployed[name]) {
			m.gone = append(m.gone, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.declared)) {
		if deployed[name] == "" && p.selects(api.JobResource, p.declared[name].job.Name) {
			m.added = append(m.added, name)
		}
	}
	if err := p.renamedViews(&m); err != nil {
		return err
	}
	var renamed []api.ViewPlacement
	for _, found := range m.pairs {
		formerly := append([]string{found.former}, p.views[found.former].Formerly...)
		formerly = slices.DeleteFunc(formerly, func(name string) bool { return p.used[name] })
		renamed = append(renamed, api.ViewPlacement{Name: p.declared[found.now].spelled, Formerly: formerly})
	}
	stored, err := p.storedViews(renamed)
	for i, found := range m.pairs {
		if err == nil && !stored[i].Taken {
			delete(p.views, found.former)
			p.views[found.now] = renamed[i]
			p.renameInRecord(found)
		}
	}
	return err
}

func (p *namePlanner) storedViews(views []api.ViewPlacement) ([]api.StoredView, error) {
	if len(views) == 0 {
		return nil, nil
	}
	all, err := p.facts.dryRun(api.DatasetsRequest{Views: views})
	return all.Views, err
}

func (p *namePlanner) renameInRecord(view pair) {
	rename := func(d *api.Dataset) {
		if d.String() == view.former {
			d.Name = view.now
		}
	}
	for _, r := range p.before.Resources { // p.owned shares their outputs
		for i := range r.Outputs {
			rename(&r.Outputs[i].Dataset)
			for k := range r.Outputs[i].Inputs {
				rename(&r.Outputs[i].Inputs[k].Dataset)
			}
		}
	}
	for _, r := range p.before.Rebuilds {
		if i := slices.Index(r.Tables, view.former); i >= 0 {
			r.Tables[i] = view.now
		}
	}
	for i, w := range p.before.Waiting {
		if w.Table == view.former {
			p.before.Waiting[i].Table = view.now
		}
	}
	if writer, ok := p.before.Writers[view.former]; ok {
		p.before.Writers[view.now] = writer
		delete(p.before.Writers, view.former)
	}
}

// placeViews decides the job of each view that needs an entry in the record, and adds the steps that the lake lacks.
func (p *namePlanner) placeViews(written map[string]bool) error {
	deployed := p.deployedViews()
	selected := func(name string) bool {
		if now, ok := p.declared[name]; ok {
			return p.selects(api.JobResource, now.job.Name)
		}
		return p.selects(api.JobResource, deployed[name])
	}
	for name := range p.before.Writers {
		now, isDeclared := p.declared[name]
		moved := isDeclared && deployed[name] != now.job.Name
		if _, known := p.views[name]; !known && selected(name) && (moved || deployed[name] != "" && !written[name]) {
			p.views[name] = api.ViewPlacement{Name: name}
		}
	}
	for name, v := range p.views {
		if !selected(name) {
			continue
		}
		v.Job = ""
		v.Formerly = slices.DeleteFunc(slices.Clone(v.Formerly), func(name string) bool { return p.used[name] })
		if now, ok := p.declared[name]; ok {
			v.Name, v.Job = now.spelled, now.job.Name
		}
		if p.views[name] = v; v.Job == "" && written[name] {
			delete(p.views, name)
		}
	}
	views := slices.DeleteFunc(p.placements(), func(v api.ViewPlacement) bool { return !selected(tableName(v.Name)) })
	stored, err := p.storedViews(views)
	if err != nil {
		return err
	}
	p.stored = map[string]api.StoredView{}
	for i, v := range views {
		name, is := tableName(v.Name), stored[i]
		if is.Taken {
			v.Formerly = nil
		}
		_, owned := p.owned[key{api.JobResource, is.Owner}]
		stranger := is.Owner != "" && is.Owner != v.Job && !owned && !p.hasWritten(is.Owner)
		if stranger && (is.Name != v.Name || !is.Retired) || is.Owner != v.Job && p.isForeign(is.Owner) {
			delete(p.views, name)
			continue
		}
		is.Retired = is.Retired || v.Job != "" && deployed[name] == "" // earlier releases set no mark
		p.views[name], p.stored[name] = v, is
		p.addViewStep(v, is)
		if settled := is.Name == "" || is.Owner == v.Job && !is.Retired; settled && len(v.Formerly) == 0 {
			delete(p.views, name)
		}
	}
	return nil
}

func (p *namePlanner) placements() []api.ViewPlacement {
	return slices.SortedFunc(maps.Values(p.views), func(a, b api.ViewPlacement) int {
		return cmp.Compare(a.Name, b.Name)
	})
}

func (p *namePlanner) addViewStep(v api.ViewPlacement, is api.StoredView) {
	s := &Step{Kind: apply.ViewKind, Name: tableName(v.Name), Refused: is.Refused}
	var stops []string
	if is.Moving || is.Name != "" && is.Name != v.Name {
		s.Action = Rename
		s.Details = []string{"it was " + is.Name + ", and keeps its rows; its jobs pause while the table moves"}
		for _, r := range p.before.Resources {
			writes := slices.ContainsFunc(r.Outputs, func(o api.Output) bool { return o.Dataset.String() == s.Name })
			if r.Kind == api.JobResource && (writes || slices.Contains(inputsOf(r.Outputs), lineage.Table(s.Name))) {
				stops = append(stops, r.Name)
			}
		}
		if s.Loses = p.foreignReaders(is.Name); !p.declaresRename(is.Name, v.Name) {
			s.Loses = append(s.Loses, "the name "+is.Name+" is gone, also for readers outside the project")
		}
	}
	switch {
	case is.Owner == "" || v.Job == is.Owner:
	case v.Job != "":
		s.Action, stops = cmp.Or(s.Action, Move), append(stops, is.Owner)
		s.Details = append(s.Details, fmt.Sprintf(
			"it moves from the job %s, which stops until its own step; its rows stay until %s has computed it",
			is.Owner, v.Job))
	case !is.Retired:
		s.Action = cmp.Or(s.Action, Release)
		s.Details = append(s.Details, "it stays with its rows, and is marked as no longer updated")
		s.Details = append(s.Details, p.adviseRename(s.Name, is.Owner)...)
	}
	if v.Job != "" {
		s.File = p.declared[s.Name].job.File
	}
	if s.Action != "" || s.Refused != "" && v.Job != "" {
		s.Action, p.stops[s.Name] = cmp.Or(s.Action, Change), stops
		s.work.Define, s.work.Stops = &api.DatasetsRequest{Views: []api.ViewPlacement{v}}, slices.Clone(stops)
		slices.Reverse(s.work.Stops) // readers first
		if p.add(s); s.Action != Release {
			p.tables.pending[lineage.Table(s.Name)] = s
		}
	}
}

// foreignReaders describes the jobs outside the project that lose a table when it is renamed.
func (p *basis) foreignReaders(table string) (loses []string) {
	for _, name := range slices.Sorted(maps.Keys(p.facts.jobs)) {
		if !p.isForeign(name) {
			continue
		}
		outputs := lineage.OfGraph(&p.facts.jobs[name].Plan.Graph, p.project.connectors)
		if slices.Contains(inputsOf(outputs), lineage.Table(table)) {
			loses = append(loses, fmt.Sprintf("the job %s reads %s, and fails when that name is gone", name, table))
		}
	}
	return loses
}

// nameTables tells the request of a job which of its tables were renamed, and which views it takes over.
func (p *jobPlanner) nameTables(s *Step) {
	all := slices.Concat(s.job.Outputs, p.owned[key{s.Kind, s.Name}].Outputs)
	renamed, moved := map[string]string{}, map[string]string{}
	for name, v := range p.names.views {
		uses := slices.ContainsFunc(all, func(o api.Output) bool { return o.Dataset.String() == name })
		for _, former := range v.Formerly {
			if uses || slices.Contains(inputsOf(all), lineage.Table(name)) {
				renamed[former] = v.Name
			}
		}
		if is := p.names.stored[name]; v.Job == s.Name && is.Owner != "" && (is.Retired || is.Owner != v.Job) {
			moved[v.Name] = cmp.Or(is.Writer, is.Owner)
		}
	}
	for _, o := range s.job.Outputs {
		if other := p.formerWriter(s, o); other != "" && o.Mode != api.WriteView {
			moved[o.Dataset.String()] = other
		}
	}
	if len(renamed) > 0 {
		s.request.Renamed = renamed
		if previous := p.deployed[s.Name]; previous != nil {
			rename := func(table string) string { return cmp.Or(renamed[tableName(table)], table) }
			p.deployed[s.Name] = previous.WithTables(rename, func(string) bool { return false })
		}
	}
	if len(moved) > 0 {
		s.request.Moved = moved
	}
}

// current returns a dataset under the name that it has after the apply.
func (p *namePlanner) current(d api.Dataset) api.Dataset {
	for name, v := range p.views {
		if slices.Contains(v.Formerly, d.String()) {
			return lineage.Table(name)
		}
	}
	return d
}

// resumeAfterViews lets a job that the step of a view stops resume with the options that an upgrade would keep. A job
// that an interrupted apply has given a view is waited for.
func (p *jobPlanner) resumeAfterViews(s *Step) {
	for name, writer := range s.request.Moved {
		if s.live && !s.submit && writer != s.Name && p.names.stored[tableName(name)].Retired {
			s.Action, s.awaits, p.tables.replaced[lineage.Table(name)] = Rebuild, true, true
		}
	}
	if !s.live || !slices.Contains(slices.Concat(slices.Collect(maps.Values(p.names.stops))...), s.Name) {
		return
	}
	s.Action, s.submit = cmp.Or(s.Action, Change), true
	running, wanted := p.facts.jobs[s.Name], s.request.Options
	s.request.Options = running.Options
	s.request.Options.Checkpoint.Interval = cmp.Or(wanted.Checkpoint.Interval, running.Options.Checkpoint.Interval)
	if s.request.Parallelism != 0 || wanted.Autoscale != nil {
		s.request.Options.Autoscale = wanted.Autoscale
	}
	if s.request.Parallelism == 0 {
		s.request.Parallelism, _ = strconv.Atoi(s.job.parallelismIn(running)) // with autoscaling it is no number
	}
}

// previewMoves asks the cluster what becomes of the views that a job without state takes over.
func (p *jobPlanner) previewMoves(s *Step) error {
	if s.request.Moved == nil || len(s.request.Ways) > 0 || s.Refused != "" || s.Action != Create && !s.request.Fresh {
		return nil
	}
	answer, err := p.ask(s)
	s.Refused, s.request.Ways = answer.Refused, waysOf(answer)
	for _, r := range answer.Readers {
		if p.isForeign(string(r.Pipeline)) {
			s.Loses = append(s.Loses, lostReader(r))
		}
	}
	for _, moved := range answer.Changes {
		for i, c := range s.Datasets {
			if c.Name == tableName(moved.Name) {
				moved.After = c.After
				s.Datasets[i], s.awaits = moved, true
			}
		}
	}
	return err
}

// recordNames adds the renames and moves to a record.
func (p *namePlanner) recordNames(r *api.Project) {
	r.Views, r.Pipelines, r.Alerts = p.placements(), p.pipelines, slices.Clone(r.Alerts)
	for i, rule := range r.Alerts {
		r.Alerts[i].Jobs = nil
		for _, name := range rule.Jobs {
			r.Alerts[i].Jobs = append(r.Alerts[i].Jobs, cmp.Or(r.Pipelines[name], name))
		}
	}
}
