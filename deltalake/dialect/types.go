package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

var (
	boolean, integer, bigint = column.Of(column.KindBoolean), column.Of(column.KindInteger),
		column.Of(column.KindLong)
	float, double                 = column.Of(column.KindFloat), column.Of(column.KindDouble)
	text, binary                  = column.Of(column.KindString), column.Of(column.KindBinary)
	date, timestamp, timestampNTZ = column.Of(column.KindDate), column.Of(column.KindTimestamp),
		column.Of(column.KindTimestampNTZ)
	tinyint, texts, variant = column.Of(column.KindByte), column.ListOf(text), column.VariantType()
)

// Type returns the type that a definition or a cast names. Lengths and the precision of timestamps are not part of it.
func (d Dialect) Type(t *syntax.Type) (*column.Type, error) { return Scope{Dialect: d}.Type(t) }

// Type is Dialect.Type in the scope's time zone. In UTC, Flink's TIMESTAMP and TIMESTAMP_LTZ have the same values and
// are one type.
func (s Scope) Type(t *syntax.Type) (*column.Type, error) {
	return expr.TypeOf(syntax.Rewrite(t, func(n syntax.Node) syntax.Node {
		t, ok := n.(*syntax.Type)
		if !ok {
			return n
		}
		if t.Name == "timestamp" && s.plainTimestamp() == timestampNTZ {
			t.Name = "timestamp_ntz"
		}
		switch {
		case t.Name == "varchar" && len(t.Args) == 1 && t.Args[0] == "2147483647": // as Flink prints STRING
			t.Name, t.Args = "string", nil
		case t.Name == "multiset":
			t.Name, t.Key, t.Elem = "map", t.Elem, &syntax.Type{Name: "int"}
		case t.Name == "bytes" || t.Name == "binary" || t.Name == "varbinary":
			t.Name, t.Args = "binary", nil
		case strings.HasPrefix(t.Name, "timestamp") && len(t.Args) == 1 && len(t.Args[0]) == 1:
			t.Args = nil
		case t.Name == "decimal" || t.Name == "dec" || t.Name == "numeric":
			t.Args = append(t.Args, []string{"10", "0"}[min(len(t.Args), 2):]...)
		}
		return t
	}))
}

// TypeName returns the name of a type in SQL, for messages.
func TypeName(t *column.Type) string { return typeName(t) }

func typeName(t *column.Type) string {
	if t.IsVoid() {
		return "NULL"
	}
	names := map[string]string{"byte": "TINYINT", "short": "SMALLINT", "integer": "INT", "long": "BIGINT"}
	return cmp.Or(names[t.String()], strings.ToUpper(t.String()))
}

func isInteger(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindLong && !t.IsInterval()
}

func isFloating(t *column.Type) bool {
	return t.Kind == column.KindFloat || t.Kind == column.KindDouble
}
func isDecimal(t *column.Type) bool { return t.Kind == column.KindDecimal }
func isNumber(t *column.Type) bool  { return isInteger(t) || isFloating(t) || isDecimal(t) }
func isText(t *column.Type) bool    { return t.Kind == column.KindString }
func isBoolean(t *column.Type) bool { return t.Kind == column.KindBoolean && !t.IsVoid() }
func isDate(t *column.Type) bool    { return t.Kind == column.KindDate }
func isMoment(t *column.Type) bool  { return isDate(t) || isTimestamp(t) }

func isTimestamp(t *column.Type) bool {
	return t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ
}

// asDecimal returns the decimal type of an integer or a decimal.
func (d Dialect) asDecimal(t *column.Type) *column.Type {
	switch {
	case isDecimal(t):
		return t
	case t.Kind == column.KindLong && d.Rules().flinkTypes:
		return column.DecimalOf(19, 0)
	}
	return column.DecimalOf([...]int{column.KindByte: 3, column.KindShort: 5, column.KindInteger: 10,
		column.KindLong: 20}[t.Kind], 0)
}

// CommonType returns the type of a result that has values of both types, as in CASE and UNION. It returns nil if the
// types are unrelated.
func (d Dialect) CommonType(a, b *column.Type) *column.Type {
	switch {
	case a.IsVoid():
		return b
	case b.IsVoid() || a.Equal(b):
		return a
	case isNumber(a) && isNumber(b):
		return d.commonNumber(a, b)
	case isMoment(a) && isMoment(b):
		if a.Kind == column.KindTimestamp || b.Kind == column.KindTimestamp {
			return timestamp
		}
		return timestampNTZ
	case a.IsInterval() && b.IsInterval():
		return expr.CommonType(a, b)
	}
	return commonNested(a, b, d.CommonType)
}

// commonNested returns the array, map or struct whose parts have the common types of those of two others, or nil.
func commonNested(a, b *column.Type, common func(a, b *column.Type) *column.Type) *column.Type {
	if a.Primitive() || a.Kind != b.Kind || a.IsVariant() || b.IsVariant() || len(a.Fields) != len(b.Fields) {
		return nil
	}
	parts, others := partsOf(a), partsOf(b)
	for i := range parts {
		parts[i] = common(parts[i], others[i])
		if parts[i] == nil {
			return nil
		}
	}
	switch a.Kind {
	case column.KindList:
		return column.ListOf(parts[0])
	case column.KindMap:
		return column.MapOf(parts[0], parts[1])
	}
	t := column.StructOf()
	for i, f := range a.Fields {
		t.Fields = append(t.Fields, column.Col(f.Name, parts[i]))
	}
	return t
}

// partsOf returns the types within an array, a map or a struct.
func partsOf(t *column.Type) (parts []*column.Type) {
	for _, part := range []*column.Type{t.Key, t.Elem} {
		if part != nil {
			parts = append(parts, part)
		}
	}
	for _, f := range t.Fields {
		parts = append(parts, f.Type)
	}
	return parts
}

func (d Dialect) commonNumber(a, b *column.Type) *column.Type {
	if a.Kind > b.Kind {
		a, b = b, a
	}
	switch {
	case isInteger(b), a.Kind == column.KindFloat && b.Kind == column.KindFloat, d.Rules().flinkTypes && isInteger(a) &&
		b.Kind == column.KindFloat:
		return b
	case isFloating(a) || isFloating(b):
		return double
	}
	a = d.asDecimal(a)
	whole := max(a.Precision-a.Scale, b.Precision-b.Scale)
	scale := min(max(a.Scale, b.Scale), column.MaxPrecision-whole)
	return column.DecimalOf(whole+scale, scale)
}

// unify casts values to their common type.
func (b *binder) unify(what string, values ...value) ([]value, *column.Type) {
	t := column.VoidType()
	if b.NonANSI && slices.ContainsFunc(values, func(v value) bool { return isText(v.t) }) {
		t = text // also for two other types that have nothing in common
	}
	for _, v := range values {
		common := b.commonType(t, v.t)
		if common == nil {
			b.fail(v.at, TypeMismatch, "%s cannot combine %s and %s: cast one of them", what, typeName(t), typeName(v.t))
		}
		t = common
	}
	unified := make([]value, len(values))
	for i, v := range values {
		unified[i] = b.cast(v, t, false)
	}
	return unified, t
}

// sparkTypeName returns the name of a type as typeof has it.
func sparkTypeName(t *column.Type) string {
	switch {
	case t.IsVoid():
		return "void"
	case t.Primitive() || t.IsVariant():
		return strings.ToLower(typeName(t))
	}
	var parts []string
	for i, part := range partsOf(t) {
		parts = append(parts, sparkTypeName(part))
		if t.Fields != nil {
			parts[i] = t.Fields[i].Name + ":" + parts[i]
		}
	}
	return map[column.Kind]string{column.KindList: "array<", column.KindMap: "map<",
		column.KindStruct: "struct<"}[t.Kind] + strings.Join(parts, ",") + ">"
}

func isBytes(t *column.Type) bool { return t.Kind == column.KindString || t.Kind == column.KindBinary }
