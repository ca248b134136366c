package sqljob

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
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

// TableReads returns how the job's plan reads Delta tables.
func (j *Job) TableReads() []TableRead { return tableReads(j.plan) }

func tableReads(p *plan.Plan) (all []TableRead) {
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Scan:
			if op.Source.Name == "delta" && len(op.Datasets) == 1 {
				all = append(all, TableRead{op.Datasets[0], op.Columns.Fields, false, op.Follow, n})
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

// Outgrows reports whether the job needs something of its tables that a previous plan of the same text does not read,
// or has other columns. That is so if the tables have changed, as below a SELECT *.
func (j *Job) Outgrows(previous *Job) bool {
	j = j.InVersionOf(previous)
	before := previous.TableReads()
	for _, r := range j.TableReads() {
		for _, f := range r.Columns {
			if !slices.ContainsFunc(before, func(was TableRead) bool { return was.Follow == r.Follow && was.has(r.Table, f) }) {
				return true
			}
		}
	}
	return before != nil && slices.ContainsFunc(outputsOf(j.plan), func(o output) bool {
		return !slices.ContainsFunc(outputsOf(previous.plan), func(was output) bool {
			return was.table == o.table && slices.Equal(was.Inputs[0].Names(), o.Inputs[0].Names())
		})
	})
}

// inputChanges are the nodes of a previous plan that cannot follow their tables.
type inputChanges struct {
	replaced map[*plan.Node]string // the position is of no use; the value is the table
	unfit    map[*plan.Node]string // a column is gone; the value says which
}

// changesOfInputs compares a previous version of a job with Facts.Tables.
func (j *Job) changesOfInputs(previous *Job, f Facts) (c inputChanges, err error) {
	c = inputChanges{map[*plan.Node]string{}, map[*plan.Node]string{}}
	for _, r := range previous.TableReads() {
		i := slices.IndexFunc(f.Tables, func(t model.InputChange) bool { return f.names([]string{t.Table}, r.Table) })
		if i < 0 {
			continue
		}
		if name := r.LostColumn(f.Tables[i], j.TableReads()); name != "" {
			c.unfit[r.node] = fmt.Sprintf("the column %s of %s is dropped or gets another type", name, f.Tables[i].Table)
		}
		stuck := f.Tables[i].Replaced && r.Follow == plan.FollowAppends
		if !stuck && f.Stuck != nil && !r.Lookup {
			if stuck, err = f.Stuck(previous.ReaderOf(r.node.Name)); err != nil {
				return c, fmt.Errorf("the log of %s cannot be read: %w", r.Table, err)
			}
		}
		if stuck {
			c.replaced[r.node] = f.Tables[i].Table
		}
	}
	return c, nil
}

// below returns the text of the first node that some outputs of the previous plan depend on, or "".
func (p *planner) below(outputs []output, texts map[*plan.Node]string) string {
	for _, o := range outputs {
		for _, n := range only(p.previous.plan, o.Node).Nodes {
			if texts[n] != "" {
				return texts[n]
			}
		}
	}
	return ""
}

// replacedInput returns a table that some outputs of the previous plan cannot follow to its new rows, or "".
func (p *planner) replacedInput(outputs []output) string { return p.below(outputs, p.inputs.replaced) }

// unfitInput returns why the nodes of some outputs of the previous plan cannot read the new columns of a table, or "".
func (p *planner) unfitInput(outputs []output) string { return p.below(outputs, p.inputs.unfit) }
