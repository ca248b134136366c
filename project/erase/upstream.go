package erase

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/identity"
	"github.com/weirstream/weir/sql/plan"
)

// DatasetsOf returns what a node reads or writes. ends are those of lineage.OfEndpoints.
func DatasetsOf(n *plan.Node, ends map[dataflow.OperatorID][]api.Dataset) (all []identity.Dataset) {
	own := ends[dataflow.OperatorID(n.Name)]
	switch op := n.Op.(type) {
	case plan.LookupTable:
		own = []api.Dataset{lineage.Table(op.Table)}
	case plan.Lookup:
		own = []api.Dataset{lineage.Table(op.Table)}
	}
	for _, d := range own {
		all = append(all, identity.Dataset{Name: d.String(), Table: d.Kind == api.TableDataset})
	}
	return all
}

// Origins returns the input columns that a column of an output comes from, and whether lineage marks it as their copy,
// which it does only for tasks.
func Origins(o *api.Output, c api.IdentityColumn) (from []api.IdentityColumn, copied bool) {
	top, _, _ := strings.Cut(c.Column, ".")
	for _, name := range []string{c.Column, top, lineage.AnyColumn} {
		i := slices.IndexFunc(o.Columns, func(k api.ColumnLineage) bool { return strings.EqualFold(k.Name, name) })
		if i < 0 {
			continue
		}
		for _, ref := range o.Columns[i].From {
			if name == lineage.AnyColumn {
				ref.Column = c.Column
			} else if o.Columns[i].Copy {
				ref.Column += c.Column[len(name):]
			}
			origin := c
			origin.Dataset, origin.Column = ref.Dataset.String(), ref.Column
			from = append(from, origin)
		}
		return from, o.Columns[i].Copy
	}
	return nil, false
}

// OriginsInJob is Origins for the plan of a job. A column is a copy if an erasure would follow its origins to it.
func OriginsInJob(
	p *plan.Plan, connectors *spec.Registry, c api.IdentityColumn,
) (from []api.IdentityColumn, copied bool, _ error) {
	outputs, err := lineage.OfPlan(p, connectors)
	i := slices.IndexFunc(outputs, func(o api.Output) bool { return o.Dataset.String() == c.Dataset })
	if err != nil || i < 0 {
		return nil, false, err
	}
	ends, err := lineage.OfEndpoints(p, connectors)
	if err != nil {
		return nil, false, err
	}
	job := identity.Job{
		Plan: p, LeafWidths: exec.LeafWidths, DescribesKey: func(string) bool { return true },
		Datasets: func(n *plan.Node) []identity.Dataset { return DatasetsOf(n, ends) },
	}
	isTarget := func(k api.IdentityColumn) bool {
		return k.Dataset == c.Dataset && strings.EqualFold(k.Column, c.Column)
	}
	hasTarget := func(o identity.Output) bool { return slices.ContainsFunc(o.Columns, isTarget) }
	reaches := func(known []api.IdentityColumn) bool {
		return slices.ContainsFunc(identity.Trace(job, known, nil).Outputs, hasTarget)
	}
	origins, _ := Origins(&outputs[i], c)
	for _, origin := range origins {
		from = append(from, identifying(origin, typeRead(job, origin))...)
	}
	if !reaches(from) {
		return from, false, nil
	}
	for k := len(from) - 1; k >= 0; k-- { // lineage does not tell the fields of a struct apart
		rest := slices.Concat(from[:k], from[k+1:])
		if !slices.Contains(origins, from[k]) && reaches(rest) {
			from = rest
		}
	}
	return from, true, nil
}

// typeRead returns the type with which a job reads a column. One that it does not declare counts as a string.
func typeRead(job identity.Job, c api.IdentityColumn) *column.Type {
	has := func(d identity.Dataset) bool { return d.Name == c.Dataset }
	for _, n := range job.Plan.Nodes {
		if slices.ContainsFunc(job.Datasets(n), has) && n.Schema.Index(c.Column) >= 0 {
			return n.Schema.Fields[n.Schema.Index(c.Column)].Type
		}
	}
	return column.Of(column.KindString)
}

// identifying returns a column if it can be an identity, or else those of its fields that can.
func identifying(c api.IdentityColumn, t *column.Type) (all []api.IdentityColumn) {
	if erasure.CanIdentify(t) {
		return []api.IdentityColumn{c}
	}
	for _, f := range t.Fields {
		field := c
		field.Column += "." + f.Name
		all = append(all, identifying(field, f.Type)...)
	}
	return all
}
