package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
)

const relationQuery = `SELECT format('%I.%I', n.nspname, c.relname), a.attname, quote_ident(a.attname), format('%I.%I', tn.nspname, t.typname),
	coalesce(nullif(t.typbasetype, 0), t.oid), CASE WHEN t.typbasetype = 0 THEN a.atttypmod ELSE t.typtypmod END, array_position((i.indkey::int2[])[0:i.indnkeyatts - 1], a.attnum),
	CASE WHEN a.attcollation NOT IN (0, t.typcollation) THEN (SELECT format(' COLLATE %I.%I', m.nspname, l.collname) FROM pg_collation l JOIN pg_namespace m ON m.oid = l.collnamespace WHERE l.oid = a.attcollation) END
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
	JOIN pg_type t ON t.oid = a.atttypid JOIN pg_namespace tn ON tn.oid = t.typnamespace
	LEFT JOIN pg_index i ON i.indrelid = c.oid AND CASE c.relreplident WHEN 'i' THEN i.indisreplident ELSE i.indisprimary END
WHERE c.oid = $1::oid ORDER BY a.attnum`

// Find implements changes.Server. It refuses a table whose log cannot be followed, if the log is to be read.
func (s *server) Find(ctx context.Context, c changes.Session, name string) (*changes.Relation, error) {
	own := c.(*session)
	rel, err := lookUp(ctx, own, name)
	if err != nil || !s.cfg.Logged() {
		return rel, err
	}
	now, err := s.readCatalog(ctx, own, rel)
	if err != nil {
		return nil, err
	}
	if t := now.tables[0]; t.is(rel) { // otherwise it was just replaced, which the snapshot notices
		return rel, t.refusal(name, s.mirrors)
	}
	return rel, nil
}

// resolveName is the OID of the table that people call $1.
const resolveName = `coalesce(to_regclass($1), to_regclass(quote_ident($1)),
	to_regclass(quote_ident(split_part($1, '.', 1)) || '.' || quote_ident(substr($1, strpos($1, '.') + 1))))::oid`

// lookUp returns the table that has a name. It tries again if the table is renamed meanwhile.
func lookUp(ctx context.Context, c *session, name string) (*changes.Relation, error) {
	for range 5 {
		text, err := one(ctx, c, "SELECT "+resolveName, name)
		if err != nil {
			return nil, err
		}
		if text == "" {
			return nil, missing(ctx, c, name)
		}
		oid, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, err
		}
		rel, err := relationOf(ctx, c, uint32(oid), name)
		if err != nil {
			return nil, err
		}
		if rel.SQL == "" {
			continue
		}
		still, err := one(ctx, c, "SELECT "+resolveName+" WHERE to_regclass($2)::oid = $3::oid", name, rel.SQL, text)
		if err != nil || still == text {
			return rel, err
		}
	}
	return nil, fmt.Errorf("table %s has no columns, or is being renamed again and again", name)
}

func missing(ctx context.Context, c *session, name string) error {
	db, err := one(ctx, c, `SELECT current_database()`)
	if err != nil {
		return err
	}
	hint := ": it may be of another schema, such as sales." + name
	if strings.Contains(name, ".") {
		hint = ""
	}
	return changes.MissingError{Err: changes.Stop("there is no table %s in database %s%s", name, db, hint)}
}

// relationOf reads the columns and the key that a table has now.
func relationOf(ctx context.Context, c *session, oid uint32, name string) (*changes.Relation, error) {
	rows, err := query(ctx, c, relationQuery, strconv.FormatUint(uint64(oid), 10))
	if err != nil {
		return nil, err
	}
	rel := &changes.Relation{Table: &changes.Table{Name: name}, ID: oid}
	places := map[int]int{}
	for i, row := range rows {
		rel.SQL = string(row[0])
		number := func(k int) int { n, _ := strconv.Atoi(string(row[k])); return n } //nolint:errcheck // the server made it
		col := changes.Column{Name: string(row[1])}
		col.Type, col.Parse = typeOf(uint32(number(4)), int32(number(5)))
		if col.Key = row[6] != nil; col.Key {
			rel.Key = append(rel.Key, i)
			places[i] = number(6)
		}
		cast := "::" + string(row[3]) + string(row[7])
		rel.Columns = append(rel.Columns, col)
		rel.Attributes = append(rel.Attributes, changes.Attribute{SQL: string(row[2]), Literal: func(text string) string {
			return "'" + strings.ReplaceAll(text, "'", "''") + "'" + cast
		}})
	}
	slices.SortFunc(rel.Key, func(a, b int) int { return cmp.Compare(places[a], places[b]) })
	return rel, nil
}
