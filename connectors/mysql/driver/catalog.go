package driver

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
	tidb "github.com/pingcap/tidb/pkg/parser/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

// A definition is what the server's catalog says about a table.
type definition struct {
	*changes.Relation
	schema *schema
}

// A catalogColumn is a row of information_schema.columns.
type catalogColumn struct {
	name, charset, collation, kind, typeText, extra, defaultText string
	nullable, hasDefault                                         bool
}

// nameOf splits the name that the user gave a table.
func (s *server) nameOf(name string) tableName {
	if i := strings.Index(name, "."); i > 0 {
		return tableName{name[:i], name[i+1:]}
	}
	return tableName{s.cfg.database, name}
}

// fold returns a name in the form in which the server compares it.
func (s *server) fold(name tableName) tableName {
	if s.caseless {
		return tableName{strings.ToLower(name.database), strings.ToLower(name.table)}
	}
	return name
}

func (s *server) quoted(name tableName) string {
	return s.Quote(name.database) + "." + s.Quote(name.table)
}

func (n tableName) where() string {
	return fmt.Sprintf(" WHERE table_schema = '%s' AND table_name = '%s'", mysql.Escape(n.database), mysql.Escape(n.table))
}

// Find implements changes.Server.
func (s *server) Find(ctx context.Context, c changes.Session, name string) (*changes.Relation, error) {
	def, err := s.describe(ctx, c.(*session), name)
	if err != nil {
		return nil, err
	}
	return def.Relation, nil
}

// describe reads the definition of a table, including its invisible columns.
func (s *server) describe(ctx context.Context, c *session, name string) (*definition, error) {
	own := s.nameOf(name)
	def := &definition{Relation: &changes.Relation{Table: &changes.Table{Name: name}, SQL: s.quoted(own)}}
	columns, err := c.columns(ctx, own)
	if err != nil {
		return nil, err
	}
	key, err := c.all(ctx, "SELECT column_name FROM information_schema.statistics"+own.where()+" AND index_name = 'PRIMARY' ORDER BY seq_in_index")
	if err != nil {
		return nil, err
	}
	table, err := c.all(ctx, "SELECT table_type, table_collation, engine FROM information_schema.tables"+own.where())
	if err != nil {
		return nil, err
	}
	list := "*" // which fails unless the user may read all columns
	for _, col := range columns {
		list += ", " + s.Quote(col.name)
	}
	var fields []changes.Column
	err = c.Query(ctx, "SELECT "+list+" FROM "+def.SQL+" LIMIT 0", func(all []changes.Column) { fields = all }, func([][]byte) error { return nil })
	switch {
	case isCode(err, mysql.ER_NO_SUCH_TABLE, mysql.ER_BAD_DB_ERROR):
		return nil, changes.MissingError{Err: changes.Stop("there is no table %s: %w", name, err)}
	case isCode(err, mysql.ER_BAD_FIELD_ERROR), err == nil && (len(columns) == 0 || len(table) == 0):
		return nil, fmt.Errorf("table %s is being changed", name)
	case s.Lasting(err):
		return nil, changes.Stop("table %s cannot be read: %w", name, err)
	case err != nil:
		return nil, err
	}
	def.Columns = fields[len(fields)-len(columns):]
	def.schema = &schema{Columns: map[string]columnType{}, Charset: charsetOf(table[0][1])}
	if s.cfg.Logged() {
		if err := capturable(name, table[0][0], table[0][2], columns, len(key) > 0); err != nil {
			return nil, err
		}
	}
	for _, row := range key {
		i := slices.IndexFunc(columns, func(c catalogColumn) bool { return strings.EqualFold(c.name, row[0]) })
		if i < 0 {
			return nil, fmt.Errorf("table %s is being changed", name)
		}
		def.Columns[i].Key = true
		def.Key = append(def.Key, i)
	}
	for i, told := range columns {
		col := &def.Columns[i]
		t := told.columnType(col.Key)
		t.Fill = fillOf(col, told, t)
		def.schema.Columns[strings.ToLower(told.name)] = t
		a := attribute(s.Quote(col.Name), col.Type.Kind, told.charset, told.collation)
		if col.Key && s.cfg.Logged() {
			a = keyAttribute(a, s.Quote(col.Name), told, t)
		}
		def.Attributes = append(def.Attributes, a)
	}
	def.schema.Fingerprint = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, columns, key)))
	return def, nil
}

func (s *session) columns(ctx context.Context, name tableName) (all []catalogColumn, err error) {
	rows, err := s.all(ctx, "SELECT column_name, character_set_name, collation_name, data_type, column_type, extra, column_default, is_nullable, column_default IS NULL "+
		"FROM information_schema.columns"+name.where()+" ORDER BY ordinal_position")
	for _, r := range rows {
		all = append(all, catalogColumn{r[0], r[1], r[2], r[3], r[4], strings.ToUpper(r[5]), r[6], r[7] == "YES", r[8] == "0"})
	}
	return all, err
}

// capturable refuses a table whose changes cannot be taken from the log.
func capturable(name, kind, engine string, columns []catalogColumn, hasKey bool) error {
	for _, c := range columns {
		if !slices.Contains(readableCharsets, c.charset) {
			return changes.Stop("column %s of table %s is encoded in %s, and the log has it so: ALTER TABLE %[2]s CONVERT TO CHARACTER SET utf8mb4", c.name, name, c.charset)
		}
	}
	switch {
	case kind == "SYSTEM VERSIONED":
		return changes.Stop("table %s is system-versioned, so the binary log mixes its history with its rows: poll an incremental column (growing) instead", name)
	case slices.Contains([]string{"MRG_MYISAM", "FEDERATED"}, strings.ToUpper(engine)):
		return changes.Stop("table %s uses the engine %s, whose rows can change through other tables: capture those instead", name, engine)
	case !hasKey:
		return changes.Stop("table %s has no primary key, by which its rows are known: give it one, or read it by a column that grows", name)
	}
	return nil
}

func (c catalogColumn) columnType(key bool) columnType {
	t := parseType(c.typeText, c.charset)
	t.Name, t.Key, t.NotNull, t.Counter = c.name, key, !c.nullable, strings.Contains(c.extra, "AUTO_INCREMENT")
	t.Generated = strings.Contains(c.extra, "VIRTUAL GENERATED") || strings.Contains(c.extra, "STORED GENERATED")
	if opaque[c.kind] != nil {
		t.Opaque = c.kind
	}
	return t
}

// fillOf guesses from its current default what a column holds in rows that are older than it. This matters only for
// columns that were added before a position without schemas.
func fillOf(c *changes.Column, told catalogColumn, t columnType) *string {
	text := told.defaultText
	switch {
	case told.hasDefault && (strings.Contains(told.extra, "GENERATED") || strings.HasSuffix(text, ")") || text == "NULL"):
		return nil
	case told.hasDefault:
		text = strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(text, "'"), "'"), "''", "'") // MariaDB quotes it
	case told.nullable:
		return nil
	case t.Kind == tidb.TypeEnum:
		text = t.Members[0]
	case c.Type.Kind == column.KindString || c.Type.Kind == column.KindBinary:
		text = ""
	case c.Type.Kind == column.KindDate || c.Type.Kind == column.KindTimestamp || c.Type.Kind == column.KindTimestampNTZ:
		return nil
	default:
		text = "0"
	}
	return &text
}

// attribute returns how statements have a column and its values. A float is written in full only as a double.
func attribute(sql string, kind column.Kind, set, collation string) changes.Attribute {
	a := changes.Attribute{SQL: sql}
	switch {
	case kind == column.KindFloat:
		a.SQL = "(" + sql + " + 0e0) AS " + sql
		fallthrough
	case kind == column.KindInteger || kind == column.KindLong || kind == column.KindDouble || kind == column.KindDecimal:
		a.Literal = func(text string) string { return text }
	case kind == column.KindBinary:
		a.Literal = func(text string) string { return fmt.Sprintf("X'%x'", text) }
	case collation != "":
		a.Literal = func(text string) string {
			return fmt.Sprintf("CONVERT('%s' USING %s) COLLATE %s", mysql.Escape(text), set, collation)
		}
	default:
		a.Literal = func(text string) string { return "'" + mysql.Escape(text) + "'" }
	}
	return a
}

// keyAttribute makes the literals of a key column compare, with the column and with each other, in the order in which
// the column sorts. A snapshot relies on that when it continues after a row.
func keyAttribute(a changes.Attribute, sql string, told catalogColumn, t columnType) changes.Attribute {
	switch told.kind {
	case "enum", "set":
		// These sort by number. The catalog shows a question mark for some characters, and large numbers are compared
		// inexactly. In those cases the snapshot sorts by text.
		if t.Kind == 0 || strings.Contains(told.typeText, "?") || slices.Contains(t.Members, "") || told.kind == "set" && len(t.Members) > 52 {
			a.SQL = "concat(" + sql + ")"
			break
		}
		a.Literal = func(text string) string {
			if told.kind == "enum" {
				return strconv.Itoa(slices.Index(t.Members, text) + 1)
			}
			bits := 0
			for i, member := range t.Members {
				if slices.Contains(strings.Split(text, ","), member) {
					bits |= 1 << i
				}
			}
			return strconv.Itoa(bits)
		}
	case "bit":
		a.Literal = func(text string) string {
			var n uint64
			for _, b := range []byte(text) {
				n = n<<8 | uint64(b)
			}
			return strconv.FormatUint(n, 10)
		}
	case "float":
		a.SQL = "(" + sql + " + 0e0)"
		a.Literal = func(text string) string {
			x, _ := strconv.ParseFloat(text, 32) // the text was written from a float
			return strconv.FormatFloat(x, 'e', -1, 64)
		}
	case "decimal":
		a.Literal = func(text string) string { return text }
	case "time", "uuid", "inet4", "inet6":
		a.Literal = func(text string) string { return fmt.Sprintf("CAST('%s' AS %s)", mysql.Escape(text), told.typeText) }
	}
	return a
}
