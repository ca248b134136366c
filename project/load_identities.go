package project

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
)

// An identityTracer follows identity columns through the lineage of a project.
type identityTracer struct {
	*loader
	graph *lineage.Graph
}

// readIdentities finds the columns that identify people.
func (l *loader) readIdentities() {
	if l.Config.Identities == nil || l.hasUnplanned() { // its datasets are not known
		return
	}
	t := &identityTracer{l, lineage.NewGraph(l.Resources())}
	for _, x := range l.Config.Identities {
		d, name, err := t.findIdentity(x.Column.Value)
		if err != nil {
			l.report(l.Config.Fault(x.Column.Position, "%v", err))
			return
		}
		c := api.IdentityColumn{Identity: x.Name, Dataset: d.String(), Column: name, Ignore: x.Ignore, Mask: x.Mask}
		l.Identities = append(l.Identities, c)
	}
	t.graph = lineage.NewGraph(l.Resources()) // now with the marks of copies
	declared := slices.Clone(l.Identities)
	for i, c := range declared {
		if !slices.ContainsFunc(t.graph.Writers(lineage.Parse(c.Dataset)), t.maintainsView) {
			continue
		}
		if err := t.addOrigins(c, map[api.IdentityColumn]bool{}); err != nil {
			l.report(l.Config.Fault(l.Config.Identities[i].Column.Position, "%v", err))
			return
		}
	}
	for _, c := range l.Identities {
		if err := t.checkMask(c); err != nil {
			i := slices.IndexFunc(declared, func(k api.IdentityColumn) bool { return k.Identity == c.Identity && k.Mask })
			l.report(l.Config.Fault(l.Config.Identities[i].Column.Position, "%v", err))
			return
		}
	}
	for i, c := range declared {
		at := l.Config.Identities[i].Column.Position
		for _, source := range erase.Unfiltered(t.graph, l.Identities, c) {
			l.Warnings = append(l.Warnings, l.Config.Fault(at, "%s.%s comes from %s, so erased people return "+
				"with a rebuild: declare \"%[3]s.COLUMN\" too", c.Dataset, c.Column, source))
		}
	}
}

// checkMask returns why a job cannot mask a column when it reads that again.
func (l *identityTracer) checkMask(c api.IdentityColumn) error {
	for _, j := range l.Jobs {
		if !c.Mask || j.Definition == nil {
			continue
		}
		p, err := j.Definition.Plan(j.Params)
		if err == nil {
			err = erase.CheckMask(p, l.connectors, c)
		}
		if err != nil {
			return fmt.Errorf("in the job %s, %w", j.Name, err)
		}
	}
	return nil
}

func (l *identityTracer) maintainsView(w lineage.Writer) bool {
	refreshes := func(d *DAG) bool { return d.refresh && d.Definition.Name == w.Resource.Name }
	return w.Output.Mode == api.WriteView || w.Resource.Kind == api.DAGResource && slices.ContainsFunc(l.DAGs, refreshes)
}

// addOrigins gives the identity of a column to all that it is a copy of. The view of a job must have such origins,
// because it loses rows only together with its inputs.
func (l *identityTracer) addOrigins(c api.IdentityColumn, seen map[api.IdentityColumn]bool) error {
	if seen[c] {
		return nil
	}
	seen[c] = true
	if !slices.Contains(l.Identities, c) {
		l.Identities = append(l.Identities, c)
	}
	for _, w := range l.graph.Writers(lineage.Parse(c.Dataset)) {
		from, copied, err := l.originsOf(w, c)
		switch {
		case err != nil:
			return err
		case copied:
			for _, origin := range from {
				if err := l.addOrigins(origin, seen); err != nil {
					return err
				}
			}
		case w.Resource.Kind == api.JobResource && w.Output.Mode == api.WriteView:
			var names []string
			for _, origin := range from {
				names = append(names, fmt.Sprintf("%q", origin.Dataset+"."+origin.Column))
			}
			return fmt.Errorf("%s.%s is not a plain copy of an input's column, so an erasure cannot start from it: "+
				"declare %s instead", c.Dataset, c.Column, cmp.Or(strings.Join(names, " or "), "a column of its source"))
		}
	}
	return nil
}

func (l *identityTracer) originsOf(w lineage.Writer, c api.IdentityColumn) (from []api.IdentityColumn, copied bool, _ error) {
	for _, j := range l.Jobs {
		if w.Resource.Kind == api.JobResource && j.Name == w.Resource.Name && j.Definition != nil {
			p, err := j.Definition.Plan(j.Params)
			if err != nil {
				return nil, false, err
			}
			return erase.OriginsInJob(p, l.connectors, c)
		}
	}
	from, copied = erase.Origins(w.Output, c)
	return from, copied, nil
}

// findIdentity splits DATASET.COLUMN. The column may be the path of a struct's field.
func (l *identityTracer) findIdentity(text string) (api.Dataset, string, error) {
	for dot := strings.LastIndexByte(text, '.'); dot > 0; dot = strings.LastIndexByte(text[:dot], '.') {
		d, name := lineage.Parse(text[:dot]), text[dot+1:]
		declared, ok := l.declared[d]
		if !ok && !slices.Contains(l.graph.Datasets(), d) || name == "" || name == lineage.AnyColumn {
			continue
		}
		schema := declared.schema
		if t := l.tables[d]; schema == nil && t != nil {
			schema = t.Schema
		}
		if schema != nil {
			_, err := erase.TypeOf(schema, d.String(), name)
			return d, name, err
		}
		first, _, _ := strings.Cut(name, ".")
		if names, open := l.graph.Columns(d); !open && names != nil && !column.ContainsFold(names, first) {
			l.Warnings = append(l.Warnings, l.Config.Fault(declared.at, "no output has the identity column %s, so its "+
				"name cannot be checked%s", text, didYouMean(first, names)))
		}
		return d, name, nil
	}
	return api.Dataset{}, "", fmt.Errorf("%s is not a column of a dataset of the project: write DATASET.COLUMN, "+
		"such as topic:orders.user, with a dataset of the project", text)
}
