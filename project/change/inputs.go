package change

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A TableRead is a scan or a lookup of a Delta table.
type TableRead struct {
	Table   string
	Columns []column.Field
	Lookup  bool
	Follow  plan.Follow // 0 for a lookup, and for a source whose options say how it reads

	node *plan.Node
}

// TableReads returns how a plan reads Delta tables.
func TableReads(p *plan.Plan) (all []TableRead) {
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Scan:
			if table := view.WithoutQuery(LakeTableOf(op)); table != "" && op.Version == nil {
				all = append(all, TableRead{table, op.Columns.Fields, false, op.Follow, n})
			}
		case plan.LookupTable:
			if op.Table != "" {
				all = append(all, TableRead{op.Table, op.Columns.Fields, true, 0, n})
			}
		}
	}
	return all
}

// has reports whether a column of a table is read, with its type.
func (r TableRead) has(table string, f column.Field) bool {
	i := column.FieldIndex(r.Columns, f.Name)
	return r.Table == table && i >= 0 && r.Columns[i].Type.Equal(f.Type)
}

// LostColumn returns a column that is read and that a change drops or retypes, or "". One that the next version of the
// job reads in the same way does not count, because its file declares that type.
func (r TableRead) LostColumn(change model.InputChange, next []TableRead) string {
	for _, f := range r.Columns {
		stays := change.Columns == nil || change.Columns[strings.ToLower(f.Name)] == f.Type.String()
		if !stays && !slices.ContainsFunc(next, func(now TableRead) bool { return now.has(r.Table, f) }) {
			return f.Name
		}
	}
	return ""
}

// changeOf returns what the facts say about a table.
func (f Facts) changeOf(table string) (model.InputChange, bool) {
	for _, t := range f.Tables {
		if f.names([]string{t.Table}, table) {
			return t, true
		}
	}
	return model.InputChange{}, false
}

// stuckScans returns the scans of the previous plan that cannot follow their tables to the new rows, each with its table.
func (p *planPair) stuckScans() (map[string]string, error) {
	all := map[string]string{}
	for _, r := range TableReads(p.previous.Plan) {
		change, named := p.facts.changeOf(r.Table)
		stuck := change.Replaced && r.Follow == plan.FollowAppends && !takesNewRows(p.successorOf(r.node))
		if named && !stuck && !r.Lookup {
			reader := p.previous.readerOf(r.node.Name)
			answer := p.ask(Question{Kind: IsStuck, Name: reader, Changes: changesOf(p.successorOf(r.node))})
			if answer.Err != nil {
				return nil, fmt.Errorf("the log of %s cannot be read: %w", r.Table, answer.Err)
			}
			stuck = answer.Yes
		}
		if stuck {
			all[r.node.Name] = change.Table
		}
	}
	for _, n := range p.previous.Plan.Nodes {
		table := optimize.BaseName(n.Name)
		if IsScan(n) && slices.Contains(p.facts.Resnapshot, table) {
			all[n.Name] = snapshotMark + table
		}
	}
	return all, nil
}

// snapshotMark begins what stuckScans has for a table of a database.
const snapshotMark = "a new snapshot of "

// cannotFollow says why an output over a stuck scan is computed again.
func cannotFollow(table string) string {
	if strings.HasPrefix(table, snapshotMark) {
		return "it needs " + table
	}
	return "it reads only the appends of " + table + ", whose rows are replaced"
}

// lostColumn describes a column that an old plan reads, and that its table no longer has with that type, or returns "".
func (f Facts) lostColumn(old, next *plan.Plan) string {
	for _, r := range TableReads(old) {
		change, _ := f.changeOf(r.Table)
		if name := r.LostColumn(change, TableReads(next)); name != "" {
			return fmt.Sprintf("the column %s of %s is renamed, dropped or retyped", name, change.Table)
		}
	}
	return ""
}

// lostColumnBelow is Facts.lostColumn for an old node.
func (p *planPair) lostColumnBelow(n *plan.Node) string {
	return p.facts.lostColumn(Only(p.previous.Plan, n), p.next)
}

// replacedInput returns a table that some outputs of the previous plan cannot follow to its new rows, or "".
func (p *planPair) replacedInput(outputs []Output) (table string) {
	for _, o := range outputs {
		for _, n := range Only(p.previous.Plan, o.Node).Nodes {
			table = cmp.Or(table, p.stuck[n.Name])
		}
	}
	return table
}

// unfitInput returns why the nodes of some outputs of the previous plan cannot read the new columns of a table, or "".
func (p *planPair) unfitInput(outputs []Output) (why string) {
	for _, o := range outputs {
		why = cmp.Or(why, p.lostColumnBelow(o.Node))
	}
	return why
}

// Outgrows reports whether a plan reads something of its tables that a previous one does not, or has other columns.
func Outgrows(next, previous *plan.Plan) bool {
	before := TableReads(previous)
	for _, r := range TableReads(next) {
		alike := func(was TableRead) bool { // a reader of appends that got the option changes later keeps its Follow
			return was.Follow == r.Follow || was.Follow == plan.FollowAppends && r.Follow == 0 && !r.Lookup
		}
		for _, f := range r.Columns {
			if !slices.ContainsFunc(before, func(was TableRead) bool { return alike(was) && was.has(r.Table, f) }) {
				return true
			}
		}
	}
	return before != nil && slices.ContainsFunc(OutputsOf(next), func(o Output) bool {
		return !slices.ContainsFunc(OutputsOf(previous), func(was Output) bool {
			return was.Table == o.Table && slices.Equal(was.Inputs[0].Names(), o.Inputs[0].Names())
		})
	})
}
