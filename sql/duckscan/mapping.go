package duckscan

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// stored returns the name of a column or field in the files.
func (t *Table) stored(f deltalake.Field) string {
	name, _ := f.Physical(t.Mapping != "")
	return name
}

// storedFields returns a copy of some fields with the names that they have in the files, at every level.
func (t *Table) storedFields(fields []deltalake.Field) (out []deltalake.Field) {
	for _, f := range fields {
		out = append(out, column.Col(t.stored(f), t.storedType(f.Type)))
	}
	return out
}

func (t *Table) storedType(of *column.Type) *column.Type {
	if !hasFields(of) {
		return of
	}
	stored := *of
	stored.Fields, stored.Elem, stored.Key = t.storedFields(of.Fields), t.storedType(of.Elem), t.storedType(of.Key)
	return &stored
}

func hasFields(of *column.Type) bool {
	return of != nil && !of.IsVariant() && (of.Kind == column.KindStruct || hasFields(of.Elem) || hasFields(of.Key))
}

// renamed returns the expression that gives a stored value the fields of the table, and leaves out dropped ones.
func (t *Table) renamed(value string, of *column.Type) string {
	switch {
	case t.Mapping == "" || !hasFields(of):
		return value
	case of.Kind == column.KindList:
		return fmt.Sprintf("list_transform(%s, lambda e: %s)", value, t.renamed("e", of.Elem))
	case of.Kind == column.KindMap:
		return fmt.Sprintf("map_from_entries(list_transform(map_entries(%s), lambda e: {'key': %s, 'value': %s}))",
			value, t.renamed("e['key']", of.Key), t.renamed("e['value']", of.Elem))
	}
	return fmt.Sprintf("CASE WHEN %s IS NOT NULL THEN {%s} END", value, commas(of.Fields, func(f deltalake.Field) string {
		return literal(f.Name) + ": " + t.renamed(value+"["+literal(t.stored(f))+"]", f.Type)
	}))
}

// allFields returns the fields within a type, at every level.
func allFields(of *column.Type) (all []deltalake.Field) {
	if !hasFields(of) {
		return nil
	}
	for _, f := range of.Fields {
		all = append(append(all, f), allFields(f.Type)...)
	}
	return append(append(all, allFields(of.Elem)...), allFields(of.Key)...)
}

// checkMapping refuses the files of a mapped table that only package deltalake reads correctly: those whose names
// disagree with their field ids, and those that Spark wrote in the Julian calendar.
func (s *Scanner) checkMapping(ctx context.Context, t *Table, list string) error {
	if t.Mapping == "" {
		return nil
	}
	query := fmt.Sprintf("SELECT 1 FROM parquet_kv_metadata(%s) WHERE starts_with(CAST(key AS VARCHAR), 'org.apache.spark.legacy')"+
		" OR key = 'org.apache.spark.version' AND value < '3.1'", list)
	if t.Mapping == "id" {
		ids := commas(allFields(column.StructOf(t.Fields...)), func(f deltalake.Field) string {
			name, id := f.Physical(true)
			return fmt.Sprintf("(%s, %d)", literal(name), id)
		})
		query += fmt.Sprintf(` UNION ALL SELECT 1 FROM parquet_schema(%s) s
			LEFT JOIN (VALUES %s) by_id(name, id) ON by_id.id = s.field_id LEFT JOIN (VALUES %[2]s) by_name(name, id) ON by_name.name = s.name
			GROUP BY file_name HAVING count(field_id) = 0 OR bool_or(by_id.id IS DISTINCT FROM by_name.id)`, list, ids)
	}
	var misread bool
	if err := s.conn.QueryRowContext(ctx, "SELECT EXISTS ("+query+")").Scan(&misread); err != nil || !misread {
		return err
	}
	return ErrUnsupported
}
