package faults

import (
	"fmt"
	"slices"
	"strings"
)

func (d *mysqlDatabase) newName(prefix string) string {
	d.serial++
	return fmt.Sprintf("%s%d", prefix, d.serial)
}

// createTable draws a table. Each has the column base, on which generated columns and indexes depend.
func (d *mysqlDatabase) createTable(name string) []string {
	columns := []string{"base int"}
	for range 2 + d.r.IntN(5) {
		columns = append(columns, d.newName("c")+" "+d.drawType()+pick(d.r, "", "", "", "", "", "", "", " INVISIBLE"))
	}
	options, before := pick(d.r, "", "", " CHARACTER SET latin1"), []string(nil)
	switch n := d.r.IntN(12); {
	case n < 2 && !strings.Contains(strings.Join(columns, ""), "point"): // partitions cannot hold geometries
		columns = append(columns, "id int PRIMARY KEY")
		options += pick(d.r, " PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (12), PARTITION p1 VALUES LESS THAN (60), PARTITION p2 VALUES LESS THAN MAXVALUE)",
			" PARTITION BY HASH (id) PARTITIONS 3")
	case n < 5:
		columns = append(columns, "id int PRIMARY KEY", "parent int", fmt.Sprintf("CONSTRAINT %s FOREIGN KEY (parent) REFERENCES parents (id) ON DELETE %s ON UPDATE %s",
			d.newName("fk"), pick(d.r, "CASCADE", "SET NULL"), pick(d.r, "CASCADE", "SET NULL", "RESTRICT")))
	case n < 7:
		columns = append(columns, "kind enum('sale','refund')", "id int", "PRIMARY KEY (kind, id)")
	case n == 7 && !d.mariaDB:
		before = []string{"SET sql_generate_invisible_primary_key = ON"}
	case n == 7:
		columns = append(columns, "id uuid PRIMARY KEY")
	default:
		key := "id " + pick(d.r, "bigint unsigned", "varchar(20)", "varchar(20)", "binary(16)", "date", "time", "float", "decimal(9,1)", "bit(24)") + " PRIMARY KEY"
		columns = slices.Insert(columns, 0, key)
	}
	sql := append(before, "CREATE TABLE "+name+" ("+strings.Join(columns, ", ")+")"+options)
	if before != nil {
		sql = append(sql, "SET sql_generate_invisible_primary_key = OFF")
	}
	return sql
}

// run executes statements that later ones are drawn from.
func (d *mysqlDatabase) run(statements ...string) {
	for _, sql := range statements {
		if _, err := d.application.Execute(sql); err != nil {
			d.t.Fatalf("%s: %v", sql, err)
		}
		if strings.HasPrefix(sql, "CREATE") {
			d.created = append(d.created, sql)
		}
	}
}

func (d *mysqlDatabase) schema() step {
	d.run("CREATE TABLE digits (d int PRIMARY KEY)", "INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)",
		"CREATE TABLE notes (n int) ENGINE = MyISAM", "CREATE TABLE roots (id int PRIMARY KEY)", "INSERT INTO roots SELECT d FROM digits",
		"CREATE TABLE parents (id int PRIMARY KEY, base int, root int, FOREIGN KEY (root) REFERENCES roots (id) ON DELETE CASCADE)",
		"INSERT INTO parents SELECT d, 0, d FROM digits")
	d.names = []string{"orders", "items"}[:1+d.r.IntN(2)]
	for _, name := range d.names {
		d.run(d.createTable(name)...)
	}
	d.t.Cleanup(func() {
		if d.t.Failed() {
			d.t.Logf("schema:\n%s", strings.Join(d.created, ";\n"))
		}
	})
	d.serial = 0
	var s step
	for _, name := range d.names {
		count := pick(d.r, 5, 20, 20, 90)
		if d.r.IntN(16) == 0 {
			count = 21_000 // more than a chunk of the snapshot
		}
		s.sql = append(s.sql, d.insert("INSERT IGNORE", name, count))
	}
	d.serial += 100
	return s
}

// disguise writes a statement in one of the ways that tools do.
func (d *mysqlDatabase) disguise(sql string) string {
	forms := []string{"%s", "%s", "%s", "-- migration\n%s", "# note\n%s /* end */", "/* drop table orders */ %s", "/*!50100 %s */", "%s /*!999999 , DROP base */"}
	if d.mariaDB {
		forms = append(forms, "/*M!100100 %s */")
	} else {
		forms[len(forms)-1] = "%s /*!99999 , DROP base */ /*M! , DROP base */"
	}
	return fmt.Sprintf(pick(d.r, forms...), sql)
}

func (d *mysqlDatabase) newColumn(name string) string {
	return name + " " + pick(d.r, d.drawType(), d.drawType(), d.drawType(), strings.TrimSuffix(pick(d.r, mysqlTypes...), " NULL")+" NOT NULL",
		"int DEFAULT -7", "bigint NOT NULL DEFAULT '5'", "decimal(6,2) DEFAULT 1.5", "decimal(6,2) DEFAULT 1.555", "varchar(9) DEFAULT 'it''s'", "char(5) DEFAULT 'é '",
		"enum('new','done') NOT NULL", "enum('new','done') DEFAULT 'done'", "binary(3) DEFAULT 'a'", "bit(3) DEFAULT b'101'", "boolean DEFAULT true",
		"datetime DEFAULT CURRENT_TIMESTAMP", "double DEFAULT (base / 3)", "int AS (base + 1) VIRTUAL", "int AS (base * 2) STORED", "int DEFAULT 4 INVISIBLE",
	) + pick(d.r, "", "", " FIRST", " AFTER base")
}

func (d *mysqlDatabase) ddl() step {
	table := pick(d.r, d.names...)
	target := pick(d.r, table, "`"+table+"`", d.name+"."+table)
	alter := func(kind string, clauses ...string) step {
		s := step{kind: kind}
		for _, clause := range clauses {
			s.sql = append(s.sql, d.disguise("ALTER TABLE "+target+" "+clause))
		}
		return s
	}
	name := d.newName("c")
	c := mysqlColumn{name: name}
	n := d.r.IntN(20)
	if plain := d.plain(table); len(plain) > 0 {
		c = pick(d.r, plain...)
	} else {
		n = 0
	}
	switch n {
	case 0, 1, 2:
		return alter("ADD COLUMN", "ADD "+d.newColumn(name))
	case 3:
		return alter("ADD COLUMN and another default", "ADD "+name+" int NOT NULL DEFAULT 3", "ALTER "+name+" "+pick(d.r, "DROP DEFAULT", "SET DEFAULT 9"))
	case 4:
		return alter("DROP COLUMN", "DROP COLUMN "+c.name)
	case 5:
		return alter("DROP and ADD COLUMN", "DROP "+c.name, "ADD "+d.newColumn(c.name))
	case 6:
		return alter("RENAME COLUMN", pick(d.r, "RENAME COLUMN "+c.name+" TO "+name, "CHANGE "+c.name+" "+name+" "+c.typ))
	case 7, 8:
		return alter("MODIFY", "MODIFY "+c.name+" "+d.drawType())
	case 9, 10:
		return alter("MODIFY to a similar type", "MODIFY "+c.name+" "+d.similar(c))
	case 11:
		return step{kind: "TRUNCATE", sql: []string{d.disguise("TRUNCATE " + pick(d.r, "", "TABLE ") + target), d.insert("INSERT IGNORE", table, 9)}}
	case 12, 13:
		return d.partitions(table, alter)
	case 14:
		shadow, old := d.newName("_gho"), d.newName("_del")
		return step{kind: "swap by RENAME", sql: []string{
			"CREATE TABLE " + shadow + " LIKE " + table, d.copyRows(table, shadow), "ALTER TABLE " + shadow + " ADD " + d.newColumn(name),
			d.disguise("RENAME TABLE " + target + " TO " + old + ", " + shadow + " TO " + target), "DROP TABLE " + old,
		}}
	case 15:
		if len(d.query("SELECT 'x' FROM %s", progressTable)) == 0 {
			break // before its first checkpoint, a flow rightly refuses a table that is missing
		}
		return step{kind: "DROP and CREATE", sql: append([]string{d.disguise("DROP TABLE " + target)}, d.createTable(table)...)}
	case 16:
		return alter("table option", pick(d.r, "CONVERT TO CHARACTER SET utf8mb4", "CONVERT TO CHARACTER SET latin1", "DEFAULT CHARACTER SET latin1", "ENGINE = InnoDB", "COMMENT 'x'", "FORCE"))
	case 17:
		expression := "INDEX ((base + 1))"
		if d.mariaDB {
			expression = "UNIQUE (base, id) USING HASH"
		}
		return alter("key or index", pick(d.r, "ADD INDEX (base)", "ADD "+expression, "DROP PRIMARY KEY, ADD PRIMARY KEY (id, base)"))
	}
	other := d.newName("other")
	return step{kind: "DDL on other objects", sql: pick(d.r,
		[]string{"CREATE TABLE " + other + " (orders point, items int INVISIBLE)", "ALTER TABLE " + other + " ADD g polygon COMMENT 'orders'", "DROP TABLE " + other},
		[]string{"CREATE TABLE " + other + " AS SELECT base FROM " + table + " LIMIT 3", "TRUNCATE " + other},
		[]string{"CREATE TRIGGER " + other + " BEFORE UPDATE ON " + table + " FOR EACH ROW SET NEW.base = NEW.base + 1"},
		[]string{"CREATE PROCEDURE " + other + "() TRUNCATE " + table, "CREATE VIEW " + other + " AS SELECT base FROM " + table},
		[]string{"ANALYZE TABLE " + table, "OPTIMIZE TABLE " + table, "CREATE INDEX " + other + " ON " + table + " (base)"},
		[]string{"SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "SET binlog_format = STATEMENT", "INSERT INTO notes SELECT count(*) FROM " + table, "SET binlog_format = ROW"},
	)}
}

// similar returns a type that is slightly wider or narrower than a column's.
func (d *mysqlDatabase) similar(c mysqlColumn) string {
	switch c.kind {
	case "tinyint", "smallint", "mediumint", "int":
		return pick(d.r, "bigint", "bigint unsigned", "int", "smallint")
	case "decimal":
		return pick(d.r, "decimal(20,2)", "decimal(8,1)", "decimal(38,10)")
	case "varchar", "char":
		return pick(d.r, "varchar(400)", "varchar(2)", "text", "char(120)") + pick(d.r, "", " CHARACTER SET utf8mb4")
	case "enum":
		return pick(d.r, "enum('new','groß','a b','more')", "enum('a b','new','groß')", "enum('new','other')")
	case "set":
		return pick(d.r, "set('x','ü','b','more')", "set('b','ü','x')")
	case "datetime", "time":
		return c.kind + pick(d.r, "", "(1)", "(6)")
	}
	return c.typ + pick(d.r, "", " NOT NULL")
}

func (d *mysqlDatabase) copyRows(from, to string) string {
	var names []string
	for _, c := range d.columns(from) {
		if !c.generated {
			names = append(names, c.name)
		}
	}
	return fmt.Sprintf("INSERT IGNORE INTO %s (%s) SELECT %[2]s FROM %s%s", to, strings.Join(names, ", "), from, d.some(from))
}

// partitions changes the partitions of a table, or gives it some.
func (d *mysqlDatabase) partitions(table string, alter func(kind string, clauses ...string) step) step {
	parts := d.query("SELECT partition_name, partition_method FROM information_schema.partitions WHERE table_schema = '%s' AND table_name = '%s'", d.name, table)
	part := pick(d.r, parts...)
	switch n := d.r.IntN(4); {
	case part[0] == null:
		return alter("PARTITION BY", "PARTITION BY KEY () PARTITIONS 3")
	case n == 0 && part[1] == "RANGE" && part[0] != "p2":
		return alter("DROP PARTITION", "DROP PARTITION "+part[0])
	case n == 1:
		other := d.newName("other")
		return step{kind: "EXCHANGE PARTITION", sql: []string{
			"CREATE TABLE " + other + " LIKE " + table, "ALTER TABLE " + other + " REMOVE PARTITIONING",
			"ALTER TABLE " + table + " EXCHANGE PARTITION " + part[0] + " WITH TABLE " + other,
		}}
	}
	return alter("TRUNCATE PARTITION", "TRUNCATE PARTITION "+part[0])
}
