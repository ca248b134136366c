package driver

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/pingcap/tidb/pkg/parser"
	"github.com/pingcap/tidb/pkg/parser/ast"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/mysql/mysqlspec"
)

// A foreignKey is one with an action that changes the child's rows. InnoDB does not log these changes.
type foreignKey struct {
	child, parent       tableName
	columns, referenced []string // in lower case
	deletes             bool     // ON DELETE CASCADE
	clears              bool     // ON DELETE SET NULL or SET DEFAULT
	follows             bool     // the same actions ON UPDATE
}

// foreignKeys are those through which a change can reach a captured table, directly or by way of other tables.
type foreignKeys struct {
	all      []foreignKey
	asOf     string // the transactions that may be reflected in all
	outdated bool
}

func (k *foreignKeys) isParent(name tableName) bool {
	return slices.ContainsFunc(k.all, func(f foreignKey) bool { return f.parent == name })
}

// reach returns the tables that may change when rows of a table are deleted, or some of its columns are updated.
func (k *foreignKeys) reach(name tableName, deleted bool, updated func(column string) bool) (tables []tableName) {
	type step struct {
		key     int
		deletes bool
	}
	taken := map[step]bool{}
	var visit func(name tableName, deleted bool, updated func(string) bool)
	visit = func(name tableName, deleted bool, updated func(string) bool) {
		for i, f := range k.all {
			if f.parent != name {
				continue
			}
			if deleted && f.deletes && !taken[step{i, true}] {
				taken[step{i, true}], tables = true, append(tables, f.child)
				visit(f.child, true, func(string) bool { return false })
			}
			if (deleted && f.clears || f.follows && slices.ContainsFunc(f.referenced, updated)) && !taken[step{i, false}] {
				taken[step{i, false}], tables = true, append(tables, f.child)
				visit(f.child, false, func(column string) bool { return slices.Contains(f.columns, column) })
			}
		}
	}
	visit(name, deleted, updated)
	return tables
}

// below returns the tables that any change of a table may reach.
func (k *foreignKeys) below(name tableName) []tableName {
	return k.reach(name, true, func(string) bool { return true })
}

// parseForeignKeys reads the output of SHOW CREATE TABLE, which has each constraint on a line of its own. The whole
// statement may have types that the parser lacks.
func parseForeignKeys(child tableName, create string) (all []foreignKey, err error) {
	columns := func(parts []*ast.IndexPartSpecification) (names []string) {
		for _, p := range parts {
			names = append(names, p.Column.Name.L)
		}
		return names
	}
	sets := func(o ast.ReferOptionType) bool { return o == ast.ReferOptionSetNull || o == ast.ReferOptionSetDefault }
	for line := range strings.Lines(create) {
		s := statement{sql: strings.TrimRight(line, ",\n"), database: child.database}
		if !strings.HasPrefix(line, "  CONSTRAINT ") || !s.tokens().has(2, "FOREIGN") {
			continue
		}
		node, err := parser.New().ParseOneStmt("ALTER TABLE t ADD"+s.sql, "", "")
		if err != nil {
			return nil, changes.Stop("a foreign key of table %s cannot be parsed (%s): set unlogged_changes to ignore if it does not cascade", child, s.sql)
		}
		c := node.(*ast.AlterTableStmt).Specs[0].Constraint
		onDelete, onUpdate := c.Refer.OnDelete.ReferOpt, c.Refer.OnUpdate.ReferOpt
		f := foreignKey{
			child: child, parent: s.name(c.Refer.Table), columns: columns(c.Keys), referenced: columns(c.Refer.IndexPartSpecifications),
			deletes: onDelete == ast.ReferOptionCascade, clears: sets(onDelete), follows: onUpdate == ast.ReferOptionCascade || sets(onUpdate),
		}
		if f.deletes || f.clears || f.follows {
			all = append(all, f)
		}
	}
	return all, nil
}

// loadForeignKeys reads the foreign keys of the captured tables and of their ancestors. It avoids information_schema,
// which hides constraints from users who have only SELECT.
func (r *reader) loadForeignKeys(ctx context.Context) error {
	if r.policy() == mysqlspec.Ignore {
		r.keys = foreignKeys{}
		return nil
	}
	c, err := r.session(ctx)
	if err != nil {
		return err
	}
	var keys foreignKeys
	var tables []tableName
	for _, rel := range r.Relations {
		tables = append(tables, r.server.fold(r.server.nameOf(rel.Name)))
	}
	for i := 0; i < len(tables); i++ {
		rows, err := c.all(ctx, "SHOW CREATE TABLE "+r.server.quoted(tables[i]))
		switch {
		case isCode(err, mysql.ER_NO_SUCH_TABLE, mysql.ER_BAD_DB_ERROR):
			continue
		case isCode(err, mysql.ER_TABLEACCESS_DENIED_ERROR, mysql.ER_DBACCESS_DENIED_ERROR):
			r.Env.Log.Warn(who+": cascades that pass through a table are not detected without the SELECT privilege on it", "table", tables[i].String())
			continue
		case err != nil:
			return err
		}
		found, err := parseForeignKeys(tables[i], rows[0][1])
		if err != nil && r.warnsOfCascades() {
			r.Env.Log.Warn(who+": cascades to a table are not detected", "table", tables[i].String(), "reason", err)
		} else if err != nil {
			return err
		}
		for _, f := range found {
			f.parent = r.server.fold(f.parent)
			keys.all = append(keys.all, f)
			if !slices.Contains(tables, f.parent) {
				tables = append(tables, f.parent)
			}
		}
	}
	keys.asOf, err = c.executed(ctx)
	if err == nil {
		r.keys = keys
	}
	return err
}

// cascade handles tables whose rows a foreign key may have changed.
func (r *reader) cascade(tables []tableName, parent tableName) error {
	for _, name := range tables {
		for _, rel := range r.captured(name) {
			react := r.unlogged
			if r.warnsOfCascades() {
				react = r.warnOfCascade
			}
			r.tx.cascaded = true
			if err := react(rel, fmt.Sprintf("a foreign key may cascade a change of %s to it", parent)); err != nil {
				return err
			}
		}
	}
	return nil
}

// warnsOfCascades reports whether a possible cascade is only reported. The log does not say whether a parent row had
// children, so a stop would also hit every flow whose application deletes the children first.
func (r *reader) warnsOfCascades() bool { return r.cfg.unlogged == "" && !r.Follows() }

// warnOfCascade counts a possible cascade, and logs it at most once an hour for each table.
func (r *reader) warnOfCascade(rel *changes.Relation, why string) error {
	if skip, err := r.skips(rel); skip || err != nil {
		return err
	}
	r.Env.Count("possible_cascades_total", 1)
	now := r.Clock.Monotonic()
	if last, ok := r.warned[rel.Name]; !ok || now-last >= time.Hour {
		r.warned[rel.Name] = now
		r.Env.Log.Warn(who+": changes may be missing, because the binary log does not contain cascaded rows: "+
			"set unlogged_changes to snapshot, stop or ignore", "table", rel.Name, "reason", why)
	}
	return nil
}

// keysChanged handles DDL that may change the foreign keys.
//
// The keys come from the catalog, which is ahead of the log while the source catches up. If they already reflect a
// statement that dropped a key or renamed a parent, cascades before that statement may have been missed.
func (r *reader) keysChanged(name tableName, e effect) error {
	if name.table != "" && !r.keys.isParent(name) && len(r.captured(name)) == 0 {
		return nil
	}
	r.keys.outdated = true
	hides := e.action == created || e.action == rewritten ||
		slices.ContainsFunc(e.clauses, func(c *ast.AlterTableSpec) bool {
			return c.Tp == ast.AlterTableDropForeignKey || c.Tp == ast.AlterTableDropCheck
		})
	if !hides || r.policy() != mysqlspec.TakeSnapshot || !r.server.mayHave(r.keys.asOf) {
		return nil
	}
	return r.cascade(append(r.keys.below(name), name), name)
}
