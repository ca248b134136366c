package project

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/config"
)

// planRecord adds a step for what changes only the record.
func (p *planner) planRecord() {
	s, now := &Step{Action: Change, Kind: apply.ProjectKind, Name: p.Project, File: config.FileName}, p.record()
	if p.before.Revision == 0 {
		s.Action = Create
	}
	for _, part := range []struct {
		what        string
		before, now any
		empty       bool
	}{
		{"connections or channels", p.before.Settings, now.Settings, len(p.before.Settings)+len(now.Settings) == 0},
		{"alerts", p.before.Alerts, now.Alerts, len(p.before.Alerts)+len(now.Alerts) == 0},
		{"identities", p.before.Identities, now.Identities, len(p.before.Identities)+len(now.Identities) == 0},
		{"places that are unrelated to identities", p.before.Unrelated, now.Unrelated, false},
		{"findings, audit or erasure", p.before.Checks, now.Checks, p.before.Revision == 0},
		{"the address for OpenLineage events", p.before.OpenLineage, now.OpenLineage, false},
	} {
		if !part.empty && digestOf(part.before) != digestOf(part.now) {
			s.Details = append(s.Details, part.what)
		}
	}
	for _, c := range p.before.Identities {
		stays := func(k api.IdentityColumn) bool {
			return k.Identity == c.Identity && k.Dataset == c.Dataset && k.Column == c.Column
		}
		if !slices.ContainsFunc(now.Identities, stays) {
			s.Details = append(s.Details, c.Dataset+"."+c.Column+" is no longer declared as the identity "+c.Identity)
		}
	}
	if p.before.Revision > 0 {
		s.Details = append(s.Details, changesOfSQL(p.before.SQL, now.SQL)...)
	}
	for _, j := range p.project.Jobs {
		submits := func(s *Step) bool { return s.job == j && s.submit }
		if p.selects(api.JobResource, j.Name) && !slices.ContainsFunc(p.Steps, submits) {
			s.Details = append(s.Details, p.changedGoals(j)...)
		}
	}
	switch {
	case len(p.Steps) > 0 || s.Details != nil || len(now.Resources) == 0:
	case p.before.State != api.Applied:
		s.Details = []string{"the last apply did not record its end"}
	case digestOf(cmp.Or(p.before.SQL, new(api.ProjectSQL))) != digestOf(cmp.Or(now.SQL, new(api.ProjectSQL))):
		s.Details = []string{"the functions or the parameters of the SQL editor"}
	case digestOf(p.before.Resources) != digestOf(now.Resources):
		s.Details = []string{"the files or the lineage of its resources"}
	}
	if s.Details != nil {
		p.add(s)
	}
}

// changesOfSQL describes how the language of a project changes. Both may be nil.
func changesOfSQL(before, now *api.ProjectSQL) (details []string) {
	before, now = cmp.Or(before, new(api.ProjectSQL)), cmp.Or(now, new(api.ProjectSQL))
	details = appendChange(details, "dialect", cmp.Or(before.Dialect, "none"), cmp.Or(now.Dialect, "none"))
	details = appendChange(details, "ansi", !before.NonANSI, !now.NonANSI)
	details = appendChange(details, "time_travel", durationOrNone(before.TimeTravel), durationOrNone(now.TimeTravel))
	return appendChange(details, "time_zone", cmp.Or(before.TimeZone, "UTC"), cmp.Or(now.TimeZone, "UTC"))
}

// record returns the record of the project, in which each resource has the digest that it had before.
func (p *planner) record() api.Project {
	r := api.Project{
		Name: p.Project, Environment: p.Environment, Revision: p.before.Revision, Resources: p.resources(),
		Settings: p.project.Settings, Alerts: p.project.Alerts, OpenLineage: p.project.Environment.OpenLineage,
		Rebuilds: p.jobs.rebuilds, Identities: p.project.Identities, Erases: p.before.Erases || p.project.Identities != nil,
		Writers: map[string]string{}, Indexed: p.indexed, Granted: p.before.Granted || len(p.grants) > 0,
	}
	c := p.project.Config
	r.Checks = api.ProjectChecks{StrictFindings: c.StrictFindings, StrictErasure: c.StrictErasure, AuditBudget: c.AuditBudget}
	r.Unrelated, r.SQL = c.Unrelated, new(p.project.SQL())
	maps.Copy(r.Writers, p.before.Writers)
	for _, j := range p.project.Jobs {
		for _, o := range j.Outputs {
			if isKept(o) && p.selects(api.JobResource, j.Name) {
				r.Writers[o.Dataset.String()] = j.Name
			}
		}
	}
	for i := range r.Resources {
		was := p.owned[keyOf(r.Resources[i])]
		r.Resources[i].Digest, r.Resources[i].Submitted = was.Digest, was.Submitted
	}
	for _, s := range p.Steps {
		r.Waiting = append(r.Waiting, s.waits...)
	}
	p.names.recordNames(&r)
	p.keepUnselected(&r)
	return r
}
