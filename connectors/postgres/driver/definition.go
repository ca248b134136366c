package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// A definition is what the catalog says about a table. The log has no DDL, so the source compares definitions to find
// changes of rows that the log leaves out. Checkpoints store it (docs/internals/format/databases.md).
//
// A version is the xmin of a catalog row. It also reveals a change that was undone again.
type definition struct {
	ID         uint32      `json:"id"`
	Columns    []attribute `json:"columns"`
	LastColumn int         `json:"last_column"` // the highest column number that was ever used
	Members    []member    `json:"members"`     // the table itself, then its partitions or children at all levels
	KeyID      uint32      `json:"key_id,omitempty"`
	Published  string      `json:"published"`        // the versions of the rows that put it into the publication
	Listed     bool        `json:"listed,omitempty"` // the publication names it, so it cannot become unlogged
	Horizon    uint32      `json:"horizon"`          // all older transactions had ended when the catalog was read

	// The source adds the rest.
	Dropped  []attribute `json:"dropped,omitempty"`  // columns that a mirror still has
	Written  []uint32    `json:"written,omitempty"`  // partitions that the log has rows of, and Members lacks
	Announce bool        `json:"announce,omitempty"` // a mirror may not know all columns yet
}

// An attribute is a column.
type attribute struct {
	Number       int      `json:"number"`
	Name         string   `json:"name"`
	Type         uint32   `json:"type"`
	Base         uint32   `json:"base"` // the type, or the base type of a domain
	BaseModifier int32    `json:"base_modifier"`
	Version      string   `json:"version"`
	Generated    bool     `json:"generated,omitempty"`
	Fill         *string  `json:"fill,omitempty"`       // the value in rows that are older than the column
	Backfilled   bool     `json:"backfilled,omitempty"` // partitions have such values of their own
	Labels       []string `json:"labels,omitempty"`     // versions of the enum labels and composite types within its type
}

// A member is a table or one of its descendants.
type member struct {
	ID       uint32   `json:"id"`
	Name     string   `json:"name"`
	Kind     string   `json:"kind"`               // pg_class.relkind
	File     uint32   `json:"file,omitempty"`     // pg_class.relfilenode
	Version  string   `json:"version"`            // of its row in pg_class
	Attached string   `json:"attached,omitempty"` // the version of its row in pg_inherits
	Unlogged bool     `json:"unlogged,omitempty"`
	Identity string   `json:"identity"`      // pg_class.relreplident
	Key      []string `json:"key,omitempty"` // the columns of its identity index or primary key
	Deferred bool     `json:"deferred,omitempty"`
}

// definitionQuery takes no locks on the tables. Its parameters are the tables' names as JSON and the publication.
const definitionQuery = `SELECT pg_current_snapshot()::text, pg_current_wal_insert_lsn(), w.id, (
	WITH RECURSIVE tree(id, attached) AS (
		SELECT w.id, NULL::text UNION ALL SELECT inhrelid, h.xmin::text FROM tree JOIN pg_inherits h ON inhparent = tree.id
	), line(id) AS (
		SELECT w.id UNION SELECT relid::oid FROM pg_partition_ancestors(w.id)
	), listed AS (
		SELECT r.oid, r.xmin, prrelid FROM pg_publication_rel r WHERE prpubid = (SELECT oid FROM pg_publication WHERE pubname = $2) AND prrelid IN (SELECT id FROM line)
	)
	SELECT json_build_object('id', c.oid::int8, 'last_column', c.relnatts,
		'key_id', (SELECT oid::int8 FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p'),
		'listed', EXISTS (SELECT FROM listed WHERE prrelid = c.oid),
		'published', concat_ws(' ', p.oid, p.xmin, (SELECT string_agg(concat(oid, ':', xmin), ' ' ORDER BY oid) FROM listed),
			CASE WHEN NOT p.puballtables AND NOT EXISTS (SELECT FROM listed WHERE prrelid = c.oid) THEN concat_ws(' ', %s,
				(SELECT string_agg(xmin::text, ' ' ORDER BY inhrelid) FROM pg_inherits WHERE inhrelid IN (SELECT id FROM line))) END),
		'members', (SELECT json_agg(json_build_object('id', m.oid::int8, 'name', format('%%s.%%I', m.relnamespace::regnamespace, m.relname),
				'kind', m.relkind, 'file', m.relfilenode::int8, 'version', m.xmin::text, 'attached', attached,
				'unlogged', m.relpersistence <> 'p', 'identity', m.relreplident, 'deferred', NOT i.indimmediate,
				'key', (SELECT json_agg(attname ORDER BY n) FROM generate_series(0, i.indnkeyatts - 1) n, pg_attribute WHERE attrelid = m.oid AND attnum = i.indkey[n])
			) ORDER BY m.oid <> c.oid, m.oid)
			FROM tree, LATERAL (SELECT *, xmin FROM pg_class WHERE oid = tree.id OFFSET 0) m
			LEFT JOIN LATERAL (SELECT * FROM pg_index WHERE indrelid = m.oid AND CASE m.relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END LIMIT 1) i ON true),
		'columns', (SELECT json_agg(json_build_object('number', a.attnum, 'name', a.attname, 'type', a.atttypid::int8,
				'base', coalesce(nullif(t.typbasetype, 0), t.oid)::int8, 'base_modifier', CASE WHEN t.typbasetype = 0 THEN a.atttypmod ELSE t.typtypmod END,
				'version', a.xmin::text, 'generated', a.attgenerated <> '', 'fill', CASE WHEN a.atthasmissing THEN array_to_string(a.attmissingval, '') END,
				'backfilled', c.relkind = 'p' AND a.attname = ANY (ARRAY(
					SELECT DISTINCT attname FROM pg_attribute WHERE attrelid = ANY (ARRAY(SELECT id FROM tree)) AND atthasmissing)),
				'labels', CASE WHEN a.atttypid >= 16384 THEN (
					WITH RECURSIVE used(id) AS (
						SELECT a.atttypid UNION SELECT x FROM used JOIN pg_type y ON y.oid = used.id, LATERAL (
							SELECT y.typbasetype UNION ALL SELECT y.typelem UNION ALL SELECT rngsubtype FROM pg_range WHERE rngtypid = y.oid
							UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0) inner_type(x) WHERE x >= 16384
					)
					SELECT json_agg(label ORDER BY label) FROM used, LATERAL (
						SELECT concat(oid, ':', xmin) FROM pg_enum WHERE enumtypid = used.id
						UNION ALL SELECT concat(attrelid, ':', array_agg(attnum ORDER BY attnum)) FROM pg_attribute
						WHERE attrelid = (SELECT typrelid FROM pg_type WHERE oid = used.id) AND attnum > 0 AND NOT attisdropped GROUP BY attrelid) l(label)
				) END
			) ORDER BY a.attnum)
			FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped))
	FROM pg_class c LEFT JOIN pg_publication p ON p.pubname = $2 WHERE c.oid = w.id)
FROM (SELECT to_regclass(name)::oid AS id, n FROM json_array_elements_text($1::json) WITH ORDINALITY names(name, n) OFFSET 0) w ORDER BY n`

// bySchema selects the versions of the rows by which a publication has a table through its schema, from version 15 on.
const bySchema = `(SELECT string_agg(concat(s.oid, ':', d.xmin), ' ' ORDER BY d.objid) FROM pg_publication_namespace s JOIN pg_depend d
	ON d.refclassid = 'pg_namespace'::regclass AND d.refobjid = s.pnnspid
	WHERE s.pnpubid = p.oid AND d.classid = 'pg_class'::regclass AND d.objid IN (SELECT id FROM line))`

// A catalog has definitions as of one moment.
type catalog struct {
	seen   snapshot
	end    pglogrepl.LSN // every transaction that it has seen is in the log before this position
	tables []*definition // nil where no table has the name
}

// readCatalog returns the definitions of the tables that now have the names of some relations.
func (s *server) readCatalog(ctx context.Context, c *session, relations ...*changes.Relation) (*catalog, error) {
	names := []string{}
	for _, rel := range relations {
		name := rel.SQL
		if name == "" { // it was not there at the start
			name = strings.Replace(s.Quote(rel.Name), ".", `"."`, 1)
		}
		names = append(names, name)
	}
	list, err := json.Marshal(names)
	if err != nil {
		return nil, err
	}
	rows, err := c.prepared(ctx, "definitions", fmt.Sprintf(definitionQuery, c.since(15, bySchema)), string(list), s.cfg.publicationName())
	if err != nil {
		return nil, err
	}
	out := &catalog{tables: make([]*definition, len(rows))}
	for i, row := range rows {
		if out.seen, err = parseSnapshot(string(row[0])); err != nil {
			return nil, err
		}
		out.end = parseLSN(string(row[1]))
		switch {
		case row[2] == nil:
		case row[3] == nil: // the table is newer than the statement's snapshot
			out.tables[i] = new(definition)
		default:
			out.tables[i] = &definition{Horizon: uint32(out.seen.min)}
			if err := json.Unmarshal(row[3], out.tables[i]); err != nil {
				return nil, fmt.Errorf("definition of table %s: %w", relations[i].Name, err)
			}
		}
	}
	return out, nil
}

// since returns an expression if the server has at least a major version, and NULL otherwise.
func (s *session) since(major int, expression string) string {
	if s.olderThan(major) {
		return "NULL"
	}
	return expression
}

func (s *session) olderThan(major int) bool {
	version := s.ParameterStatus("server_version")
	digits := version[:len(version)-len(strings.TrimLeft(version, "0123456789"))]
	n, err := strconv.Atoi(digits)
	return err == nil && n < major
}

// prepared is query for a statement that is expensive to plan. A session has one such statement for each name.
func (s *session) prepared(ctx context.Context, name, sql string, args ...string) ([][][]byte, error) {
	if !slices.Contains(s.statements, name) {
		if _, err := s.Prepare(ctx, name, sql, nil); err != nil {
			return nil, err
		}
		s.statements = append(s.statements, name)
	}
	values := make([][]byte, len(args))
	for i, a := range args {
		values[i] = []byte(a)
	}
	r := s.ExecPrepared(ctx, name, values, nil, nil).Read()
	return r.Rows, r.Err
}

// is reports whether t, which may be nil, defines a relation.
func (t *definition) is(rel *changes.Relation) bool { return t != nil && t.ID == rel.ID }

// key returns the names of the columns that identify a row.
func (t *definition) key() []string { return t.Members[0].Key }

func (t *definition) member(id uint32) *member {
	if id == t.ID {
		return &t.Members[0]
	}
	i, found := slices.BinarySearchFunc(t.Members[1:], id, func(m member, id uint32) int { return int(int64(m.ID) - int64(id)) })
	if !found {
		return nil
	}
	return &t.Members[1+i]
}

// named returns the column with a name, also a dropped one, or nil.
func (t *definition) named(name string) *attribute {
	for _, columns := range [][]attribute{t.Columns, t.Dropped} {
		if i := slices.IndexFunc(columns, func(a attribute) bool { return a.Name == name }); i >= 0 {
			return &columns[i]
		}
	}
	return nil
}

func (t *definition) numbered(number int) *attribute {
	if i := slices.IndexFunc(t.Columns, func(a attribute) bool { return a.Number == number }); i >= 0 {
		return &t.Columns[i]
	}
	return nil
}

// table returns the columns that the log has.
func (t *definition) table(name string) *changes.Table {
	table := &changes.Table{Name: name}
	for _, a := range t.Columns {
		if !a.Generated {
			c := a.column()
			c.Key = slices.Contains(t.key(), a.Name)
			table.Columns = append(table.Columns, c)
		}
	}
	return table
}

// column returns the attribute as a column of rows. It has no Fill if a mirror would misread it.
func (a *attribute) column() changes.Column {
	c := changes.Column{Name: a.Name}
	c.Type, c.Parse = typeOf(a.Base, a.BaseModifier)
	if a.Fill != nil && fillable(c, *a.Fill) {
		c.Fill = a.Fill
	}
	return c
}

// rejectsWrites reports whether PostgreSQL fails UPDATE and DELETE on the member once it is published.
func (m *member) rejectsWrites() bool {
	return m.Identity == "n" || m.Identity != "f" && (len(m.Key) == 0 || m.Deferred)
}

// refusal returns an error if the log cannot keep a copy of the table equal to it, or if publishing would harm it.
func (t *definition) refusal(name string, mirror bool) error {
	const poll = "or poll an incremental column (growing)"
	const harm = "PostgreSQL would refuse your application's UPDATE and DELETE once the table is published"
	switch root := t.Members[0]; {
	case root.Kind != "r" && root.Kind != "p":
		return changes.Stop("%s is no table, and has no log: poll an incremental column (growing)", name)
	case root.Identity == "n":
		return changes.Stop("table %s has REPLICA IDENTITY NOTHING. %s: set it to DEFAULT, %s", name, harm, poll)
	case len(root.Key) == 0:
		return changes.Stop("table %s has no primary key, or its replica identity has no index. Changes are applied by key, and %s: give it one, %s", name, harm, poll)
	case root.Deferred && root.rejectsWrites():
		return changes.Stop("table %s has a DEFERRABLE primary key. %s: make the key NOT DEFERRABLE, set REPLICA IDENTITY USING INDEX with another unique index, %s", name, harm, poll)
	case root.Deferred && mirror:
		return changes.Stop("table %s has a DEFERRABLE primary key, so two rows can have the same key within a transaction: make the key NOT DEFERRABLE, or set REPLICA IDENTITY USING INDEX with another unique index", name)
	case root.Kind == "r" && len(t.Members) > 1:
		return changes.Stop("table %s has the child %s by inheritance, and the log does not show the rows of children as its own: list the children instead, use declarative partitions, %s", name, t.Members[1].Name, poll)
	}
	for _, m := range t.Members {
		what := "table " + name
		if m.ID != t.ID {
			what = "partition " + m.Name + " of " + what
		}
		switch {
		case m.Kind == "p":
		case m.Kind != "r":
			return changes.Stop("%s is a foreign table, whose changes are not in the log: detach it, %s", what, poll)
		case m.Unlogged:
			return changes.Stop("%s is unlogged, so its changes are not in the log: run ALTER TABLE %s SET LOGGED, %s", what, m.Name, poll)
		case m.rejectsWrites(), m.Identity != "f" && slices.ContainsFunc(t.key(), func(k string) bool { return !slices.Contains(m.Key, k) }):
			return changes.Stop("%s has no replica identity that contains the table's key: run ALTER TABLE %s REPLICA IDENTITY FULL", what, m.Name)
		}
	}
	for i, a := range t.Columns {
		if a.Generated && slices.Contains(t.key(), a.Name) {
			return changes.Stop("the key of table %s has the generated column %s, which is not in the log: set REPLICA IDENTITY USING INDEX with another unique index, %s", name, a.Name, poll)
		}
		for _, b := range t.Columns[:i] {
			if mirror && !a.Generated && !b.Generated && strings.EqualFold(a.Name, b.Name) {
				return changes.Stop("table %s has the columns %s and %s, which a Delta table cannot tell apart: rename one", name, b.Name, a.Name)
			}
		}
	}
	return nil
}
