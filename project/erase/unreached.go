package erase

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
)

// Unfiltered returns the sources of a declared column that have no column of its identity.
func Unfiltered(g *lineage.Graph, declared []api.IdentityColumn, c api.IdentityColumn) (sources []api.Dataset) {
	top, _, _ := strings.Cut(c.Column, ".")
	for _, e := range g.Walk([]api.ColumnRef{{Dataset: lineage.Parse(c.Dataset), Column: top}}, lineage.Up) {
		d := e.From.Dataset
		has := func(k api.IdentityColumn) bool { return k.Identity == c.Identity && k.Dataset == d.String() }
		if g.Writers(d) == nil && !slices.ContainsFunc(declared, has) && !slices.Contains(sources, d) {
			sources = append(sources, d)
		}
	}
	return sources
}

// isGone reports whether a dataset is a table that no longer exists.
func (p *planner) isGone(d api.Dataset) bool {
	if d.Kind != api.TableDataset || strings.Contains(d.Name, "://") { // such a name lacks the endpoint
		return false
	}
	schema, _, err := p.facts.Schema(p.ctx, d.Name)
	return schema == nil && err == nil
}

// warnOfSecondParties names the datasets that declare several columns of one identity. All but one of them may name a
// second party, such as a referrer.
func (p *planner) warnOfSecondParties(declared []api.IdentityColumn) {
	for i, c := range declared {
		first := slices.IndexFunc(declared, func(k api.IdentityColumn) bool {
			return k.Identity == c.Identity && k.Dataset == c.Dataset && !k.Mask
		})
		if !c.Mask && first < i {
			p.Warnings = append(p.Warnings, fmt.Sprintf("a row of %s is deleted if %s or %s names one of the people, even "+
				"if it is another person's: to keep it, list the column of the second party under mask in the identity %s",
				c.Dataset, declared[first].Column, c.Column, c.Identity))
		}
	}
}

// reportReaders names the readers of a dataset in other projects. If the people may stay in it, so they may in the
// state of the project's own jobs.
func (p *planner) reportReaders(d api.Dataset, missed bool, outside *lineage.Graph) {
	for _, w := range outside.Readers(d) {
		p.Report(api.Unreached{Kind: string(w.Resource.Kind), Name: w.Resource.Name,
			Reason: fmt.Sprintf("it is not of this project, and computes %s from %s", w.Output.Dataset, d),
			Cure:   "erase the people in its project too; if the job was removed, delete what it wrote and its savepoints"})
	}
	for _, w := range p.graph.Readers(d) {
		if missed && w.Resource.Kind == api.JobResource {
			p.Report(api.Unreached{Kind: "state", Name: w.Resource.Name, Reason: "it is computed from " + d.String()})
		}
	}
}

// linkedKind is the kind of a dataset that may refer to the people by another key, as returns do by their purchase.
const linkedKind = "linked"

// reportLinked names the datasets without an identity that a job or a task combines with the people's rows.
func (p *planner) reportLinked() {
	isPersonal := func(d api.Dataset) bool { return p.personal(d.String()) }
	combines := func(w lineage.Writer) bool {
		return w.Output.Mode != api.WriteDeadLetters && slices.ContainsFunc(p.graph.Inputs(w), isPersonal)
	}
	for _, d := range p.graph.Datasets() {
		at, readers := p.place(d.String()), p.graph.Readers(d)
		i := slices.IndexFunc(readers, combines)
		if i < 0 || isPersonal(d) || at.missed || at.way != "" {
			continue
		}
		p.Report(api.Unreached{Kind: linkedKind, Name: d.String(),
			Reason: fmt.Sprintf("it has none of these identities, so its rows stay, but %s combines them with the people's",
				readers[i].Output.Dataset),
			Cure: "if they are personal, declare its key as an identity, and look up the people's keys before you erase both"})
	}
}

// reportRest names the places beside the walk in which the people may stay.
func (p *planner) reportRest(project *api.Project, declared []api.IdentityColumn, outside *lineage.Graph) {
	for _, c := range declared {
		for _, d := range Unfiltered(p.graph, declared, c) {
			p.miss(d.String(), "it has no declared identity, so a rebuild brings the people back",
				"declare its column, and erase again")
		}
	}
	for _, name := range p.cycles {
		if p.personal(name) {
			p.miss(name, "it lies on a cycle of jobs or tasks, so one of its readers was erased before it",
				"declare its column, and erase again")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.places)) {
		d, missed := lineage.Parse(name), p.places[name].missed
		if missed || p.personal(name) {
			p.reportReaders(d, missed, outside)
		}
		for _, below := range p.graph.Downstream(d) {
			if missed && !p.place(below.String()).missed {
				p.Report(api.Unreached{Kind: below.Kind, Name: below.String(), Reason: "it is computed from " + name})
				p.reportReaders(below, true, outside)
			}
		}
	}
	former := slices.Sorted(maps.Keys(project.Writers))
	for _, v := range project.Views {
		former = append(former, v.Name)
	}
	for _, name := range former {
		if d := lineage.Parse(name); p.graph.Writers(d) == nil && !p.personal(d.String()) && !p.isGone(d) {
			p.miss(d.String(), "the project no longer writes it, so its lineage is not known",
				"drop it, or declare it under external and identities, and erase again")
		}
	}
	p.reportLinked()
}
