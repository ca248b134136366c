package frames

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// ParseType reads a type in one of the forms that clients send: JSON, a type of SQL, or columns as in "a INT, b DATE".
func ParseType(text string) (*column.Type, error) {
	if json.Valid([]byte(text)) {
		var t jsonType
		err := json.Unmarshal([]byte(text), &t)
		if err != nil {
			return nil, err
		}
		return Type(t.DataType)
	}
	node, err := syntax.ParseType(text, syntax.Spark)
	if err != nil {
		node = &syntax.Type{Name: "struct"}
		if node.Fields, err = syntax.ParseColumns(text, syntax.Spark); err != nil {
			return nil, err
		}
	}
	return typeOfNode(node)
}

// typeOfNode adds intervals and comments to the types that the dialect knows for tables.
func typeOfNode(n *syntax.Type) (*column.Type, error) {
	switch {
	case n.Name == "array" && n.Elem != nil:
		elem, err := typeOfNode(n.Elem)
		return column.ListOf(elem), err
	case n.Key != nil:
		key, keyErr := typeOfNode(n.Key)
		value, err := typeOfNode(n.Elem)
		return column.MapOf(key, value), cmp.Or(keyErr, err)
	case n.Fields != nil:
		fields := make([]column.Field, len(n.Fields))
		for i, f := range n.Fields {
			of, err := typeOfNode(f.Type)
			if err != nil {
				return nil, err
			}
			if f.Default != nil || f.Generated != nil || f.Identity != nil {
				return nil, wire.Unsupported("computed columns in a schema", "declare them in CREATE TABLE")
			}
			fields[i] = column.Field{Name: f.Name.Name, Type: of, Nullable: !f.NotNull}
			if f.Comment != nil {
				fields[i] = coldef.WithMetadata(fields[i], "comment", f.Comment.Value)
			}
		}
		return column.StructOf(fields...), nil
	}
	for first := column.Years; first <= column.Seconds; first++ {
		for last := first; last <= column.Seconds; last++ {
			if t := column.IntervalOf(first, last); t != nil && t.String() == n.Name {
				return t, nil
			}
		}
	}
	return dialect.Spark.Type(n)
}

// A jsonType decodes Spark's JSON, which has more types than Delta's.
type jsonType struct{ *wire.DataType }

func (t *jsonType) UnmarshalJSON(data []byte) error {
	t.DataType = &wire.DataType{}
	if data[0] == '"' {
		t.Unparsed = &wire.UnparsedType{}
		return json.Unmarshal(data, &t.Unparsed.DataTypeString)
	}
	var j struct {
		Type                            string
		ElementType, KeyType, ValueType jsonType
		ContainsNull, ValueContainsNull bool
		Fields                          []struct {
			Name     string
			Type     jsonType
			Nullable bool
			Metadata json.RawMessage
		}
	}
	if err := json.Unmarshal(data, &j); err != nil {
		return err
	}
	switch j.Type {
	case "array":
		t.Array = &wire.ArrayType{ElementType: j.ElementType.DataType, ContainsNull: j.ContainsNull}
	case "map":
		t.Map = &wire.MapType{KeyType: j.KeyType.DataType, ValueType: j.ValueType.DataType}
		t.Map.ValueContainsNull = j.ValueContainsNull
	case "struct":
		t.Struct = &wire.StructType{}
		for _, f := range j.Fields {
			if bytes.Contains(f.Metadata, []byte(`"__COLLATIONS"`)) {
				return errCollation
			}
			t.Struct.Fields = append(t.Struct.Fields, &wire.StructField{
				Name: f.Name, DataType: f.Type.DataType, Nullable: f.Nullable, Metadata: string(f.Metadata),
			})
		}
	default:
		return wire.Unsupported(fmt.Sprintf("the type %q", j.Type), wire.UseSpark)
	}
	return nil
}

// DDL writes columns as StructType.toDDL does.
func DDL(fields []column.Field) string { return fieldsText(fields, " ", ",") }

func fieldsText(fields []column.Field, beforeType, between string) string {
	texts := make([]string, len(fields))
	for i, f := range fields {
		texts[i] = sqltext.PlainName(f.Name) + beforeType + typeText(f.Type)
		if !f.Nullable {
			texts[i] += " NOT NULL"
		}
		if comment := coldef.Metadata(f, "comment"); comment != "" {
			texts[i] += " COMMENT " + syntax.QuoteString(comment, syntax.Spark)
		}
	}
	return strings.Join(texts, between)
}

// NullableText writes a type without NOT NULL and comments, which the types of SQL's expressions do not have.
func NullableText(t *column.Type) string { return typeText(withPlainFields(t)) }

func withPlainFields(t *column.Type) *column.Type {
	if t == nil || t.Primitive() || t.IsVariant() {
		return t
	}
	plain := &column.Type{Kind: t.Kind, Key: withPlainFields(t.Key), Elem: withPlainFields(t.Elem), ContainsNull: true}
	for _, f := range t.Fields {
		plain.Fields = append(plain.Fields, column.Col(f.Name, withPlainFields(f.Type)))
	}
	return plain
}

func typeText(t *column.Type) string {
	switch {
	case t.IsInterval():
		return strings.ToUpper(t.String())
	case t.Primitive() || t.IsVariant():
		return strings.ToUpper(sqltext.TypeName(t))
	case t.Kind == column.KindList:
		return "ARRAY<" + typeText(t.Elem) + ">"
	case t.Kind == column.KindMap:
		return "MAP<" + typeText(t.Key) + ", " + typeText(t.Elem) + ">"
	}
	return "STRUCT<" + fieldsText(t.Fields, ": ", ", ") + ">"
}
