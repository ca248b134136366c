package jdbc

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// A Write is new rows for a table.
type Write struct {
	Table     string         // as SQL
	Existing  []column.Field // from Find
	Overwrite bool
	Truncate  bool // an overwrite keeps the table's definition

	Fields       []column.Field
	Rows         iter.Seq2[*column.Batch, error]
	Types        map[string]string // of a new table's columns, by their names in lower case, in place of the usual ones
	TableOptions string            // follow the columns of CREATE TABLE
}

// Write changes a table atomically. After an error the caller must close the database.
func (db *Database) Write(ctx context.Context, w Write) error {
	if db.isMySQL { // Strings are then quoted as in PostgreSQL, and no value is cut to fit.
		const strict = "SET sql_mode = concat_ws(',', nullif(@@sql_mode, ''), 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES')"
		if err := db.Run(ctx, strict); err != nil {
			return err
		}
	}
	if w.Existing != nil && (!w.Overwrite || w.Truncate) {
		return db.writeExisting(ctx, w)
	}
	definition, err := db.definition(w)
	switch {
	case err != nil:
		return err
	case db.isMySQL:
		return db.writeByRename(ctx, w, definition)
	case w.Existing != nil:
		return db.insert(ctx, w, "DROP TABLE "+w.Table, "CREATE TABLE "+w.Table+definition)
	}
	return db.insert(ctx, w, "CREATE TABLE "+w.Table+definition)
}

func (db *Database) writeExisting(ctx context.Context, w Write) error {
	var spelled []column.Field
	for _, f := range w.Fields {
		if _, err := db.typeName(f.Name, f.Type); err != nil && !f.Type.IsVoid() {
			return err
		}
		at := column.FieldIndex(w.Existing, f.Name)
		if at < 0 {
			return fmt.Errorf("the table %s has no column %s: add it, or drop it from the rows", w.Table, f.Name)
		}
		spelled = append(spelled, w.Existing[at])
	}
	w.Fields = spelled
	switch {
	case !w.Overwrite:
		return db.insert(ctx, w)
	case db.isMySQL: // whose TRUNCATE commits
		return db.insert(ctx, w, "DELETE FROM "+w.Table)
	}
	return db.insert(ctx, w, "TRUNCATE TABLE ONLY "+w.Table)
}

// writeByRename fills a table beside the target, and gives it that name.
func (db *Database) writeByRename(ctx context.Context, w Write, definition string) (err error) {
	target, database, id := w.Table, w.Table[:strings.IndexByte(w.Table, '.')+1], strings.ToLower(rand.Text())
	fresh, old := database+"weir_new_"+id, database+"weir_old_"+id
	if err := db.Run(ctx, "CREATE TABLE "+fresh+definition); err != nil {
		return err
	}
	defer func() {
		if err != nil && db.Run(ctx, "ROLLBACK", "DROP TABLE IF EXISTS "+fresh) != nil {
			err = fmt.Errorf("%w; the table %s may remain", err, fresh)
		}
	}()
	w.Table = fresh
	if err := db.insert(ctx, w); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	if w.Existing == nil {
		return db.Run(ctx, "RENAME TABLE "+fresh+" TO "+target)
	}
	const swap = "RENAME TABLE %s TO %s, %s TO %[1]s"
	if err := db.Run(ctx, fmt.Sprintf(swap, target, old, fresh)); err != nil {
		return err
	}
	if err := db.Run(ctx, "DROP TABLE "+old); err != nil { // as when a foreign key refers to it
		return errors.Join(err, db.Run(ctx, fmt.Sprintf(swap, target, fresh, old)))
	}
	return nil
}

// insert runs some statements and adds the rows, in one transaction.
func (db *Database) insert(ctx context.Context, w Write, first ...string) error {
	if err := db.Run(ctx, append([]string{"BEGIN"}, first...)...); err != nil {
		return err
	}
	var rows []byte // each starts with a comma
	flush := func() error {
		if len(rows) == 0 {
			return nil
		}
		text := fmt.Sprintf("INSERT INTO %s (%s) VALUES %s", w.Table, db.columnList(w.Fields), rows[1:])
		rows = rows[:0]
		if !db.isMySQL && strings.Contains(text, "\x00") {
			return errors.New("PostgreSQL cannot store the character U+0000: remove it from the strings")
		}
		return db.Run(ctx, text)
	}
	values := make([]string, len(w.Fields))
	for b, err := range w.Rows {
		for i := 0; err == nil && i < b.Len; i++ {
			for k, v := range b.Columns {
				values[k] = db.literal(v, i)
			}
			rows = fmt.Appendf(rows, ",(%s)", strings.Join(values, ","))
			if len(rows) >= batchBytes {
				err = flush()
			}
		}
		if err != nil {
			return err
		}
	}
	if err := flush(); err != nil {
		return err
	}
	return db.Run(ctx, "COMMIT")
}

func (db *Database) literal(v *column.Vector, i int) string {
	if v.Null(i) {
		return "NULL"
	}
	if v.Type.Kind == column.KindBinary && db.isMySQL {
		return fmt.Sprintf("X'%x'", v.Bytes(i))
	}
	text := db.text(v, i)
	if v.Type.Kind <= column.KindDecimal && text != "NaN" && !strings.HasSuffix(text, "Infinity") {
		return text // a boolean or a number
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// text writes a value that is not null.
func (db *Database) text(v *column.Vector, i int) string {
	switch kind := v.Type.Kind; {
	case kind == column.KindBinary:
		return fmt.Sprintf(`\x%x`, v.Bytes(i))
	case kind == column.KindTimestamp && !db.isMySQL: // A column without a zone ignores the offset.
		return time.UnixMicro(v.Longs[i]).In(db.zone.Location()).Format("2006-01-02 15:04:05.999999-07:00:00")
	case kind == column.KindList:
		var elements []string
		for k := int(v.Offsets[i]); k < int(v.Offsets[i+1]); k++ {
			element := "NULL"
			if !v.Children[0].Null(k) {
				element = `"` + elementEscapes.Replace(db.text(v.Children[0], k)) + `"`
			}
			elements = append(elements, element)
		}
		return "{" + strings.Join(elements, ",") + "}"
	}
	return string(spark.Display{Zone: db.zone}.AppendText(nil, v, i))
}

// typeNames are those of PostgreSQL, and those of MySQL where they differ.
var typeNames = map[column.Kind]struct{ postgres, mySQL string }{
	column.KindBoolean: {"BOOLEAN", "BIT(1)"}, column.KindByte: {"SMALLINT", "TINYINT"},
	column.KindShort: {"SMALLINT", ""}, column.KindInteger: {"INTEGER", ""}, column.KindLong: {"BIGINT", ""},
	column.KindFloat: {"FLOAT4", "FLOAT"}, column.KindDouble: {"DOUBLE PRECISION", ""},
	column.KindString: {"TEXT", "LONGTEXT"}, column.KindBinary: {"BYTEA", "BLOB"}, column.KindDate: {"DATE", ""},
	column.KindTimestamp: {"TIMESTAMPTZ", "TIMESTAMP(6)"}, column.KindTimestampNTZ: {"TIMESTAMP", "DATETIME(6)"},
}

func (db *Database) typeName(of string, t *column.Type) (string, error) {
	switch names, known := typeNames[t.Kind]; {
	case t.Kind == column.KindDecimal:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale), nil
	case t.Kind == column.KindList && t.Elem.Primitive() && !db.isMySQL:
		name, err := db.typeName(of, t.Elem)
		return name + "[]", err
	case !known || t.IsVoid() || t.IsInterval():
		return "", fmt.Errorf("the database has no type for the %s of column %s: cast it, or call to_json", t, of)
	case db.isMySQL:
		return cmp.Or(names.mySQL, names.postgres), nil
	default:
		return names.postgres, nil
	}
}

// definition returns what follows the name in CREATE TABLE.
func (db *Database) definition(w Write) (string, error) {
	var columns []string
	for _, f := range w.Fields {
		name, err := db.typeName(f.Name, f.Type)
		if err != nil {
			return "", err
		}
		nulls := " NOT NULL"
		if f.Nullable {
			nulls = " NULL"
		}
		columns = append(columns, db.quote(f.Name)+" "+cmp.Or(w.Types[strings.ToLower(f.Name)], name)+nulls)
	}
	return " (" + strings.Join(columns, ", ") + ") " + w.TableOptions, nil
}
