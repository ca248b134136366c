package faults

import (
	"fmt"
	"slices"
	"strings"
)

// mysqlTypes are those of the columns that are not part of a key.
var mysqlTypes = []string{
	"tinyint", "tinyint unsigned", "smallint", "mediumint unsigned", "int", "int", "int unsigned", "bigint", "bigint unsigned", "int(6) zerofill",
	"decimal(8,2)", "decimal(30,10)", "decimal(50,5)", "float", "double", "bit(1)", "bit(11)", "year",
	"date", "datetime", "datetime(3)", "timestamp(6) NULL", "time", "time(2)",
	"char(6)", "char(100) CHARACTER SET utf8mb4", "varchar(12)", "varchar(12)", "varchar(300) CHARACTER SET latin1", "varchar(12) CHARACTER SET ascii", "text",
	"binary(4)", "varbinary(9)", "blob", "json", "enum('new','groß','a b')", "enum('z','é') CHARACTER SET latin1", "set('x','ü','b')",
}

func (d *mysqlDatabase) drawType() string {
	switch {
	case d.r.IntN(12) > 0:
		return pick(d.r, mysqlTypes...)
	case d.mariaDB:
		return pick(d.r, "uuid", "inet6", "inet4", "point")
	}
	return pick(d.r, "point", "vector(2)")
}

// value returns a literal for a column. Lenient sessions cut or clamp those that do not fit.
func (d *mysqlDatabase) value(c mysqlColumn) string {
	if d.r.IntN(8) == 0 {
		return pick(d.r, "NULL", "NULL", "DEFAULT")
	}
	switch c.kind {
	case "tinyint", "smallint", "mediumint", "int", "bigint", "bit":
		return pick(d.r, "0", "1", "-1", "100", "255", "16777215", "-2147483648", "4294967295", "18446744073709551615", fmt.Sprint(d.r.IntN(100)))
	case "decimal":
		return pick(d.r, "0", "-0.01", "7.5", "123456.789", "-99999999999999999999.0123456789")
	case "float", "double":
		return pick(d.r, "0", "0.1", "-1.2345678901234e30", "16777217", "1e-30")
	case "year":
		return pick(d.r, "0", "1901", "2155")
	case "date", "datetime", "timestamp":
		return pick(d.r, "'2026-12-24 01:02:03.456789'", "'1999-12-31 23:59:59.5'", "'2038-01-18'", "'1000-01-01'", "'9999-12-31'", "'0000-00-00'", "'2026-00-05'")
	case "time":
		return pick(d.r, "'00:00:00'", "'-838:59:59'", "'-00:00:00.25'", "'100:02:03.1'", "'12:00:00'")
	case "binary", "varbinary", "blob":
		return pick(d.r, "''", "X'00'", "X'ff00'", "X'80c3285c27'", "'abc'")
	case "json", "longtext":
		return pick(d.r, `'{"k": "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "v": 1}'`, `'[1.0, 1e30, -5, null, true, "<é&>"]'`, `'null'`, `'""'`, `'{"bb": {}, "a": []}'`,
			"json_object('d', 1.50, 't', cast('2026-01-02 03:04:05' AS datetime), 'c', char(1, 10, 8, 127 USING utf8mb4), 'l', char(0xe280a8 USING utf8mb4))")
	case "enum", "set":
		return pick(d.r, "1", "2", "2", "3", "0")
	case "uuid":
		return pick(d.r, "'6ccd780c-baba-1026-9564-5b8c656024db'", "'018f2b7e-0000-7000-8000-000000000000'", "'9f1c2d3e-4a5b-4c6d-8e7f-001122330000'")
	case "inet6":
		return pick(d.r, "'::'", "'2001:db8::ff00:0'", "'::ffff:10.0.0.1'")
	case "inet4":
		return pick(d.r, "'0.0.0.0'", "'192.0.2.0'")
	case "point":
		return "point(1.5, -2)"
	case "vector":
		return "string_to_vector('[1.5, -2]')"
	}
	return pick(d.r, "''", "'a'", "'A '", "'it''s'", "'ß€é'", "'😀'", "'12.5'", "repeat('long ', 70)", "_latin1 X'81'", fmt.Sprintf("'v%d'", d.r.IntN(100)))
}

// keyValue returns an expression that makes a key's column from the number n.
func keyValue(c mysqlColumn) string {
	switch c.kind {
	case "varchar", "char":
		return "IF(n = 1, '', concat(elt(1 + n % 3, 'k', 'K', 'é'), n))"
	case "binary", "varbinary":
		return "unhex(md5(n))"
	case "enum":
		return "1 + n % 2"
	case "date":
		return "'2020-01-01' + INTERVAL n DAY"
	case "time":
		return "sec_to_time(n * 97 - 5000)"
	case "float", "decimal":
		return "n / 10"
	case "uuid":
		return "concat(left(md5(n), 12), '4', substr(md5(n), 14, 3), '8', right(md5(n), 15))"
	}
	return "n"
}

// numbers returns a derived table with count new values of n.
func (d *mysqlDatabase) numbers(count int) string {
	from, sum := "digits d1", "d1.d"
	for scale := 10; scale < count; scale *= 10 {
		from, sum = fmt.Sprintf("%s, digits d%d", from, scale), fmt.Sprintf("%s + %d * d%[2]d.d", sum, scale)
	}
	d.serial += count
	return fmt.Sprintf("(SELECT %d + %s AS n FROM %s WHERE %[2]s < %[4]d) numbers", d.serial-count+1, sum, from, count)
}

func (d *mysqlDatabase) insert(verb, table string, count int) string {
	var names, values []string
	for _, c := range d.columns(table) {
		value := d.value(c)
		switch {
		case c.key:
			value = keyValue(c)
		case c.name == "parent":
			value = "(SELECT id FROM parents ORDER BY crc32(concat(id, n)) LIMIT 1)"
		}
		if !c.generated && value != "DEFAULT" {
			names, values = append(names, c.name), append(values, value)
		}
	}
	return fmt.Sprintf("%s INTO %s (%s) SELECT %s FROM %s", verb, table, strings.Join(names, ", "), strings.Join(values, ", "), d.numbers(count))
}

// some returns a condition that picks rows.
func (d *mysqlDatabase) some(table string) string {
	columns := d.columns(table)
	key := columns[slices.IndexFunc(columns, func(c mysqlColumn) bool { return c.key })]
	return fmt.Sprintf(" WHERE crc32(concat(hex(%s), %d)) %% 3 = 0 LIMIT %d", key.name, d.r.IntN(100), pick(d.r, 1, 5, 1500))
}

// plain returns the columns of a table that statements may change at will.
func (d *mysqlDatabase) plain(table string) []mysqlColumn {
	return slices.DeleteFunc(d.columns(table), func(c mysqlColumn) bool {
		return c.key || c.generated || c.name == "parent" || c.name == "base" || c.name == "id"
	})
}

func (d *mysqlDatabase) update(table string) string {
	set := []string{fmt.Sprintf("base = %d", d.r.IntN(1000))}
	for _, c := range d.plain(table) {
		if d.r.IntN(2) == 0 {
			set = append(set, c.name+" = "+d.value(c))
		}
	}
	return "UPDATE IGNORE " + table + " SET " + strings.Join(set, ", ") + d.some(table)
}

// change returns one statement that changes rows.
func (d *mysqlDatabase) change() string {
	table := pick(d.r, d.names...)
	switch d.r.IntN(10) {
	case 0, 1, 2:
		return d.insert(pick(d.r, "INSERT", "INSERT IGNORE", "INSERT IGNORE"), table, pick(d.r, 1, 3, 9, 9, 40, 40, 1200))
	case 3:
		d.serial = max(0, d.serial-5)
		return d.insert("REPLACE", table, 8)
	case 4, 5:
		return "DELETE FROM " + table + d.some(table)
	case 6:
		for _, c := range d.columns(table) {
			if c.key && c.kind == "varchar" {
				return "UPDATE IGNORE " + table + " SET " + c.name + " = upper(" + c.name + ")" + d.some(table) // the same key to the server
			}
			if c.key && strings.HasSuffix(c.kind, "int") {
				return "UPDATE IGNORE " + table + " SET " + c.name + " = " + c.name + " + 100000" + d.some(table)
			}
		}
	}
	return d.update(table)
}

func (d *mysqlDatabase) dml() step {
	xid := fmt.Sprintf("'%s-%d'", d.name, d.r.IntN(3))
	xa := func(end ...string) []string {
		return append([]string{"XA START " + xid, d.change(), d.change(), "XA END " + xid}, end...)
	}
	switch d.r.IntN(14) {
	case 0, 1:
		return step{kind: "transaction", sql: []string{"BEGIN", d.change(), d.change(), d.change(), pick(d.r, "COMMIT", "COMMIT", "ROLLBACK")}}
	case 2:
		return step{kind: "savepoint", sql: []string{"BEGIN", d.change(), "SAVEPOINT s", d.change(), "ROLLBACK TO s", d.change(), "COMMIT"}}
	case 3:
		return step{kind: "savepoint with MyISAM", sql: []string{"BEGIN", d.change(), "SAVEPOINT s", d.change(), "INSERT INTO notes VALUES (1)", "ROLLBACK TO s", d.change(), pick(d.r, "COMMIT", "ROLLBACK")}}
	case 4:
		return step{kind: "XA", sql: xa("XA PREPARE "+xid, pick(d.r, "XA COMMIT ", "XA ROLLBACK ")+xid)}
	case 5:
		return step{kind: "XA in one phase", sql: xa("XA COMMIT " + xid + " ONE PHASE")}
	case 6:
		return step{kind: "change of a parent", sql: []string{
			fmt.Sprintf(pick(d.r, "DELETE FROM parents WHERE id = %d", "UPDATE parents SET id = id + 50 WHERE id = %d", "DELETE FROM roots WHERE id = %d", "UPDATE parents SET base = %d"), d.r.IntN(10)),
		}}
	}
	return step{kind: "DML", sql: []string{d.change()}}
}

func (d *mysqlDatabase) session() step {
	settings := []string{
		"SET sql_mode = ''", "SET sql_mode = 'STRICT_ALL_TABLES'", "SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES,PAD_CHAR_TO_FULL_LENGTH'",
		"SET time_zone = '+05:30'", "SET NAMES latin1", "SET NAMES utf8mb4", "SET foreign_key_checks = 0", "SET foreign_key_checks = 1",
		"SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "FLUSH BINARY LOGS",
	}
	if d.mariaDB {
		settings = append(settings, "SET gtid_domain_id = 7", "SET GLOBAL log_bin_compress = ON", "SET GLOBAL log_bin_compress = OFF", "SET binlog_annotate_row_events = OFF")
	} else {
		settings = append(settings, "SET binlog_transaction_compression = ON", "SET binlog_transaction_compression = ON", "SET binlog_rows_query_log_events = ON", "SET gtid_next = 'AUTOMATIC:tagged'")
	}
	return step{kind: "session setting", sql: []string{pick(d.r, settings...)}}
}

func (d *mysqlDatabase) unsupported() step {
	table := pick(d.r, d.names...)
	with := func(name, value, back string, sql ...string) step {
		sql = slices.Concat([]string{"SET " + name + " = " + value}, sql, []string{"SET " + name + " = " + back})
		return step{kind: name + " = " + value, sql: sql, mayStop: table}
	}
	switch d.r.IntN(6) {
	case 0, 1:
		return with("binlog_row_image", pick(d.r, "MINIMAL", "NOBLOB"), "FULL", pick(d.r, d.update(table), d.insert("INSERT IGNORE", table, 3), "DELETE FROM "+table+d.some(table)))
	case 2:
		if !d.mariaDB {
			return with("binlog_row_value_options", "PARTIAL_JSON", "''", "ALTER TABLE "+table+" ADD doc json",
				"UPDATE "+table+" SET doc = json_object('k', repeat('a', 80), 'v', 1) LIMIT 9", "UPDATE "+table+" SET doc = json_set(doc, '$.v', 2), base = 7 LIMIT 9")
		}
	case 3:
		return step{kind: "invalid date", mayStop: table, sql: []string{
			"ALTER TABLE " + table + " ADD due date", "SET sql_mode = 'ALLOW_INVALID_DATES'", "UPDATE " + table + " SET due = '2026-02-31' LIMIT 1", "SET sql_mode = ''",
		}}
	case 4:
		return step{kind: "other character set", mayStop: table, sql: []string{"ALTER TABLE " + table + " ADD wide varchar(5) CHARACTER SET utf16", "UPDATE " + table + " SET wide = 'x' LIMIT 1"}}
	}
	s := with("binlog_format", "STATEMENT", "ROW", "/* job */ "+d.update(table))
	s.sql = slices.Insert(s.sql, 0, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
	return s
}
