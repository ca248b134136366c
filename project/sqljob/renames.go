package sqljob

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// The planner never sees a rename. WithTables rewrites the previous version as if its tables had always had their new
// names. Following then gives the scans of the next version the names that they have in the previous one, because the
// names of all state above a scan derive from that.

// Views returns the names of the job's materialized views, as its SQL has them.
func (j *Job) Views() (names []string) {
	for _, o := range change.OutputsOf(j.ownPlan()) {
		if o.View {
			names = append(names, o.Table)
		}
	}
	return names
}

// Queries returns a text for each view that is equal for views with the same rows and columns. It ignores the names
// of the columns below a view, because one that was kept or derived runs on nodes with those of an earlier text.
func (j *Job) Queries() map[string]string {
	all, values := map[string]string{}, optimize.Values(j.ownPlan().Nodes)
	for _, o := range change.OutputsOf(j.ownPlan()) {
		if o.View {
			all[o.Table] = values[o.Node].All
		}
	}
	return all
}

// WithTables returns the job with other names for the views that it writes and the tables that it reads, and without
// the views that lost accepts. The result serves only as the old version in an upgrade. It is j if nothing changes.
func (j *Job) WithTables(rename func(table string) string, lost func(view string) bool) *Job {
	changed := false
	renamed := func(table string) string {
		now := rename(table)
		changed = changed || now != table
		return now
	}
	rewrite := func(p *plan.Plan) *plan.Plan {
		p = copyPlan(p, func(n *plan.Node) { n.Op = withTable(n.Op, renamed) })
		var kept []*plan.Node
		for _, o := range change.OutputsOf(p) {
			if o.View && lost(o.Table) {
				changed = true
			} else {
				kept = append(kept, o.Node)
			}
		}
		return change.Only(p, kept...)
	}
	other := *j
	other.plan = rewrite(j.plan)
	if j.merged != nil {
		other.merged = rewrite(j.merged)
	}
	if j.target != nil {
		other.target = rewrite(j.target)
	}
	if !changed {
		return j
	}
	other.SQL += "\n-- with other tables" // no text has this plan
	return &other
}

func withTable(op plan.Op, rename func(string) string) plan.Op {
	switch op := op.(type) {
	case plan.Materialize:
		op.Table = rename(op.Table)
		return op
	case plan.ViewSeed:
		op.Table = rename(op.Table)
		return op
	case plan.LookupTable:
		if op.Table != "" && rename(op.Table) != op.Table {
			op.Table, op.FirstTable = rename(op.Table), cmp.Or(op.FirstTable, op.Table)
		}
		return op
	case plan.Scan:
		if table := change.LakeTableOf(op); table != "" {
			op.Source.Options = maps.Clone(op.Source.Options)
			op.Source.Options["table"] = []string{rename(table)}
		}
		return op
	}
	return op
}

// copyPlan returns a copy of a plan whose nodes edit has changed in ways that leave their rows as they are.
func copyPlan(p *plan.Plan, edit func(*plan.Node)) *plan.Plan {
	other, copies := *p, map[*plan.Node]*plan.Node{}
	other.Nodes = nil
	for _, was := range p.Nodes {
		n := *was
		n.Inputs = nil
		for _, in := range was.Inputs {
			n.Inputs = append(n.Inputs, copies[in])
		}
		edit(&n)
		other.Nodes, copies[was] = append(other.Nodes, &n), &n
	}
	return &other
}

// Following returns a newly compiled job with the names that a previous version has for the same inputs. It is j if
// they are its own.
func (j *Job) Following(previous *Job) (*Job, error) {
	if j.Generation > 0 || j.Aliases != nil { // it has run, so it has those names
		return j, nil
	}
	h, changed := j.header, false
	h.Aliases = map[string]string{}
	p := copyPlan(j.plan, func(n *plan.Node) {
		switch op := n.Op.(type) {
		case plan.Scan:
			name, datasets := previous.identityOf(n, j.plan)
			if name != n.Name || !slices.Equal(datasets, op.Datasets) {
				h.Aliases[n.Name], op.Datasets, changed = name, datasets, true
				n.Name, n.Step, n.Op = name, name, op
			}
			// A scan with the option changes or a limit is compiled without Follow, from which the names of state derive.
			if op.Follow == 0 && (change.Skips(op) || hasLimit(op)) && followsAppends(previous.plan, name, op) {
				op.Follow, changed = plan.FollowAppends, true
				n.Op = op
			}
		case plan.LookupTable:
			for _, old := range previous.plan.Nodes {
				was, ok := old.Op.(plan.LookupTable)
				if ok && was.Table == op.Table && was.FirstTable != op.FirstTable {
					op.FirstTable, changed = cmp.Or(op.FirstTable, was.FirstTable), true
					n.Op = op
				}
			}
		}
	})
	if !changed {
		return j, nil
	}
	if err := optimize.NameAgain(p.Nodes); err != nil {
		return nil, err
	}
	return store(j.connectors, h, p)
}

// hasLimit reports whether a scan reads only appends, and so many at a time.
func hasLimit(op plan.Scan) bool {
	options := op.Source.Options
	return options["changes"] == nil && (options["max_files"] != nil || options["max_bytes"] != nil)
}

// followsAppends reports whether a plan reads the appends of the table of a scan, version by version and under a name.
func followsAppends(p *plan.Plan, name string, scan plan.Scan) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		was, _ := n.Op.(plan.Scan)
		return was.Follow == plan.FollowAppends && optimize.BaseName(n.Name) == name && optimize.SameInput(was, scan)
	})
}

// identityOf returns the name and the Datasets under which a scan of the next plan continues one of j.
func (j *Job) identityOf(scan *plan.Node, next *plan.Plan) (name string, datasets []string) {
	now := scan.Op.(plan.Scan)
	storedName := func(n *plan.Node) string { return cmp.Or(j.Aliases[n.Name], n.Name) }
	renamed := map[string][]string{}
	for _, n := range j.plan.Nodes {
		was, ok := n.Op.(plan.Scan)
		if !ok {
			continue
		}
		base := optimize.BaseName(n.Name)
		if table := change.LakeTableOf(now); base == storedName(scan) && table != "" && table == change.LakeTableOf(was) {
			return base, was.Datasets
		}
		stays := slices.ContainsFunc(next.Nodes, func(n *plan.Node) bool {
			return n.Name != scan.Name && change.IsScan(n) && storedName(n) == base
		})
		switch {
		case base == storedName(scan) && !j.isAlias(base, scan):
			if change.LakeTableOf(now) != change.LakeTableOf(was) && optimize.SameInput(was, now) { // a new table has the old name
				return base, append(slices.Clip(now.Datasets), "new")
			}
			return base, now.Datasets
		case !stays && differOnlyInName(was, now) && !hasTwin(next, scan):
			renamed[base] = was.Datasets
		}
	}
	for name, datasets := range renamed {
		if len(renamed) == 1 {
			return name, datasets
		}
	}
	for name = scan.Name; j.isAlias(name, scan); {
		name += "_new"
	}
	return name, now.Datasets
}

// isAlias reports whether j uses a name for another table than that of a scan.
func (h *header) isAlias(name string, scan *plan.Node) bool {
	for own, stored := range h.Aliases {
		if stored == name && own != scan.Name {
			return true
		}
	}
	return false
}

// hasTwin reports whether a plan reads the input of a scan in the same way under another name too.
func hasTwin(p *plan.Plan, scan *plan.Node) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		return n.Name != scan.Name && change.IsScan(n) && differOnlyInName(n.Op.(plan.Scan), scan.Op.(plan.Scan))
	})
}

// differOnlyInName reports whether two scans have the same options and types. They may read other columns.
// Another name is how users ask for a new reader of a table whose definition has changed.
func differOnlyInName(a, b plan.Scan) bool {
	retyped := slices.ContainsFunc(a.Declared, func(f column.Field) bool {
		i := column.FieldIndex(b.Declared, f.Name)
		return i >= 0 && !b.Declared[i].Type.Equal(f.Type)
	})
	rest := func(op plan.Scan) string {
		op.Source, op.Datasets, op.Columns, op.Optional, op.Order = plan.Connector{}, nil, nil, nil, nil
		if op.Follow != 0 || !retyped && a.Datasets != nil { // the lake decides them, or columns were only added and removed
			op.Declared = nil
			if op.Format != nil {
				op.Format = new(*op.Format)
				op.Format.Fields = nil
			}
		}
		return plan.Fingerprint(op)
	}
	return reflect.DeepEqual(a.Source, b.Source) && rest(a) == rest(b)
}
