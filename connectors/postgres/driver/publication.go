package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/stream/spi"
)

// publicationName returns the user's publication, or else Weir's own, which is named like the slot.
func (c *config) publicationName() string { return cmp.Or(c.publication, c.slot) }

// publish brings Weir's own publication to the tables that are read, and refuses a publication that leaves changes out.
func (r *reader) publish(ctx context.Context, c *session) error {
	if err := r.checkDistinct(); err != nil {
		return err
	}
	if r.cfg.publication == "" {
		if err := r.publishOwn(ctx, c); err != nil {
			return err
		}
	}
	return r.checkPublication(ctx, c)
}

// ownTables returns the tables of Weir's own publication, and whether that exists.
func (r *reader) ownTables(ctx context.Context, c *session) (tables []*changes.Relation, exists bool, err error) {
	rows, err := query(ctx, c, `SELECT prrelid, prrelid::regclass FROM pg_publication p LEFT JOIN pg_publication_rel ON prpubid = p.oid WHERE pubname = $1`, r.cfg.slot)
	for _, row := range rows {
		if id, err := strconv.ParseUint(string(row[0]), 10, 32); err == nil { // an empty publication has a row of nulls
			tables = append(tables, &changes.Relation{Table: &changes.Table{Name: string(row[1])}, ID: uint32(id), SQL: string(row[1])})
		}
	}
	return tables, len(rows) > 0, err
}

func (r *reader) publishOwn(ctx context.Context, c *session) error {
	have, exists, err := r.ownTables(ctx, c)
	if err != nil {
		return err
	}
	want := r.There()
	now, err := r.server.readCatalog(ctx, c, want...)
	if err != nil {
		return err
	}
	var add, drop, statements []string
	for i, rel := range want {
		t := now.tables[i]
		if t.is(rel) && !t.Listed {
			if err := t.refusal(rel.Name, r.Keeps); err != nil {
				return err
			}
			add = append(add, "ONLY "+rel.SQL)
		}
	}
	for _, old := range have {
		if !slices.ContainsFunc(want, func(rel *changes.Relation) bool { return rel.ID == old.ID }) {
			drop = append(drop, "ONLY "+old.SQL)
		}
	}
	name := r.server.Quote(r.cfg.slot)
	if drop != nil {
		statements = append(statements, "ALTER PUBLICATION "+name+" DROP TABLE "+strings.Join(drop, ", "))
	}
	if add != nil && exists {
		statements = append(statements, "ALTER PUBLICATION "+name+" ADD TABLE "+strings.Join(add, ", "))
	} else if add != nil {
		statements = append(statements, "CREATE PUBLICATION "+name+" FOR TABLE "+strings.Join(add, ", ")+" WITH (publish_via_partition_root = true)")
	}
	for _, sql := range statements {
		_, err := query(ctx, c, sql)
		switch code(err) {
		case "42501":
			return changes.Stop("user %s may not publish the tables (%w): if the user owns them, GRANT CREATE ON DATABASE allows it. Otherwise let their owner run %s, and name it with publication: %s", r.cfg.server.User, err, sql, r.cfg.slot)
		case "42P01", "42704", "42710": // not wrapped, so that it is tried again
			return errors.New("a table was renamed or dropped while it was being published")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withdraw is called with the error that ends the job. If the job stops, it removes the tables from Weir's own
// publication whose UPDATE and DELETE fail because they are in it.
func (r *reader) withdraw(ctx context.Context, c *session, cause error) error {
	if r.cfg.publication != "" || !errors.Is(cause, spi.ErrStop) {
		return cause
	}
	tables, _, err := r.ownTables(ctx, c)
	if err != nil {
		return err
	}
	now, err := r.server.readCatalog(ctx, c, tables...)
	if err != nil {
		return err
	}
	for i, rel := range tables {
		t := now.tables[i]
		if !t.is(rel) || !slices.ContainsFunc(t.Members, func(m member) bool {
			return m.Kind == "r" && (m.ID == t.ID || t.Members[0].Kind == "p") && m.rejectsWrites()
		}) {
			continue
		}
		sql := "ALTER PUBLICATION " + r.server.Quote(r.cfg.slot) + " DROP TABLE ONLY " + rel.SQL
		if _, err := query(ctx, c, sql); r.server.Lasting(err) {
			return fmt.Errorf("%w. Its owner must run %s, which failed: %w", cause, sql, err)
		} else if err != nil {
			return err
		}
		r.Env.Log.Warn(who+": a table was removed from the publication, so that the application can change it", "table", rel.Name, "publication", r.cfg.slot)
	}
	return cause
}

// checkPublication refuses a publication that leaves out rows, columns or actions of a table.
func (r *reader) checkPublication(ctx context.Context, c *session) error {
	name, tables := r.cfg.publicationName(), r.There()
	before, err := r.server.readCatalog(ctx, c, tables...)
	if err != nil {
		return err
	}
	rows, err := query(ctx, c, `SELECT c.oid, concat_ws(', ', CASE WHEN NOT pubinsert THEN 'insert' END, CASE WHEN NOT pubupdate THEN 'update' END,
			CASE WHEN NOT pubdelete THEN 'delete' END, CASE WHEN NOT pubtruncate THEN 'truncate' END), `+c.since(15, "t.rowfilter")+`, `+c.since(15, `(
			SELECT string_agg(attname, ', ') FROM pg_attribute, pg_publication_rel r WHERE prpubid = p.oid AND prrelid = c.oid AND attrelid = c.oid
			AND attnum > 0 AND NOT attisdropped AND attgenerated = '' AND attnum <> ALL (prattrs::int2[]))`)+`
		FROM pg_publication_tables t JOIN pg_publication p USING (pubname) JOIN pg_namespace n ON nspname = schemaname
		JOIN pg_class c ON relnamespace = n.oid AND relname = tablename WHERE pubname = $1`, name)
	if err != nil {
		return err
	}
	after, err := r.server.readCatalog(ctx, c, tables...)
	if err != nil {
		return err
	}
	for i, rel := range tables {
		t := after.tables[i]
		if !before.tables[i].is(rel) || !t.is(rel) { // it was replaced, and its successor is checked later
			continue
		}
		k := slices.IndexFunc(rows, func(row [][]byte) bool { return string(row[0]) == fmt.Sprint(rel.ID) })
		if k < 0 {
			return r.unpublished(rel, t)
		}
		if err := r.checkFilters(rel, string(rows[k][1]), string(rows[k][2]), string(rows[k][3])); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) unpublished(rel *changes.Relation, t *definition) error {
	name := r.cfg.publicationName()
	switch err := t.refusal(rel.Name, r.Keeps); {
	case err != nil:
		return err
	case t.Published == "":
		return changes.Stop("there is no publication %s for %s: let the owner create it, and %s", name, r.tableNames(), startAfresh)
	case t.Members[0].Kind == "p" && r.cfg.publication != "":
		return changes.Stop("publication %s does not publish the partitioned table %s as one table: let its owner add %s if it is missing, and run ALTER PUBLICATION %[1]s SET (publish_via_partition_root = true)", name, rel.Name, rel.SQL)
	case t.Listed:
		return changes.Stop("publication %s publishes the rows of partition %s as those of its parent: read either the parent or its partitions", name, rel.Name)
	}
	return changes.Stop("publication %s does not have table %s: let its owner run ALTER PUBLICATION %[1]s ADD TABLE %[3]s", name, rel.Name, rel.SQL)
}

// checkFilters judges what a publication leaves out of a table. A mirror needs everything. Change records may lack
// actions, as for an outbox table, and without a snapshot they may also lack rows and columns.
func (r *reader) checkFilters(rel *changes.Relation, actions, rowFilter, columns string) error {
	name := r.cfg.publicationName()
	switch {
	case actions != "" && r.Keeps:
		return changes.Stop("publication %s leaves out %s of table %s: let its owner run ALTER PUBLICATION %[1]s SET (publish = 'insert, update, delete, truncate')", name, actions, rel.Name)
	case rowFilter != "" && !r.FromNow:
		return changes.Stop("publication %s has the row filter %s on table %s, so the log would lack changes of rows in the snapshot: let its owner add the table without the filter, or read change records with start: now", name, rowFilter, rel.Name)
	case columns != "" && !r.FromNow:
		return changes.Stop("publication %s leaves out the columns %s of table %s: let its owner add the table without a column list, or read change records with start: now", name, columns, rel.Name)
	case actions+rowFilter+columns != "":
		r.Env.Log.Warn(who+": the publication leaves out changes", "table", rel.Name, "publication", name, "actions", actions, "filter", rowFilter, "columns", columns)
	}
	return nil
}
