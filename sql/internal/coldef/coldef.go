package coldef

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// The keys of a column's metadata.
const (
	DefaultKey   = "CURRENT_DEFAULT"
	GeneratedKey = "delta.generationExpression"
	identityKey  = "delta.identity.start"
	typeKey      = "weir.type" // a declared type that Delta lacks
)

// DefaultsFeature is the table feature that column defaults need.
const DefaultsFeature = "allowColumnDefaults"

// ErrNoDefaults refuses a default in a table without DefaultsFeature.
var ErrNoDefaults = errors.New("in Spark's dialect a column default needs its table feature: set the table property 'delta.feature." + DefaultsFeature + "' = 'supported'")

// IsComputed reports whether the table gives a column its values.
func IsComputed(c deltalake.Field) bool {
	return c.Metadata[GeneratedKey] != nil || c.Metadata[identityKey] != nil
}

// HasDefault reports whether a column has a default.
func HasDefault(c deltalake.Field) bool { return c.Metadata[DefaultKey] != nil }

// AsUUID returns a string column that was declared as uuid.
func AsUUID(c deltalake.Field) deltalake.Field { return WithMetadata(c, typeKey, "uuid") }

// IsUUID reports whether a column comes from AsUUID.
func IsUUID(c deltalake.Field) bool {
	return c.Metadata[typeKey] != nil && Metadata(c, typeKey) == "uuid"
}

// Normalized returns DuckDB's SQL for a value as a column stores it. A uuid has many spellings, and is stored in the
// one that it is usually looked up by: in lower case, with hyphens.
func Normalized(c deltalake.Field, value string) string {
	if !IsUUID(c) {
		return value
	}
	return "CAST(CAST(" + value + " AS UUID) AS VARCHAR)"
}

// Metadata returns a text of a column's metadata.
func Metadata(f deltalake.Field, key string) (text string) {
	if json.Unmarshal(f.Metadata[key], &text) != nil {
		return strings.Trim(string(f.Metadata[key]), `"`)
	}
	return text
}

// WithMetadata returns a column with a text in its metadata.
func WithMetadata(c deltalake.Field, key, text string) deltalake.Field {
	old := c.Metadata
	c.Metadata = map[string]json.RawMessage{}
	maps.Copy(c.Metadata, old)
	c.Metadata[key] = json.RawMessage(sqltext.JSON(text))
	return c
}

// TypeText writes the type of a column: of one that bounds a text's length, what Spark calls it.
func TypeText(f deltalake.Field) string {
	return cmp.Or(Metadata(f, "__CHAR_VARCHAR_TYPE_STRING"), sqltext.TypeName(f.Type))
}

// Definition writes a column as CREATE TABLE takes it.
func Definition(f deltalake.Field, d syntax.Dialect) string {
	text := sqltext.PlainName(f.Name) + " " + TypeText(f)
	if !f.Nullable {
		text += " NOT NULL"
	}
	if c := Metadata(f, "comment"); c != "" {
		text += " COMMENT " + syntax.QuoteString(c, d)
	}
	switch {
	case f.Metadata["CURRENT_DEFAULT"] != nil:
		text += " DEFAULT " + Metadata(f, "CURRENT_DEFAULT")
	case f.Metadata["delta.generationExpression"] != nil:
		text += " GENERATED ALWAYS AS (" + Metadata(f, "delta.generationExpression") + ")"
	case f.Metadata["delta.identity.start"] != nil:
		how := "ALWAYS"
		if Metadata(f, "delta.identity.allowExplicitInsert") == "true" {
			how = "BY DEFAULT"
		}
		text += fmt.Sprintf(" GENERATED %s AS IDENTITY (START WITH %s INCREMENT BY %s)",
			how, Metadata(f, "delta.identity.start"), Metadata(f, "delta.identity.step"))
	}
	return text
}

// Storable refuses the columns whose types exist only in queries.
func Storable(fields []deltalake.Field) error {
	var onlyInQueries func(t *deltalake.Type) bool
	onlyInQueries = func(t *deltalake.Type) bool {
		return t != nil && (t.IsVoid() || t.IsInterval() || onlyInQueries(t.Key) || onlyInQueries(t.Elem) ||
			Storable(t.Fields) != nil)
	}
	for _, f := range fields {
		if onlyInQueries(f.Type) {
			return fmt.Errorf("column %s has the type %s, which cannot be stored: cast it to another", f.Name, f.Type)
		}
	}
	return nil
}

// Names returns the names of some columns.
func Names(fields []deltalake.Field) (names []string) {
	for _, f := range fields {
		names = append(names, f.Name)
	}
	return names
}

// Find returns the column of a name, in any letter case. Its error suggests what may be meant.
func Find(fields []deltalake.Field, name string) (deltalake.Field, error) {
	i := slices.IndexFunc(fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, name) })
	if i < 0 {
		names := Names(fields)
		if near := dataflow.Nearest(name, names); near != "" {
			return deltalake.Field{}, sqltext.Mistakef("UNRESOLVED_COLUMN.WITH_SUGGESTION",
				"the table has no column %s: did you mean %s?", name, near)
		}
		return deltalake.Field{}, sqltext.Mistakef("UNRESOLVED_COLUMN.WITH_SUGGESTION",
			"the table has no column %s: it has %s", name, strings.Join(names, ", "))
	}
	return fields[i], nil
}
