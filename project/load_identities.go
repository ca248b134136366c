package project

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
)

// readIdentities finds the columns that identify people.
func (l *loader) readIdentities() {
	if l.Config.Identities == nil || l.hasUnplanned() { // its datasets are not known
		return
	}
	g := lineage.NewGraph(l.Resources())
	for _, x := range l.Config.Identities {
		d, name, err := l.findIdentity(g, x.Column.Value)
		if err != nil {
			l.report(l.Config.Fault(x.Column.Position, "%v", err))
			return
		}
		l.Identities = append(l.Identities, api.IdentityColumn{Identity: x.Name, Dataset: d.String(), Column: name})
	}
	for i, c := range l.Identities {
		at := l.Config.Identities[i].Column.Position
		for _, source := range erase.Unfiltered(g, l.Identities, c) {
			l.Warnings = append(l.Warnings, l.Config.Fault(at, "%s.%s comes from %s, so people stay in it if it is "+
				"a view, and otherwise return with a rebuild: declare \"%[3]s.COLUMN\" too", c.Dataset, c.Column, source))
		}
	}
}

// findIdentity splits DATASET.COLUMN. The column may be the path of a struct's field.
func (l *loader) findIdentity(g *lineage.Graph, text string) (api.Dataset, string, error) {
	for dot := strings.LastIndexByte(text, '.'); dot > 0; dot = strings.LastIndexByte(text[:dot], '.') {
		d, name := lineage.Parse(text[:dot]), text[dot+1:]
		declared, ok := l.declared[d]
		if !ok && !slices.Contains(g.Datasets(), d) || name == "" || name == lineage.AnyColumn {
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
		if names, open := g.Columns(d); !open && names != nil && !column.ContainsFold(names, first) {
			l.Warnings = append(l.Warnings, l.Config.Fault(declared.at, "no output has the identity column %s, so its "+
				"name cannot be checked%s", text, didYouMean(first, names)))
		}
		return d, name, nil
	}
	return api.Dataset{}, "", fmt.Errorf("%s is not a column of a dataset of the project: write DATASET.COLUMN, "+
		"such as topic:orders.user, with a dataset of the project", text)
}

// withoutCopyMarks returns a copy of some outputs that clusters from before erasures accept.
func withoutCopyMarks(outputs []api.Output) []api.Output {
	outputs = slices.Clone(outputs)
	for i := range outputs {
		o := &outputs[i]
		o.Columns = slices.Clone(o.Columns)
		for k := range o.Columns {
			o.Columns[k].Copy = false
		}
	}
	return outputs
}
