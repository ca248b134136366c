package rowtype

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/shape"
)

// TableSchema returns the schema of a table or a file with these columns. All can be null, so that later versions of a
// job may leave some out.
func TableSchema(columns []Column) *column.Schema {
	s := new(column.Schema)
	for i := range columns {
		s.Fields = append(s.Fields, column.Col(columns[i].Name, TableType(&columns[i])))
	}
	return s
}

// TableType returns the type that a column has in a table or a file.
func TableType(c *Column) *column.Type {
	switch c.Type {
	case ColDecimal:
		return column.DecimalOf(c.Precision, c.Scale)
	case ColList:
		return column.ListOf(TableType(c.Elem))
	case ColMap:
		return column.MapOf(TableType(c.Key), TableType(c.Elem))
	case ColVector:
		return c.Of
	case ColStruct:
		return column.StructOf(TableSchema(c.Fields).Fields...)
	}
	return column.Of(primitiveKinds[c.Type])
}

var primitiveKinds = map[ColumnType]column.Kind{
	ColBool: column.KindBoolean, ColInt: column.KindInteger, ColLong: column.KindLong,
	ColFloat: column.KindFloat, ColDouble: column.KindDouble, ColString: column.KindString,
	ColBytes: column.KindBinary, ColTimestamp: column.KindTimestamp,
}

// FieldName returns the name that schemas give a Go field without a tag.
func FieldName(goName string) string { return shape.Snake(goName) }
