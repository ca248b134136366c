package driver

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/pingcap/tidb/pkg/parser"
	"github.com/pingcap/tidb/pkg/parser/ast"
	tidb "github.com/pingcap/tidb/pkg/parser/mysql"
	"github.com/pingcap/tidb/pkg/parser/types"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// A schema describes a table at the source's position in the log, which the server's catalog may be ahead of. It is
// stored in checkpoints (docs/internals/format/databases.md).
type schema struct {
	Columns map[string]columnType `json:"columns"`           // by name in lower case
	Charset string                `json:"charset"`           // of new columns
	Dropped []string              `json:"dropped,omitempty"` // columns that a mirror still has
	// Fingerprint differs between snapshots whose columns or keys differ.
	Fingerprint string `json:"fingerprint"`
	// AsOf is set if the schema was read without a snapshot. It may already reflect these transactions.
	AsOf string `json:"as_of,omitempty"`
}

// A columnType is what decides which values a column can hold.
type columnType struct {
	Name      string   `json:"name"`
	Kind      byte     `json:"kind,omitempty"` // MySQL's code of the type; 0 for one that the parser lacks
	Opaque    string   `json:"opaque,omitempty"`
	Length    int      `json:"length,omitempty"`
	Scale     int      `json:"scale,omitempty"`
	Members   []string `json:"members,omitempty"`
	Charset   string   `json:"charset,omitempty"`
	Unsigned  bool     `json:"unsigned,omitempty"`
	NotNull   bool     `json:"not_null,omitempty"`
	Counter   bool     `json:"auto_increment,omitempty"`
	Generated bool     `json:"generated,omitempty"`
	Key       bool     `json:"key,omitempty"`
	Fill      *string  `json:"fill,omitempty"` // its value in rows that are older than it
}

// typeOf returns the type that a definition gives its column in a table with a default character set.
func typeOf(def *ast.ColumnDef, charset string) columnType {
	f := def.Tp
	t := columnType{
		Name: def.Name.Name.O, Kind: f.GetType(), Length: max(f.GetFlen(), 0), Scale: max(f.GetDecimal(), 0), Members: f.GetElems(), Unsigned: tidb.HasUnsignedFlag(f.GetFlag()),
	}
	collation := f.GetCollate()
	for _, o := range def.Options {
		t.Key = t.Key || o.Tp == ast.ColumnOptionPrimaryKey
		t.NotNull = t.NotNull || o.Tp == ast.ColumnOptionNotNull
		t.Counter = t.Counter || o.Tp == ast.ColumnOptionAutoIncrement
		t.Generated = t.Generated || o.Tp == ast.ColumnOptionGenerated
		if o.Tp == ast.ColumnOptionCollate {
			collation = o.StrValue
		}
	}
	if types.IsTypeChar(t.Kind) || types.IsTypeBlob(t.Kind) || t.Kind == tidb.TypeEnum || t.Kind == tidb.TypeSet {
		t.Charset = cmp.Or(charsetOf(f.GetCharset()), charsetOf(collation), charset)
	}
	if t.Kind == tidb.TypeNewDecimal {
		t.Length = cmp.Or(t.Length, 10)
	}
	if t.Kind == tidb.TypeString && f.GetFlen() < 0 {
		t.Length = 1
	}
	return t
}

// parseType reads a type as information_schema writes it.
func parseType(text, charset string) columnType {
	node, err := parser.New().ParseOneStmt("CREATE TABLE t (c "+text+")", "", "")
	if err != nil {
		return columnType{}
	}
	return typeOf(node.(*ast.CreateTableStmt).Cols[0], charset)
}

// charsetOf returns the character set of a collation's name.
func charsetOf(collation string) string {
	name, _, _ := strings.Cut(strings.ToLower(collation), "_")
	return name
}

// column returns what a query would say of a column of this type.
func (t columnType) column() changes.Column {
	f := &mysql.Field{Name: []byte(t.Name), Type: cmp.Or(t.Kind, mysql.MYSQL_TYPE_STRING)}
	describeField(f, t.Charset, t.Unsigned, t.Length, t.Scale)
	c := columnOf(f)
	c.Key, c.Fill, c.Logged = t.Key, t.Fill, opaque[t.Opaque]
	return c
}

// announce tells a mirror of new columns, so that they appear without waiting for a changed row.
func (r *reader) announce(rel *changes.Relation, s *schema, added []string) error {
	t := &changes.Table{Name: rel.Name}
	for _, name := range slices.Sorted(maps.Keys(s.Columns)) {
		if s.Columns[name].Key {
			t.Columns = append(t.Columns, s.Columns[name].column())
		}
	}
	for _, name := range added {
		t.Columns = append(t.Columns, s.Columns[name].column())
	}
	return r.Rows.Add(t, changes.Columns, r.tx.at, make([]changes.Value, len(t.Columns)))
}

// restoreSchemas reads the schemas of the position. One from an older version has none.
func (r *reader) restoreSchemas() error {
	if r.At.Catalog != nil && json.Unmarshal(r.At.Catalog, &r.schemas) != nil {
		return changes.Stop("the checkpoint's description of table %s is damaged: %s", r.tableList(), fresh)
	}
	maps.DeleteFunc(r.schemas, func(name string, _ *schema) bool { return !slices.Contains(r.cfg.Tables, name) })
	return nil
}

// storeSchemas makes the schemas part of the next position.
func (r *reader) storeSchemas() (err error) {
	clear(r.shapes)
	r.At.Catalog, err = json.Marshal(r.schemas)
	return err
}
