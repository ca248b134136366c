package faults

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A postgresPartition holds the rows with one value of the column part.
type postgresPartition struct{ name, value string }

func (d *postgresDatabase) partitions(table string) (out []postgresPartition) {
	for _, row := range d.query(`SELECT relname, substring(pg_get_expr(relpartbound, oid) FROM '\d+') FROM pg_class JOIN pg_inherits ON inhrelid = oid
		WHERE inhparent = '%s'::regclass AND relispartition ORDER BY 2`, table) {
		out = append(out, postgresPartition{row[0], row[1]})
	}
	return out
}

func statements(kind string, sql ...string) step { return step{kind: kind, sql: sql} }

func (d *postgresDatabase) ddl() step {
	if d.broken { // the table that may stop the flow keeps its name
		return d.dml()
	}
	for {
		table := pick(d.r, d.names...)
		s := pick(d.r, d.columnDDL, d.columnDDL, d.partitionDDL, d.partitionDDL, d.tableDDL, d.keyDDL, d.otherDDL)(table)
		if s.sql != nil {
			return s
		}
	}
}

// The methods below return an empty step if their choice does not apply to the table.

func (d *postgresDatabase) columnDDL(table string) step {
	alter, fresh := "ALTER TABLE "+table+" ", fmt.Sprintf("c%d", d.next())
	typ := pick(d.r, postgresTypes...).name
	others := slices.DeleteFunc(d.columns(table), func(c postgresColumn) bool { return c.key })
	n := d.r.IntN(11)
	switch {
	case n == 0:
		return statements("add column", alter+"ADD "+fresh+" "+typ)
	case n <= 2 || len(others) == 0:
		return statements("add column with a default", alter+"ADD "+fresh+" "+typ+" DEFAULT "+d.constant(typ))
	case n == 3:
		return statements("add column with a volatile default", alter+"ADD "+fresh+" "+pick(d.r, "float8 DEFAULT random()", "uuid DEFAULT gen_random_uuid()"))
	}
	c := pick(d.r, others...)
	switch n {
	case 4:
		return statements("drop column", alter+"DROP "+c.name)
	case 5:
		return statements("drop and add column", d.change(table), alter+"DROP "+c.name, alter+"ADD "+c.name+" "+pick(d.r, c.typ, typ))
	case 6:
		return statements("rename column", alter+"RENAME "+c.name+" TO "+fresh)
	case 7:
		return statements("rename column and back", alter+"RENAME "+c.name+" TO "+fresh,
			fmt.Sprintf("UPDATE %s SET %s = %s", table, fresh, d.constant(c.typ)), alter+"RENAME "+fresh+" TO "+c.name)
	case 8:
		wider := map[string]string{"integer": "bigint", "smallint": "integer", "numeric(10,2)": "numeric(14,2)", "character varying(20)": "text"}[c.typ]
		if wider == "" {
			return step{}
		}
		return statements("widen column", alter+"ALTER "+c.name+" TYPE "+wider)
	}
	typ = pick(d.r, c.typ, typ)
	return statements("rewrite column", fmt.Sprintf("%sALTER %s DROP DEFAULT, ALTER %[2]s TYPE %s USING %s", alter, c.name, typ, d.constant(typ)))
}

func (d *postgresDatabase) partitionDDL(table string) step {
	parts := d.partitions(table)
	if parts == nil {
		return step{}
	}
	alter, columns, p := "ALTER TABLE "+table+" ", d.columns(table), pick(d.r, parts...)
	fresh, free := fmt.Sprintf("p%d", d.next()), ""
	for _, value := range d.r.Perm(4) {
		if !slices.ContainsFunc(parts, func(p postgresPartition) bool { return p.value == strconv.Itoa(value) }) {
			free = strconv.Itoa(value)
		}
	}
	create := fmt.Sprintf("CREATE TABLE %s PARTITION OF %s FOR VALUES IN (%s)", fresh, table, free)
	fill := func(into string) string { return d.insert(into, columns, 1, 30, "i % 4 = "+free) }
	switch n := d.r.IntN(8); {
	case n == 0:
		return statements("truncate partition", "TRUNCATE "+p.name)
	case n == 1:
		return statements("detach, change and attach partition", alter+"DETACH PARTITION "+p.name, d.insert(p.name, columns, 50, 90, "i % 4 = "+p.value),
			fmt.Sprintf("%sATTACH PARTITION %s FOR VALUES IN (%s)", alter, p.name, p.value))
	case n == 2 && len(parts) > 1:
		return statements("drop partition", "DROP TABLE "+p.name)
	case n == 3 && len(parts) > 1:
		return statements("detach partition", alter+"DETACH PARTITION "+p.name+pick(d.r, "", " CONCURRENTLY"))
	case n == 4 && free != "":
		return statements("create partition", create, fill(table))
	case n == 5 && free != "":
		return statements("create, fill and drop partition", create, fill(table), "DROP TABLE "+fresh)
	case n >= 6 && free != "":
		return statements("attach partition", "BEGIN", fmt.Sprintf("CREATE TABLE %s (LIKE %s INCLUDING GENERATED)", fresh, table), fill(fresh),
			fmt.Sprintf("%sATTACH PARTITION %s FOR VALUES IN (%s)", alter, fresh, free), "COMMIT")
	}
	return step{}
}

func (d *postgresDatabase) tableDDL(table string) step {
	rename := func(from, to string) string { return "ALTER TABLE " + from + " RENAME TO " + to }
	aside := fmt.Sprintf("old%d", d.next())
	d.replaced = true
	var publish []string
	if d.publication != "" && !d.allTables {
		publish = []string{"ALTER PUBLICATION given ADD TABLE " + table}
	}
	switch other := pick(d.r, d.names...); d.r.IntN(4) {
	case 0:
		return statements("drop and create table", slices.Concat([]string{"BEGIN", "DROP TABLE " + table}, d.drawTable(table), publish, []string{"COMMIT"})...)
	case 1:
		return statements("replace table", slices.Concat([]string{"BEGIN", rename(table, aside)}, d.drawTable(table), publish, []string{"COMMIT"})...)
	case 2:
		return statements("rename table and back", rename(table, aside), strings.Replace(d.change(table), table, aside, 1), rename(aside, table))
	default:
		if other == table {
			return step{}
		}
		return statements("swap tables", "BEGIN", rename(table, aside), rename(other, table), rename(aside, other), "COMMIT")
	}
}

// primaryKey returns the name of a table's primary key, and its columns.
func (d *postgresDatabase) primaryKey(table string) (name, columns string) {
	for _, row := range d.query(`SELECT conname, substring(pg_get_constraintdef(oid) FROM '\((.*?)\)') FROM pg_constraint WHERE conrelid = '%s'::regclass AND contype = 'p'`, table) {
		name, columns = row[0], row[1]
	}
	return name, columns
}

func (d *postgresDatabase) keyDDL(table string) step {
	alter, parts := "ALTER TABLE "+table+" ", d.partitions(table)
	name, key := d.primaryKey(table)
	switch n := d.r.IntN(4); {
	case n == 0:
		return statements("replica identity", alter+"REPLICA IDENTITY "+pick(d.r, "FULL", "FULL", "DEFAULT"))
	case n == 1 && parts != nil:
		return statements("replica identity of a partition", "ALTER TABLE "+pick(d.r, parts...).name+" REPLICA IDENTITY FULL")
	case n == 2 && parts == nil && name != "":
		index := fmt.Sprintf("index%d", d.next())
		return statements("replica identity index", fmt.Sprintf("CREATE UNIQUE INDEX %s ON %s (%s)", index, table, key), alter+"REPLICA IDENTITY USING INDEX "+index)
	case n == 3 && name != "":
		if slices.ContainsFunc(d.columns(table), func(c postgresColumn) bool { return c.name == "id2" }) {
			key = pick(d.r, "id", "id, id2")
		}
		return statements("change key", fmt.Sprintf("%sDROP CONSTRAINT %s, ADD CONSTRAINT key%d PRIMARY KEY (%s)", alter, name, d.next(), key))
	}
	return step{}
}

func (d *postgresDatabase) otherDDL(table string) step {
	alter := "ALTER TABLE " + table + " "
	name, _ := d.primaryKey(table)
	switch n := d.r.IntN(8); {
	case n == 0:
		return statements("vacuum full", "VACUUM FULL "+table)
	case n == 1 && name != "":
		return statements("cluster", "CLUSTER "+table+" USING "+name)
	case n == 2:
		return statements("add enum label", fmt.Sprintf("ALTER TYPE mood ADD VALUE 'added%d'", d.next()))
	case n == 3:
		return statements("rename enum label", fmt.Sprintf("ALTER TYPE mood RENAME VALUE '%s' TO 'renamed%d'", d.query("SELECT enum_first(NULL::mood)")[0][0], d.next()))
	case n == 4 && d.publication != "":
		return statements("publish less for a moment", "BEGIN", "ALTER PUBLICATION given SET (publish = 'truncate')", d.change(table),
			"ALTER PUBLICATION given SET (publish = 'insert, update, delete, truncate')", "COMMIT")
	case n == 5 && d.publication != "" && !d.allTables:
		return statements("unpublish for a moment", "BEGIN", "ALTER PUBLICATION given DROP TABLE "+table, d.change(table), "ALTER PUBLICATION given ADD TABLE "+table, "COMMIT")
	case n == 5 && d.allTables && d.partitions(table) == nil:
		return statements("unlogged for a moment", "BEGIN", alter+"SET UNLOGGED", d.change(table), alter+"SET LOGGED", "COMMIT")
	case n == 6:
		for _, row := range d.query("SELECT attname FROM pg_attribute WHERE attrelid = '%s'::regclass AND attgenerated <> '' AND NOT attisdropped", table) {
			return statements("drop expression", alter+"ALTER "+row[0]+" DROP EXPRESSION")
		}
	}
	return step{}
}

func (d *postgresDatabase) unsupported() step {
	for {
		table := pick(d.r, d.names...)
		if s := d.unsupportedOn(table); s.sql != nil {
			s.kind, s.mayStop, d.broken = "unsupported: "+s.kind, table, true
			return s
		}
	}
}

func (d *postgresDatabase) unsupportedOn(table string) step {
	alter, parts := "ALTER TABLE "+table+" ", d.partitions(table)
	name, key := d.primaryKey(table)
	keyless := alter + "REPLICA IDENTITY DEFAULT, DROP CONSTRAINT " + name
	slot := "'weir_" + d.name + "_source'"
	// The slot can be dropped only while weir is not connected.
	dropSlot := fmt.Sprintf(`DO $$ BEGIN LOOP BEGIN
		PERFORM pg_terminate_backend(active_pid, 1000) FROM pg_replication_slots WHERE slot_name = %s;
		PERFORM pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %[1]s;
		RETURN; EXCEPTION WHEN object_in_use THEN END; END LOOP; END $$`, slot)
	switch n := d.r.IntN(10); {
	case n == 0 && parts == nil:
		return statements("inheritance", fmt.Sprintf("CREATE TABLE child () INHERITS (%s)", table), d.insert("child", d.columns(table), 9000, 9005, "true"))
	case n == 1 && !d.replaced: // the flow waits for the key of a new table, as documented
		return statements("no key", keyless, d.insert(table, d.columns(table), 1, 9, "i % 4 = 0"))
	case n == 2:
		return statements("deferrable key", keyless+", ADD PRIMARY KEY ("+key+") DEFERRABLE", d.change(table))
	case n == 3:
		return statements("no replica identity", alter+"REPLICA IDENTITY NOTHING", d.change(table))
	case n == 4 && d.publication != "":
		return statements("missing actions", "ALTER PUBLICATION given SET (publish = 'insert')", "DELETE FROM "+table)
	case n == 5 && d.publication != "" && !d.allTables:
		return statements("filtered publication", "BEGIN", "ALTER PUBLICATION given DROP TABLE "+table,
			"ALTER PUBLICATION given ADD TABLE "+table+pick(d.r, " WHERE (id IS NULL)", " ("+key+")"), "COMMIT", d.change(table))
	case n == 6 && parts != nil:
		return statements("unlogged partition", "ALTER TABLE "+pick(d.r, parts...).name+" SET UNLOGGED", d.change(table))
	case n == 7:
		return statements("lost slot", dropSlot, d.change(table))
	case n == 8:
		return statements("recreated slot", dropSlot, d.change(table), "SELECT pg_create_logical_replication_slot("+slot+", 'pgoutput')")
	case n == 9 && d.publication != "":
		return statements("dropped publication", "DROP PUBLICATION given", d.change(table))
	}
	return step{}
}
