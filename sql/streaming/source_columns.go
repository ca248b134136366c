package streaming

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// metadataNames has Weir's names for those of Flink's.
var metadataNames = map[string]string{
	"file.path": "file", "file.size": "size", "file.modification-time": "modified",
	"op_ts": spec.CommitTime, "source.timestamp": spec.CommitTime, "value.source.timestamp": spec.CommitTime,
}

// derivedMetadata has the strings in Flink's metadata that are computed from a string in Weir's.
var derivedMetadata = map[string]struct{ from, formula string }{
	"file.name":             {"file", "substring_index(a, '/', -1)"},
	"row_kind":              {spec.Operation, "CASE a WHEN 'insert' THEN '+I' WHEN 'update' THEN '+U' ELSE '-D' END"},
	"value.source.database": {spec.ChangeSource, "get_json_object(a, '$.db')"},
	"value.source.schema":   {spec.ChangeSource, "get_json_object(a, '$.schema')"},
	"value.source.table":    {spec.ChangeSource, "get_json_object(a, '$.table')"},
}

func metadataKey(def *syntax.ColumnDef) string {
	if def.Metadata.Key != nil {
		return def.Metadata.Key.Value
	}
	return def.Name.Name
}

func isTimestamp(t *column.Type) bool {
	return t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ
}

// sourceColumns gives the columns of read the types in which the source has them. It returns the projection of read to
// the declared types.
func (c *compiler) sourceColumns(t *table, e *endpoint, read *column.Schema) (p plan.Project) {
	for _, def := range t.Syntax.Columns {
		if def.Computed != nil {
			continue
		}
		f, value := &read.Fields[len(p.Columns)], plan.Col(def.Name.Name)
		if def.Metadata != nil {
			value = c.metadataValue(t, e, def, f)
		} else if formula := e.mysqlConversion(t, *f); formula != "" {
			value, f.Type = c.fromText(def, formula), column.Of(column.KindString)
		}
		p.Columns = append(p.Columns, plan.Column{Name: f.Name, Value: value})
	}
	return p
}

// fromText binds a formula whose argument is a column that is read as a string.
func (c *compiler) fromText(def *syntax.ColumnDef, formula string) *expr.Expr {
	text := column.Col(def.Name.Name, column.Of(column.KindString))
	return c.formula(def, formula, &plan.Node{Schema: column.NewSchema(text)}, text.Name)
}

// metadataValue asks the source for the metadata of a column, gives f its type, and returns the column's value.
func (c *compiler) metadataValue(t *table, e *endpoint, def *syntax.ColumnDef, f *column.Field) *expr.Expr {
	var names []string
	for _, m := range t.source.Metadata {
		names = append(names, m.Name)
	}
	key, value := metadataKey(def), plan.Col(def.Name.Name)
	i := slices.Index(names, key)
	if i < 0 {
		i = slices.Index(names, cmp.Or(metadataNames[key], derivedMetadata[key].from))
	}
	switch {
	case names == nil:
		c.fail(def.Metadata, BadOption, "the connector %s has no metadata", t.connector)
	case i < 0, key == "row_kind" && names[i] != key && !t.flavor.captures:
		c.fail(def.Metadata, BadOption, "the connector %s has no metadata '%s': %s",
			t.connector, key, suggestion(key, names))
	case names[i] == derivedMetadata[key].from:
		value = c.fromText(def, derivedMetadata[key].formula)
	}
	e.set(e.values, spec.MetadataOption+"."+f.Name, nil, names[i])
	if own := t.source.Metadata[i].Type; !own.Equal(f.Type) && !(isTimestamp(own) && isTimestamp(f.Type)) {
		converted, err := c.scope.Convert(def, value, own, f.Type)
		c.check(def, err)
		value, f.Type = converted, own
	}
	f.Nullable = true
	return value
}

// mysqlBoolean converts a TINYINT, which is what MySQL calls BOOLEAN, or a BIT(1), which records have in base64.
const mysqlBoolean = `CASE WHEN a IN ('AA==', chr(0)) THEN false WHEN a IN ('AQ==', chr(1)) THEN true
	WHEN try_cast(a AS BIGINT) <> 0 THEN true ELSE CAST(a AS BOOLEAN) END`

// mysqlConversion returns the formula that makes Flink's value of the text of a MySQL column, or "" if none is needed.
func (e *endpoint) mysqlConversion(t *table, f column.Field) string {
	switch {
	case t.flavor.connector != "mysql" || t.connector == "mysql":
	case f.Type.Kind == column.KindBoolean:
		return mysqlBoolean
	case e.serverZone != "" && t.recorded[column.FieldIndex(t.recorded, f.Name)].Type.Kind == column.KindTimestampNTZ:
		// A TIMESTAMP is an instant, which Flink shows in the server's zone. A DATETIME has no Z, and stays as it is.
		return fmt.Sprintf("CAST(IF(a LIKE '%%Z', from_utc_timestamp(%[1]s, %s), %[1]s) AS %[3]s)",
			"CAST(a AS TIMESTAMP)", syntax.QuoteString(e.serverZone, syntax.Spark), f.Type)
	}
	return ""
}
