package driver

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// encodedRows is the body of a rows event that has not been decoded.
type encodedRows struct {
	data  []byte
	start int
}

// deferDecoding decodes only the header of a rows event, and leaves the rest as its one value. Tables that are not
// captured then cost little, and may have types that the library cannot decode.
func deferDecoding(m *replication.RowsEvent, data []byte) error {
	start, err := m.DecodeHeader(data)
	m.Rows = [][]any{{encodedRows{data, start}}}
	return err
}

// decodeRows completes deferDecoding.
func decodeRows(m *replication.RowsEvent) error {
	body, deferred := m.Rows[0][0].(encodedRows)
	if deferred && m.DecodeData(body.start, body.data) != nil { // the library's message would quote the rows
		return changes.Stop("the rows of table %s.%s cannot be decoded from the binary log. Change columns of unusual types, such as COMPRESSED ones, then %s", m.Table.Schema, m.Table.Table, fresh)
	}
	return nil
}

func nameIn(t *replication.TableMapEvent) tableName {
	return tableName{string(t.Schema), string(t.Table)}
}

// matters tells whether the rows of a table are captured or may cascade to a captured table.
func (r *reader) matters(t *replication.TableMapEvent) bool {
	return len(r.captured(nameIn(t))) > 0 || r.keys.isParent(r.server.fold(nameIn(t)))
}

// changed applies a rows event. It takes a copy, because a buffered event is applied again if the connection breaks.
func (r *reader) changed(ctx context.Context, kind replication.EventType, m replication.RowsEvent) error {
	encoded := m
	if err := r.cascadeRows(&encoded); err != nil {
		return err
	}
	for _, rel := range r.captured(nameIn(m.Table)) {
		skip, err := r.skips(rel)
		if err != nil {
			return err
		}
		if skip || r.tx.stale[rel.Name] != "" {
			continue
		}
		rows := m
		if err := r.rowsOf(ctx, rel, kind, &rows); err != nil {
			return err
		}
	}
	return nil
}

// cascadeRows handles the changes that foreign keys may add to a rows event.
func (r *reader) cascadeRows(m *replication.RowsEvent) error {
	const noForeignKeyChecks = 2
	name := r.server.fold(nameIn(m.Table))
	if m.Type() == replication.EnumRowsEventTypeInsert || m.Flags&noForeignKeyChecks != 0 || !r.keys.isParent(name) {
		return nil
	}
	if m.Type() == replication.EnumRowsEventTypeDelete {
		return r.cascade(r.keys.reach(name, true, func(string) bool { return false }), name)
	}
	if decodeRows(m) != nil {
		return r.cascade(r.keys.below(name), name)
	}
	return r.cascade(r.keys.reach(name, false, func(column string) bool { return updates(m, column) }), name)
}

// updates tells whether an update may change a column.
func updates(m *replication.RowsEvent, column string) bool {
	c := slices.IndexFunc(m.Table.ColumnNameString(), func(name string) bool { return strings.EqualFold(name, column) })
	if c < 0 {
		return true
	}
	for i := 0; i+1 < len(m.Rows); i += 2 {
		if !slices.Contains(m.SkippedColumns[i+1], c) && (slices.Contains(m.SkippedColumns[i], c) || !reflect.DeepEqual(m.Rows[i][c], m.Rows[i+1][c])) {
			return true
		}
	}
	return false
}

// rowsOf passes on the rows of a captured table.
func (r *reader) rowsOf(ctx context.Context, rel *changes.Relation, kind replication.EventType, m *replication.RowsEvent) error {
	s, err := r.shapeOf(rel, m.Table)
	if err == nil {
		err = decodeRows(m)
	}
	if err != nil {
		return err
	}
	r.tx.applied[rel] = true
	partial := kind == replication.PARTIAL_UPDATE_ROWS_EVENT
	for i := 0; i < len(m.Rows); i++ {
		var c changes.Change
		switch {
		case m.Type() == replication.EnumRowsEventTypeInsert:
			c = changes.Change{Kind: changes.Insert, New: s.row(m, i)}
		case m.Type() == replication.EnumRowsEventTypeDelete:
			c = changes.Change{Kind: changes.Delete, Old: s.row(m, i)}
		case partial && s.hasJSONDiff(m.Rows[i+1]):
			return changes.Stop("table %s was updated by a session with binlog_row_value_options = PARTIAL_JSON, so the binary log lacks the new JSON value. Clear that setting, then %s", rel.Name, fresh)
		case partial || m.Type() == replication.EnumRowsEventTypeUpdate:
			c = changes.Change{Kind: changes.After, Old: s.row(m, i), New: s.row(m, i+1)}
			i++
		default:
			return r.unreadable(kind)
		}
		if !r.complete(s.Relation, &c) {
			return changes.Stop("table %s was changed by a session whose binlog_row_image is not FULL, so the binary log lacks some columns. Use FULL in all sessions, then %s", rel.Name, fresh)
		}
		if err := r.Changed(ctx, s.Relation, r.tx.at, c); err != nil {
			return err
		}
	}
	return nil
}

// complete tells whether a change has all values that its consumer needs. A mirror needs only the key of an old row.
func (r *reader) complete(rel *changes.Relation, c *changes.Change) bool {
	for i := range rel.Columns {
		hasOld := c.Old != nil && !c.Old[i].Absent
		if c.New != nil && c.New[i].Absent && !hasOld {
			return false
		}
		if c.Old != nil && !hasOld {
			if !r.Keeps || rel.Columns[i].Key {
				return false
			}
			c.Old[i] = changes.Value{}
		}
	}
	return true
}

// A shape is a captured table as a table map event describes it.
type shape struct {
	*changes.Relation
	*decoder
	logged []int // the index in the log's rows of each column
}

type shapeKey struct {
	table string
	id    uint64
}

func (s *shape) row(m *replication.RowsEvent, n int) []changes.Value {
	out := make([]changes.Value, len(s.logged))
	for k, i := range s.logged {
		out[k] = changes.Value{Text: s.text(i, m.Rows[n][i]), Absent: slices.Contains(m.SkippedColumns[n], i)}
		if convert := s.Columns[k].Logged; convert != nil && out[k].Text != nil {
			out[k].Text = convert(out[k].Text)
		}
	}
	return out
}

// hasJSONDiff tells whether a row has a list of changes, which may be empty, in place of a JSON value.
func (s *shape) hasJSONDiff(row []any) bool {
	for i, v := range row {
		if _, whole := v.(string); !whole && v != nil && s.table.ColumnType[i] == mysql.MYSQL_TYPE_JSON {
			return true
		}
	}
	return false
}

// shapeOf returns a table with the columns that the log's rows have. Its schema adds what the log does not tell.
func (r *reader) shapeOf(rel *changes.Relation, t *replication.TableMapEvent) (*shape, error) {
	key := shapeKey{rel.Name, t.TableID}
	if s := r.shapes[key]; s != nil {
		return s, nil
	}
	if len(t.ColumnName) == 0 {
		return nil, changes.Stop("the binary log lacks the column names of table %s. Set binlog_row_metadata = FULL, then %s", rel.Name, fresh)
	}
	if len(t.PrimaryKey) == 0 && r.Keeps {
		return nil, changes.Stop("table %s was changed while it had no primary key. Give it one, then %s", rel.Name, fresh)
	}
	var known map[string]columnType
	if own := r.schemas[rel.Name]; own != nil {
		known = own.Columns
	}
	s := &shape{Relation: &changes.Relation{Table: &changes.Table{Name: rel.Name}, SQL: rel.SQL}, decoder: decoderOf(t, r.charsets)}
	for i, name := range t.ColumnNameString() {
		col := columnOf(s.field(i))
		t, found := known[strings.ToLower(name)]
		if t.Opaque != "" && s.width(i) > 0 {
			col = t.column()
		}
		if !found && (strings.HasPrefix(name, "!hidden!") || strings.HasPrefix(name, "DB_ROW_HASH_")) {
			continue // the server's own column for an index on an expression or a hash
		}
		if !slices.Contains(readableCharsets, s.charsets[i]) {
			return nil, changes.Stop("the binary log has column %s of table %s in the character set %s. Convert the table to utf8mb4, then %s", name, rel.Name, s.charsets[i], fresh)
		}
		col.Name, col.Fill, col.Key = name, t.Fill, slices.Contains(s.table.PrimaryKey, uint64(i))
		attr := attribute(r.server.Quote(name), col.Type.Kind, "", "")
		if k := slices.IndexFunc(rel.Columns, func(c changes.Column) bool { return c.Name == name }); k >= 0 {
			attr = rel.Attributes[k]
		}
		s.Columns, s.Attributes, s.logged = append(s.Columns, col), append(s.Attributes, attr), append(s.logged, i)
	}
	for _, i := range t.PrimaryKey {
		s.Key = append(s.Key, slices.Index(s.logged, int(i)))
	}
	r.guardKey(s.Relation)
	r.shapes[key] = s
	return s, nil
}
