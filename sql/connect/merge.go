package connect

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// A rowChange builds an UPDATE, DELETE or MERGE. After an error its methods do nothing.
type rowChange struct {
	r      *request
	table  syntax.Name
	target frames.Input
	err    error
}

// scannedTable returns the table of DeltaTable.toDF, with or without aliases, and nil for any other relation.
func scannedTable(relation *wire.Relation) *wire.DeltaTable {
	switch {
	case relation == nil:
		return nil
	case relation.SubqueryAlias != nil:
		return scannedTable(relation.SubqueryAlias.Input)
	}
	if m := extension[wire.DeltaRelation](relation.Extension); m != nil && m.Scan != nil {
		return m.Scan.Table
	}
	return nil
}

func (r *request) newRowChange(target *wire.Relation) *rowChange {
	c := &rowChange{r: r, target: frames.Input{Alias: "target"}}
	if c.table, c.err = r.deltaTableName(scannedTable(target)); c.err != nil {
		return c
	}
	if target.SubqueryAlias != nil {
		c.target.Alias = target.SubqueryAlias.Alias
	} else if !isDeltaPath(c.table) {
		c.target.Alias = c.table[len(c.table)-1].Name
	}
	c.target.Frame, c.err = r.frames.Relation(target)
	return c
}

func (c *rowChange) alias() syntax.Ident { return syntax.NewName(c.target.Alias)[0] }

// expr returns nil for a nil x.
func (c *rowChange) expr(x *wire.Expression, over ...frames.Input) (out syntax.Expr) {
	if x != nil && c.err == nil {
		out, c.err = c.r.frames.Expr(x, over...)
	}
	return out
}

// assignments leaves the assigned names to the engine, because schema evolution may add them.
func (c *rowChange) assignments(all []*wire.DeltaAssignment, over ...frames.Input) (set []*syntax.Assignment) {
	if len(all) == 0 { // In a tree, that would be *.
		c.err = cmp.Or(c.err, wire.Unsupported("an update or insert without columns", "leave it out"))
	}
	for _, a := range all {
		var name syntax.Name
		err := wire.Errorf(wire.InvalidPlanInput, "", "an assignment needs a column and a value")
		switch {
		case a.Field == nil || a.Value == nil:
		case a.Field.UnresolvedAttribute != nil:
			name, err = frames.ColumnName(a.Field.UnresolvedAttribute.UnparsedIdentifier)
		case a.Field.ExpressionString != nil:
			name, err = parseDottedName(a.Field.ExpressionString.Expression)
		}
		c.err = cmp.Or(c.err, err)
		set = append(set, &syntax.Assignment{Column: name, Value: c.expr(a.Value, over...)})
	}
	return set
}

func (r *request) deleteStatement(m *wire.DeltaDelete) (syntax.Statement, error) {
	c := r.newRowChange(m.Target)
	n := &syntax.Delete{Table: c.table, Alias: c.alias(), Where: c.expr(m.Condition, c.target)}
	return n, c.err
}

func (r *request) updateStatement(m *wire.DeltaUpdate) (syntax.Statement, error) {
	c := r.newRowChange(m.Target)
	n := &syntax.Update{
		Table: c.table, Alias: c.alias(), Set: c.assignments(m.Assignments, c.target), Where: c.expr(m.Condition, c.target),
	}
	return n, c.err
}

func (r *request) mergeStatement(m *wire.DeltaMerge) (syntax.Statement, error) {
	c := r.newRowChange(m.Target)
	rows, err := r.batchFrame(m.Source)
	if err := cmp.Or(c.err, err); err != nil {
		return nil, err
	}
	source := frames.Input{Frame: rows, Alias: "source"}
	if m.Source.SubqueryAlias != nil {
		source.Alias = m.Source.SubqueryAlias.Alias
	}
	if strings.EqualFold(source.Alias, c.target.Alias) {
		source.Alias += "_2"
	}
	n := &syntax.Merge{
		EvolveSchema: m.WithSchemaEvolution, Table: c.table, Alias: c.alias(),
		Source: &syntax.DerivedTable{Query: rows.Query, Alias: syntax.Alias{Name: syntax.NewName(source.Alias)[0]}},
		On:     c.expr(m.Condition, c.target, source),
	}
	add := func(match syntax.Match, actions []*wire.DeltaAction, over ...frames.Input) {
		for _, a := range actions {
			n.Clauses = append(n.Clauses, c.clause(match, a, over))
		}
	}
	add(syntax.Matched, m.MatchedActions, c.target, source)
	add(syntax.NotMatched, m.NotMatchedActions, source)
	add(syntax.NotMatchedBySource, m.NotMatchedBySourceActions, c.target)
	if m.Condition == nil || n.Clauses == nil {
		return nil, wire.Analysisf("DELTA_MERGE_MISSING_WHEN", "a merge needs a condition and at least one when clause")
	}
	return n, c.err
}

func (c *rowChange) clause(match syntax.Match, a *wire.DeltaAction, over []frames.Input) *syntax.MergeClause {
	n := &syntax.MergeClause{Match: match, If: c.expr(a.Condition, over...), Action: "UPDATE"}
	if match == syntax.NotMatched {
		n.Action = "INSERT"
	}
	switch {
	case a.DeleteAction != nil:
		n.Action = "DELETE"
	case a.UpdateStarAction == nil && a.InsertStarAction == nil:
		n.Set = c.assignments(cmp.Or(a.UpdateAction, a.InsertAction, &wire.DeltaAssignments{}).Assignments, over...)
	}
	return n
}

// mergeInto is DataFrame.mergeInto, which says the same as DeltaTable.merge in other messages.
func (r *request) mergeInto(m *wire.MergeInto) error {
	scan := &wire.DeltaRelation{Scan: &wire.OfDeltaTable{Table: &wire.DeltaTable{TableOrViewName: m.TargetTableName}}}
	statement, err := r.mergeStatement(&wire.DeltaMerge{
		Target: &wire.Relation{Extension: &wire.Extension{Message: scan}}, Source: m.SourceTablePlan,
		Condition: m.MergeCondition, WithSchemaEvolution: m.WithSchemaEvolution,
		MatchedActions: deltaActions(m.MatchActions), NotMatchedActions: deltaActions(m.NotMatchedActions),
		NotMatchedBySourceActions: deltaActions(m.NotMatchedBySourceActions),
	})
	if err != nil {
		return err
	}
	return r.runCommand(statement)
}

// deltaActions writes an insert as an update, which clause does not tell apart.
func deltaActions(all []*wire.Expression) (actions []*wire.DeltaAction) {
	for _, x := range all {
		m := cmp.Or(x.MergeAction, &wire.MergeAction{})
		a := &wire.DeltaAction{Condition: m.Condition}
		switch m.ActionType {
		case wire.ActionDelete:
			a.DeleteAction = &wire.Empty{}
		case wire.ActionUpdateStar, wire.ActionInsertStar:
			a.UpdateStarAction = &wire.Empty{}
		case wire.ActionUpdate, wire.ActionInsert:
			var set []*wire.DeltaAssignment
			for _, one := range m.Assignments {
				set = append(set, &wire.DeltaAssignment{Field: one.Key, Value: one.Value})
			}
			a.UpdateAction = &wire.DeltaAssignments{Assignments: set}
		}
		actions = append(actions, a)
	}
	return actions
}
