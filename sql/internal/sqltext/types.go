package sqltext

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// sqlNames are those that CREATE TABLE has for types, where Delta's log says others.
var sqlNames = map[column.Kind]string{column.KindLong: "bigint", column.KindInteger: "int", column.KindShort: "smallint", column.KindByte: "tinyint"}

// TypeName writes a type as CREATE TABLE takes it.
func TypeName(t *deltalake.Type) string {
	switch t.Kind {
	case column.KindList:
		return "array<" + TypeName(t.Elem) + ">"
	case column.KindMap:
		return "map<" + TypeName(t.Key) + ", " + TypeName(t.Elem) + ">"
	case column.KindStruct:
		if t.IsVariant() {
			return t.String()
		}
		of := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			of[i] = PlainName(f.Name) + ": " + TypeName(f.Type)
		}
		return "struct<" + strings.Join(of, ", ") + ">"
	}
	return cmp.Or(sqlNames[t.Kind], t.String())
}

// TypeNode returns a type that a table can store, as Spark's dialect writes it.
func TypeNode(t *deltalake.Type) *syntax.Type {
	switch {
	case t.Kind == column.KindDecimal:
		return &syntax.Type{Name: "decimal", Args: []string{strconv.Itoa(t.Precision), strconv.Itoa(t.Scale)}}
	case t.Primitive() || t.IsVariant():
		return &syntax.Type{Name: TypeName(t)}
	case t.Kind == column.KindList:
		return &syntax.Type{Name: "array", Elem: TypeNode(t.Elem)}
	case t.Kind == column.KindMap:
		return &syntax.Type{Name: "map", Key: TypeNode(t.Key), Elem: TypeNode(t.Elem)}
	}
	n := &syntax.Type{Name: "struct"}
	for _, f := range t.Fields {
		n.Fields = append(n.Fields, &syntax.ColumnDef{Name: syntax.NewName(f.Name)[0], Type: TypeNode(f.Type)})
	}
	return n
}
