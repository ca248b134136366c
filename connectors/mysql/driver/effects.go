package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/pingcap/tidb/pkg/parser/ast"
	tidb "github.com/pingcap/tidb/pkg/parser/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/mysql/mysqlspec"
)

// fresh is the cure when the log cannot tell what happened.
const fresh = "start the flow with --fresh to take a new snapshot, which has no history of changes"

// unlogged handles rows that may have changed without row events.
func (r *reader) unlogged(rel *changes.Relation, why string) error {
	if skip, err := r.skips(rel); skip || err != nil {
		return err
	}
	switch r.policy() {
	case mysqlspec.TakeSnapshot:
		r.tx.stale[rel.Name] = why
	case mysqlspec.StopFlow:
		return changes.Stop("table %s: %s, and the binary log does not contain the affected rows. Set unlogged_changes to snapshot to read the whole table again, or to ignore to go on without these changes", rel.Name, why)
	}
	return nil
}

// policy returns the value of unlogged_changes. A new snapshot is invisible in a mirror or a view, whereas other
// consumers would get every row again.
func (r *reader) policy() string {
	switch {
	case r.cfg.unlogged != "":
		return r.cfg.unlogged
	case r.Follows():
		return mysqlspec.TakeSnapshot
	}
	return mysqlspec.StopFlow
}

// skips tells whether the current transaction does not matter for a table, because the table is not being followed or
// its snapshot includes the transaction.
func (r *reader) skips(rel *changes.Relation) (bool, error) {
	if !r.followed(rel) {
		return true, nil
	}
	return r.Seen(rel)
}

func (r *reader) followed(rel *changes.Relation) bool {
	id, known := r.At.Tables[rel.Name]
	return known && id == rel.ID
}

// captured returns the tables of the source that a name covers.
func (r *reader) captured(name tableName) (all []*changes.Relation) {
	name = r.server.fold(name)
	for _, rel := range r.Relations {
		own := r.server.fold(r.server.nameOf(rel.Name))
		if own.database == name.database && (own.table == name.table || name.table == "") {
			all = append(all, rel)
		}
	}
	return all
}

// statement applies SQL text from the log.
func (r *reader) statement(ctx context.Context, header *replication.EventHeader, q *replication.QueryEvent) error {
	mode, collation := sessionOf(q.StatusVars)
	sql, known := r.charsets.statement(q.Query, collation)
	if !known && !isASCII([]byte(r.cfg.database+r.tableList())) {
		return changes.Stop("the binary log has a statement in the character set %s, which may change table %s: %s", r.charsets[collation], r.tableList(), fresh)
	}
	s := statement{sql: sql, database: string(q.Schema), mode: mode, mariaDB: r.server.flavor == mysql.MariaDBFlavor}
	for _, e := range s.effects() {
		if e.action == truncated && header.Flags&replication.LOG_EVENT_THREAD_SPECIFIC_F != 0 {
			e.action = rewritten // it may be about a temporary table of the same name
		}
		if err := r.indirect(ctx, e); err != nil {
			return err
		}
		for _, rel := range r.captured(e.name) {
			if err := r.direct(ctx, s, e, rel); err != nil {
				return err
			}
		}
	}
	return nil
}

// direct applies an effect on a captured table.
func (r *reader) direct(ctx context.Context, s statement, e effect, rel *changes.Relation) error {
	if e.action == called {
		return nil
	}
	if !r.followed(rel) {
		r.tx.revive = r.tx.revive || e.action != dropped
		return nil
	}
	seen, err := r.Seen(rel)
	if seen || err != nil {
		return err
	}
	switch e.action {
	case dropped, created:
		r.Gone(rel)
		r.tx.revive = r.tx.revive || e.action == created
	case written:
		return changes.Stop("table %s was changed by a session whose binlog_format is not ROW, so the binary log lacks the rows. Use ROW in all sessions, then %s", rel.Name, fresh)
	case mentioned:
		return changes.Stop("the binary log has a statement that Weir cannot parse and that may change table %s (%.60q): %s", rel.Name, s.tokens().outline(), fresh)
	case rewritten:
		delete(r.schemas, rel.Name) // it is read from the catalog again
		r.tx.revive = true
		return r.unlogged(rel, fmt.Sprintf("a statement may have changed its rows (%.60q)", s.tokens().outline()))
	case truncated, altered:
		if r.straddles(rel) {
			r.tx.stale[rel.Name] = "it was altered or truncated while its snapshot was interrupted"
			return nil
		}
		if e.action == truncated {
			return r.Emptied(ctx, rel, r.tx.at)
		}
		return r.alter(s, e.clauses, rel)
	case createdIfAbsent, called:
	}
	return nil
}

// straddles tells whether some part of a table's snapshot includes the current transaction, although not all parts do.
func (r *reader) straddles(rel *changes.Relation) bool {
	return slices.ContainsFunc(r.At.Parts, func(p changes.Part) bool { return p.Table == rel.Name && r.server.mayHave(p.Seen) })
}

// alter applies an ALTER TABLE.
func (r *reader) alter(s statement, clauses []*ast.AlterTableSpec, rel *changes.Relation) error {
	own := r.schemas[rel.Name]
	if own == nil || own.AsOf != "" && r.server.mayHave(own.AsOf) {
		// The columns before the statement are not known, so every changed type counts as a rewrite.
		own = &schema{Columns: map[string]columnType{}}
	}
	a := &alteration{schema: own, mirror: r.Keeps, strict: s.mode&(tidb.ModeStrictAllTables|tidb.ModeStrictTransTables) != 0}
	why := cmp.Or(a.apply(clauses), renamed(clauses, r.Reads))
	// A schema that was read without a snapshot does not tell which dropped columns a mirror still has.
	if why == "" && (own != r.schemas[rel.Name] && len(a.added)+len(a.Dropped) > 0 || own.AsOf != "" && len(a.added) > 0) {
		why = a.forMirror("its columns were changed while their earlier definitions were not known")
	}
	err := r.storeSchemas()
	switch {
	case err != nil:
		return err
	case why != "":
		return r.unlogged(rel, why)
	case r.Keeps && len(a.added) > 0:
		return r.announce(rel, own, a.added)
	}
	return nil
}

// indirect applies an effect that may reach captured tables through foreign keys, triggers, views or stored functions.
func (r *reader) indirect(ctx context.Context, e effect) error {
	name := r.server.fold(e.name)
	switch e.action {
	case written:
		if err := r.cascade(r.keys.below(name), name); err != nil {
			return err
		}
		return r.hiddenWrites(ctx, e)
	case called:
		return r.hiddenWrites(ctx, e)
	case truncated:
		return nil
	default:
		clear(r.shapes)
		return r.keysChanged(name, e)
	}
}

// hiddenWrites stops at statement-format DML that runs code or writes through a view, if that belongs to or names a
// database with captured tables.
func (r *reader) hiddenWrites(ctx context.Context, e effect) error {
	exposed, err := r.exposed()
	if exposed == "" || err != nil {
		return err
	}
	c, err := r.session(ctx)
	if err != nil {
		return err
	}
	sql := "SELECT 'a trigger of', action_statement FROM information_schema.triggers WHERE event_object_schema = '%[1]s' AND event_object_table = '%[2]s' " +
		"UNION ALL SELECT 'the view', view_definition FROM information_schema.views WHERE table_schema = '%[1]s' AND table_name = '%[2]s'"
	if e.action == called {
		sql = "SELECT 'the function', routine_definition FROM information_schema.routines WHERE routine_schema = '%s' AND routine_name = '%s' AND routine_type = 'FUNCTION'"
	}
	programs, err := c.all(ctx, fmt.Sprintf(sql, mysql.Escape(e.name.database), mysql.Escape(e.name.table)))
	for _, p := range programs {
		what, body := p[0], strings.ToLower(p[1]) // the body is empty if the user may not see it
		reaches := func(table string) bool {
			database := r.server.nameOf(table).database
			return body == "" || strings.EqualFold(database, e.name.database) || strings.Contains(body, strings.ToLower(database))
		}
		if slices.ContainsFunc(r.cfg.Tables, reaches) {
			return changes.Stop("a session whose binlog_format is not ROW used %s %s, which may have changed table %s. Use ROW in all sessions, then %s", what, e.name, exposed, fresh)
		}
	}
	return err
}

// exposed lists the tables for which the current transaction matters.
func (r *reader) exposed() (string, error) {
	var names []string
	for _, rel := range r.Relations {
		skip, err := r.skips(rel)
		if err != nil {
			return "", err
		}
		if !skip {
			names = append(names, rel.Name)
		}
	}
	return strings.Join(names, ", "), nil
}

func (r *reader) tableList() string { return strings.Join(r.cfg.Tables, ", ") }
