package faults

import (
	"fmt"
	"slices"
	"strings"
)

// A postgresType is a column type, named as format_type does, with the constants that histories use for it.
type postgresType struct {
	name   string
	values []string
}

var postgresTypes = []postgresType{
	{"integer", []string{"0", "-2147483648", "7", "2147483647"}},
	{"smallint", []string{"1", "-32768"}},
	{"bigint", []string{"9007199254740993", "-1"}},
	{"boolean", []string{"true", "false"}},
	{"real", []string{"0.1", "16777215", "1.2345678e-30", "NaN"}},
	{"double precision", []string{"0.30000000000000004", "1e308", "-Infinity", "5e-324"}},
	{"numeric(10,2)", []string{"7.5", "-0.01", "99999999.99"}},
	{"numeric(38,10)", []string{"1234567890123456789012345678.0123456789", "0"}},
	{"numeric", []string{"1.50", "1e-20", "NaN"}},
	{"text", []string{"", "it's", `a\b`, "żółć 🙂", "NULL", "two\nlines"}},
	{"character varying(20)", []string{"a", "trailing "}},
	{"character(4)", []string{"ab", "abcd"}},
	{"bytea", []string{`\x00ff5c`, `\x`, `\x6869`}},
	{"date", []string{"2026-02-03", "0001-01-01", "1582-10-10", "9999-12-31"}},
	{"timestamp without time zone", []string{"2026-03-04 05:06:07.123456", "1969-12-31 23:59:59.5"}},
	{"timestamp with time zone", []string{"2026-10-25 02:30:00+02", "1900-01-01 00:00:00+00"}},
	{"time without time zone", []string{"24:00:00", "01:02:03.4"}},
	{"uuid", []string{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}},
	{"jsonb", []string{`{"a": [1, null]}`, "null"}},
	{"integer[]", []string{"{}", "{{1,2},{3,NULL}}"}},
	{"double precision[]", []string{"{0.30000000000000004}"}},
	{"date[]", []string{"{2026-02-03}"}},
	{"inet", []string{"10.0.0.1/8", "::1"}},
	{"price", []string{"1.25", "300"}},
	{"mood", nil},
	{"mood[]", nil},
}

// postgresKeys make a key of each type from the integer i.
var postgresKeys = []postgresType{
	{"integer", []string{"i"}},
	{"bigint", []string{"i * 10000000000"}},
	{"text", []string{"chr(65 + i % 58) || '''' || i"}},
	{"uuid", []string{"md5(i::text)::uuid"}},
	{"numeric(10,2)", []string{"i / 4.0"}},
	{"date", []string{"date '2026-01-01' + i"}},
	{"timestamp with time zone", []string{"timestamptz '2026-01-01 00:00+00' + i * interval '1.5 second'"}},
	{"bytea", []string{"int4send(i)"}},
}

func valuesOf(types []postgresType, name string) []string {
	if i := slices.IndexFunc(types, func(t postgresType) bool { return t.name == name }); i >= 0 {
		return types[i].values
	}
	return nil
}

// next returns a number that the history has not used.
func (d *postgresDatabase) next() int {
	d.serial++
	return d.serial
}

// constant draws a value of a type. Its meaning does not depend on the session's settings.
func (d *postgresDatabase) constant(typ string) string {
	switch typ {
	case "mood":
		return pick(d.r, "enum_first(NULL::mood)", "enum_last(NULL::mood)")
	case "mood[]":
		return "enum_range(NULL::mood)"
	}
	values := valuesOf(postgresTypes, typ)
	if values == nil { // a type that a column was widened to
		values = []string{"1", "20"}
	}
	return "$$" + pick(d.r, values...) + "$$::" + typ
}

// value draws an expression for a column. Keys depend on the integer i.
func (d *postgresDatabase) value(c postgresColumn) string {
	switch {
	case c.name == "part":
		return "i % 4"
	case c.key:
		return valuesOf(postgresKeys, c.typ)[0]
	case d.r.IntN(6) == 0:
		return "NULL::" + c.typ
	case c.typ == "text" && d.r.IntN(2) == 0: // large enough for TOAST
		return fmt.Sprintf("CASE WHEN i %% 3 = 0 AND i < 100 THEN (SELECT string_agg(md5((k + i + %d)::text), '') FROM generate_series(1, 150) k) END", d.next())
	}
	return d.constant(c.typ)
}

// insert adds the rows with the keys from..to that do not exist yet.
func (d *postgresDatabase) insert(table string, columns []postgresColumn, from, to int, where string) string {
	var names, values []string
	for _, c := range columns {
		names, values = append(names, c.name), append(values, d.value(c))
	}
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM generate_series(%d, %d) i WHERE %s ON CONFLICT DO NOTHING",
		table, strings.Join(names, ", "), strings.Join(values, ", "), from, to, where)
}

// drawTable returns the statements that create and fill a table.
func (d *postgresDatabase) drawTable(table string) []string {
	columns, key := []postgresColumn{{name: "id", typ: pick(d.r, postgresKeys...).name, key: true}}, "id"
	partitioned := d.r.IntN(3) == 0
	if partitioned {
		columns, key = append(columns, postgresColumn{name: "part", typ: "integer", key: true}), pick(d.r, "id, part", "part, id")
	} else if d.r.IntN(3) == 0 {
		columns, key = append(columns, postgresColumn{name: "id2", typ: pick(d.r, postgresKeys...).name, key: true}), "id2, id"
	}
	for range 1 + d.r.IntN(4) {
		typ := pick(d.r, "text", pick(d.r, postgresTypes...).name, pick(d.r, postgresTypes...).name)
		columns = append(columns, postgresColumn{name: fmt.Sprintf("c%d", d.next()), typ: typ})
	}
	d.r.Shuffle(len(columns), func(i, k int) { columns[i], columns[k] = columns[k], columns[i] })
	var definitions []string
	for _, c := range columns {
		definitions = append(definitions, c.name+" "+c.typ)
	}
	if d.r.IntN(6) == 0 {
		definitions = append(definitions, fmt.Sprintf("c%d int GENERATED ALWAYS AS (1) STORED", d.next()))
	}
	sql := []string{fmt.Sprintf("CREATE TABLE %s (%s, CONSTRAINT key%d PRIMARY KEY (%s))", table, strings.Join(definitions, ", "), d.next(), key)}
	if partitioned {
		sql[0] += " PARTITION BY LIST (part)"
		for part := range 3 {
			sql = append(sql, fmt.Sprintf("CREATE TABLE p%d PARTITION OF %s FOR VALUES IN (%d)", d.next(), table, part))
		}
	}
	return append(sql, d.insert(table, columns, 1, pick(d.r, 0, 10, 40, 40, 40, 2500), "i % 4 < 3"))
}

func (d *postgresDatabase) schema() step {
	s := step{sql: []string{"CREATE TYPE mood AS ENUM ('sad', 'glad')", "CREATE DOMAIN price AS numeric(6,2)"}}
	d.names = []string{"orders", "items", "stock"}[:1+d.r.IntN(3)]
	for _, table := range d.names {
		s.sql = append(s.sql, d.drawTable(table)...)
	}
	if d.r.IntN(3) == 0 {
		d.publication, d.allTables = "given", d.r.IntN(2) == 0
		what := "TABLE " + strings.Join(d.names, ", ") + ", " + progressTable
		if d.allTables {
			what = "ALL TABLES"
		}
		s.sql = append(s.sql, "CREATE PUBLICATION given FOR "+what+" WITH (publish_via_partition_root)")
	}
	return s
}

// change draws one INSERT, UPDATE or DELETE.
func (d *postgresDatabase) change(table string) string {
	columns := d.columns(table)
	id := columns[slices.IndexFunc(columns, func(c postgresColumn) bool { return c.name == "id" })]
	from := 1 + d.r.IntN(50)
	to := from + pick(d.r, 0, 3, 3, 10, 10, 30, 30, 1500)
	some := fmt.Sprintf("generate_series(%d, %d) i WHERE id = %s", from, to, d.value(id))
	switch c, n := pick(d.r, columns...), d.r.IntN(10); {
	case n < 4:
		where := "true"
		if parts := d.partitions(table); parts != nil {
			where = "i % 4 = " + pick(d.r, parts...).value
		}
		return d.insert(table, columns, from, to, where)
	case n < 6:
		return fmt.Sprintf("DELETE FROM %s USING %s", table, some)
	case c.key: // the row gets another key, and perhaps moves to another partition
		return fmt.Sprintf("UPDATE %s SET %s = (SELECT %s FROM (SELECT i + %d AS i) moved) FROM %s", table, c.name, d.value(c), pick(d.r, 1, 60, 5000), some)
	default:
		return fmt.Sprintf("UPDATE %s SET %s = %s FROM %s", table, c.name, d.value(c), some)
	}
}

func (d *postgresDatabase) dml() step {
	change := func() string { return d.change(pick(d.r, d.names...)) }
	switch n := d.r.IntN(20); {
	case n < 9:
		return step{kind: "statements", sql: []string{change(), change()}}
	case n < 16:
		return step{kind: "transaction", sql: []string{"BEGIN", change(), change(), change(), change(), "COMMIT"}}
	case n < 17:
		return step{kind: "rollback", sql: []string{"BEGIN", change(), "ROLLBACK"}}
	case n < 19:
		return step{kind: "savepoint", sql: []string{"BEGIN", "SAVEPOINT s", change(), "ROLLBACK TO s", change(), "COMMIT"}}
	}
	table := pick(d.r, d.names...)
	return step{kind: "truncate", sql: []string{"TRUNCATE " + table, d.change(table)}}
}

func (d *postgresDatabase) session() step {
	setting := pick(d.r, "DateStyle = 'SQL, DMY'", "DateStyle = German", "extra_float_digits = -3", "bytea_output = escape",
		"TimeZone = 'Asia/Kathmandu'", "standard_conforming_strings = off", "client_encoding = LATIN2")
	if strings.HasPrefix(setting, "client_encoding") || d.r.IntN(3) > 0 {
		return step{kind: "role setting", sql: []string{"ALTER ROLE " + d.name + " SET " + setting, d.terminate()}}
	}
	return step{kind: "session setting", sql: []string{"SET " + setting}}
}
