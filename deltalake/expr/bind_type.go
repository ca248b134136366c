package expr

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// sparkTypes and foreignTypes map the names of SQL's types to Delta's. Spark does not know the foreign ones in a CAST.
var (
	sparkTypes   = map[string]string{"tinyint": "byte", "smallint": "short", "real": "float", "numeric": "decimal", "dec": "decimal", "timestamp_ltz": "timestamp"}
	foreignTypes = map[string]string{
		"bool": "boolean", "text": "string", "bytea": "binary", "blob": "binary", "double precision": "double",
		"varchar": "string", "char": "string", "character": "string", "character varying": "string", "char varying": "string",
		"timestamptz": "timestamp", "timestamp with time zone": "timestamp", "timestamp without time zone": "timestamp_ntz",
	}
)

// TypeOf returns the type that t names, by Delta's name or SQL's. varchar(10) is string: its length, like the comments
// and defaults of a struct's fields, belongs to a column's metadata and not to its type. Errors wrap a *syntax.Error.
func TypeOf(t *syntax.Type) (*column.Type, error) {
	switch {
	case t.Key != nil:
		key, err := TypeOf(t.Key)
		if err != nil {
			return nil, err
		}
		value, err := TypeOf(t.Elem)
		if err != nil {
			return nil, err
		}
		return column.MapOf(key, value), nil
	case t.Elem != nil && t.Args == nil && t.Name != "multiset":
		elem, err := TypeOf(t.Elem)
		if err != nil {
			return nil, err
		}
		return column.ListOf(elem), nil
	case t.Fields != nil:
		fields := make([]column.Field, len(t.Fields))
		for i, f := range t.Fields {
			of, err := TypeOf(f.Type)
			if err != nil {
				return nil, err
			}
			fields[i] = column.Field{Name: f.Name.Name, Type: of, Nullable: !f.NotNull}
		}
		return column.StructOf(fields...), nil
	}
	name := cmp.Or(sparkTypes[t.Name], foreignTypes[t.Name], t.Name)
	hasLength := name == "string" && strings.Contains(t.Name, "char") && len(t.Args) == 1 && len(t.Args[0]) <= 9
	if t.Args != nil && !hasLength {
		name += "(" + strings.Join(t.Args, ",") + ")"
	}
	primitive, err := column.ParsePrimitive(name)
	if err != nil {
		name = syntax.Print(t, syntax.DuckDB)
		return nil, errorAt(UnknownType, t.From, name, "type %s is not supported: use boolean, byte, short, int, long, float, double, decimal(p,s), "+
			"string, binary, date, timestamp, timestamp_ntz, array<..>, map<.., ..> or struct<..>", name)
	}
	return primitive, nil
}
