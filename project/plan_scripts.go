package project

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
)

// warnOfScripts names the scripts that were seen to read a table or a column that the plan takes away or retypes.
func (p *planner) warnOfScripts() error {
	before, after := lineage.NewGraph(p.before.Resources), lineage.NewGraph(p.resources())
	for _, s := range p.facts.scripts.Scripts {
		var broken []string
		for _, read := range s.Reads {
			d := read.Dataset
			was, now := writtenColumns(before, d), writtenColumns(after, d)
			// Where the plan defines a table anew, its definition decides, whatever its writers give it.
			i := slices.IndexFunc(p.project.Tables, func(t api.TableDefinition) bool { return t.Dataset == d })
			if step := p.tables.pending[d]; i >= 0 && step != nil && step.Kind == api.TableResource {
				stored, _ := p.facts.table(d) // one that is not there breaks no reader
				was, now = stored.Columns, p.project.Tables[i].Columns
			}
			old, next := columnNamed(was, read.Column), columnNamed(now, read.Column)
			switch {
			case read.Column == "" && before.Writers(d) != nil && after.Writers(d) == nil:
				broken = append(broken, d.String()+", which the project no longer writes")
			case old.Name != "" && next.Name == "" && now != nil && columnNamed(now, lineage.AnyColumn).Name == "":
				broken = append(broken, lineage.Label(read)+", which is dropped")
			case old.Type != "" && next.Type != "" && old.Type != next.Type:
				broken = append(broken, lineage.Label(read)+", which changes from "+old.Type+" to "+next.Type)
			}
		}
		if broken != nil {
			p.warn("the script %s (%s, last run on %s by %s) reads %s: ask its owner to change it, "+
				"or delete %s in the lake if the script is gone", s.Name, cmp.Or(s.Task, "in no DAG"),
				s.LastRun.Format(time.DateOnly), s.Owner, strings.Join(broken, ", and "), s.Record)
		}
	}
	if slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Action != Create && s.Action != Adopt }) {
		for _, why := range p.facts.scripts.Unreadable {
			p.warn("the plan may break scripts that it does not know: %s", why)
		}
	}
	return nil
}

// writtenColumns returns the columns that a project writes to a dataset. A type may be empty.
func writtenColumns(g *lineage.Graph, d api.Dataset) (all []api.Column) {
	for _, w := range g.Writers(d) {
		for _, c := range w.Output.Columns {
			all = append(all, api.Column{Name: c.Name, Type: c.Type})
		}
	}
	return all
}

// columnNamed returns the zero value if there is none.
func columnNamed(all []api.Column, name string) api.Column {
	i := slices.IndexFunc(all, func(c api.Column) bool { return strings.EqualFold(c.Name, name) })
	if i < 0 {
		return api.Column{}
	}
	return all[i]
}
