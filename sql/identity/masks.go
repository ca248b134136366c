package identity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// This file follows masked columns, which name the second party of a row. An erasure sets them to null. A job that
// reads the changes of a table gets that as an update. Otherwise an output can be edited only if the column was merely
// passed on to it. If anything was computed from the column, or state keeps it, the output needs a rebuild.

// A maskTracer has the rows of each node with the masked columns as their subjects.
type maskTracer struct {
	tracer
	needsRebuild map[*plan.Node]string // why setting columns to null does not give the right result
}

func traceMasks(t *tracer) *maskTracer {
	m := &maskTracer{needsRebuild: map[*plan.Node]string{}}
	m.tracer = tracer{
		Job: t.Job, known: t.known, changed: t.changed, masked: true,
		rows: map[*plan.Node]rows{}, reports: map[*plan.Node][]model.Unreached{},
	}
	for _, n := range t.Plan.Nodes {
		in, why := m.inputs(n), ""
		m.rows[n] = m.follow(n, in)
		for side, r := range in {
			why = cmp.Or(why, m.needsRebuild[n.Inputs[side]], r.missed)
			for _, s := range r.subjects {
				for _, path := range s.columns {
					if s.appended && !passesOn(n, side, s, path) {
						why = cmp.Or(why, fmt.Sprintf("%q keeps or uses the masked column %s", n.Name, path))
					}
				}
			}
		}
		m.needsRebuild[n] = why
	}
	return m
}

// passesOn reports whether a node does nothing with a column of an input but copy it or leave it out.
func passesOn(n *plan.Node, side int, s subject, path string) bool {
	overlaps := func(other string) bool {
		a, b := strings.ToLower(path)+".", strings.ToLower(other)+"."
		return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
	}
	var uses func(e *expr.Expr) bool
	uses = func(e *expr.Expr) bool {
		if copied := s.copiedPath(e, n.Inputs[side].Schema); copied != "" {
			return overlaps(copied)
		}
		return slices.ContainsFunc(e.Args, uses)
	}
	switch op := n.Op.(type) {
	case plan.Project:
		return !slices.ContainsFunc(op.Columns, func(c plan.Column) bool {
			return s.copiedPath(c.Value, n.Inputs[0].Schema) == "" && uses(c.Value)
		})
	case plan.Materialize:
		return n.Mode == plan.Append && !slices.ContainsFunc(op.PartitionBy, overlaps) && isStored(n, path)
	case plan.Write:
		return !op.Changes && isStored(n, path)
	case plan.LookupJoin:
		if side != 0 || slices.ContainsFunc(op.Join.LeftKeys, overlaps) {
			return false
		}
	case plan.Filter, plan.Expect, plan.Route, plan.Branch, plan.Spread, plan.Throttle, plan.Provenance, plan.Sample,
		plan.Watermark, plan.Stamp, plan.OnlyDeclared:
	default:
		return false
	}
	return !slices.ContainsFunc(plan.Exprs(n.Op), uses)
}

func isStored(n *plan.Node, path string) bool {
	return storedColumns(n, subject{columns: []string{path}}) != nil
}

// addTo adds the masked columns of a view or a sink to its output, or why they cannot be edited.
func (m *maskTracer) addTo(o *Output, n *plan.Node) {
	why := m.needsRebuild[n]
	if why == "" {
		o.Columns = append(o.Columns, m.storedIdentities(n, o.Dataset)...)
		return
	}
	o.Why = cmp.Or(o.Why, why)
	if o.Way != Direct {
		o.Way = Stuck
	}
}
