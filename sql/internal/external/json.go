package external

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// jsonReader is reader for JSON. DuckDB only splits the files into records, because it would read each fraction as a
// double. Spark's from_json parses them.
func (e *Reader) jsonReader(
	ctx context.Context, src *FileSource, paths string, partitions []deltalake.Field,
) (before, after string, err error) {
	call := "read_json_objects(" + paths + ", format = 'auto'"
	var structure any
	if err := e.db.Conn.QueryRowContext(ctx,
		"SELECT json_group_structure(json) FROM "+call+", hive_partitioning = false)").Scan(&structure); err != nil {
		return "", "", duck.WithoutLine(e.db.Explain(err))
	}
	record := jsonType(structure)
	record.Fields = slices.DeleteFunc(record.Fields, func(f deltalake.Field) bool { return column.FieldIndex(partitions, f.Name) >= 0 })
	if len(record.Fields) == 0 {
		return "", "", errors.New("the JSON files must hold objects: read others with the format text")
	}
	record = parsedAs(record, deltalake.StructOf(slices.Concat(src.Columns, src.Target)...))
	function := func(name string, args ...syntax.Expr) syntax.Expr {
		return &syntax.Call{Name: syntax.NewName(name), Args: args}
	}
	parse := function("from_json", &syntax.Column{Name: syntax.NewName("json")},
		sqltext.StringNode(sqltext.TypeName(record)),
		function("map", sqltext.StringNode("mode"), sqltext.StringNode("FAILFAST")))
	row := ducksql.Row{Columns: []deltalake.Field{deltalake.Col("json", deltalake.Of(deltalake.KindString))}, SQL: func(string) string { return `CAST("json" AS VARCHAR)` }}
	value, err := e.printer.Assign(ducksql.Assignment{Value: parse, Column: deltalake.Col("record", record)},
		ducksql.Options{Rows: []ducksql.Row{row}})
	return `(SELECT "json".*, * EXCLUDE ("json") FROM (SELECT * REPLACE (` + value + ` AS "json") FROM ` + call, ")))", err
}

// parsedAs returns the type in which JSON values lose nothing on their way to a column. Strings are cast afterwards.
func parsedAs(found, wanted *deltalake.Type) *deltalake.Type {
	switch {
	case found.Kind == deltalake.KindList && wanted.Kind == found.Kind:
		return deltalake.ListOf(parsedAs(found.Elem, wanted.Elem))
	case found.Kind == deltalake.KindStruct && wanted.Kind == found.Kind && !wanted.IsVariant():
		fields := slices.Clone(found.Fields)
		for i, f := range fields {
			if at := column.FieldIndex(wanted.Fields, f.Name); at >= 0 {
				fields[i].Type = parsedAs(f.Type, wanted.Fields[at].Type)
			}
		}
		return deltalake.StructOf(fields...)
	case found.Kind == deltalake.KindString && wanted.Primitive() && wanted.Kind != deltalake.KindDecimal && wanted.Kind != deltalake.KindBinary:
		return found
	}
	return wanted
}

// jsonType returns the type that Spark infers for what json_structure describes. Strings stay strings, whatever they
// look like, and fields are in the order of their names.
func jsonType(structure any) *deltalake.Type {
	switch s := structure.(type) {
	case []any:
		return deltalake.ListOf(jsonType(s[0]))
	case map[string]any:
		t := deltalake.StructOf()
		for _, name := range slices.Sorted(maps.Keys(s)) {
			t.Fields = append(t.Fields, deltalake.Col(name, jsonType(s[name])))
		}
		return t
	}
	switch structure {
	case "BIGINT", "UBIGINT", "HUGEINT":
		return deltalake.Of(deltalake.KindLong)
	case "DOUBLE":
		return deltalake.Of(deltalake.KindDouble)
	case "BOOLEAN":
		return deltalake.Of(deltalake.KindBoolean)
	}
	return deltalake.Of(deltalake.KindString)
}
