package duckscan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
)

// Columns that a scan has besides those of its files.
const (
	rowColumn    = "file_row_number"
	vectorColumn = "weir: vector"
)

func partitionColumn(i int) string { return fmt.Sprint("weir: partition ", i) }

func ident(name string) string   { return syntax.QuoteName(name, syntax.DuckDB) }
func literal(text string) string { return syntax.QuoteString(text, syntax.DuckDB) }

// commas joins the texts of some items.
func commas[T any](items []T, text func(T) string) string {
	out := make([]string, len(items))
	for i, item := range items {
		out[i] = text(item)
	}
	return strings.Join(out, ", ")
}

// noRows returns a query with some columns and no rows.
func noRows(fields []deltalake.Field) string {
	return "SELECT " + commas(fields, func(f deltalake.Field) string {
		return "CAST(NULL AS " + ducksql.TypeName(f.Type) + ") AS " + ident(f.Name)
	}) + " WHERE false"
}

// types returns the struct by which an option of a reader takes the types of columns.
func types(fields []deltalake.Field) string {
	return "{" + commas(fields, func(f deltalake.Field) string { return literal(f.Name) + ": " + literal(ducksql.TypeName(f.Type)) }) + "}"
}

// Query returns the query for the live rows of a table.
func (s *Scanner) Query(ctx context.Context, t *Table) (string, error) {
	var parts []string
	for _, withVector := range []bool{false, true} { // files without one pay nothing for it
		files := slices.DeleteFunc(slices.Clone(t.Files), func(f File) bool { return (f.Vector != "") != withVector })
		if len(files) == 0 {
			continue
		}
		part, err := s.selectFiles(ctx, t, files)
		if err != nil {
			return "", err
		}
		parts = append(parts, part)
	}
	if len(parts) == 0 {
		return noRows(t.Fields), nil
	}
	return strings.Join(parts, " UNION ALL "), nil
}

// selectFiles is Query for files of which all or none have a deletion vector.
func (s *Scanner) selectFiles(ctx context.Context, t *Table, files []File) (query string, err error) {
	inPaths := t.storedFields(t.Partition)
	paths := s.ownPaths(t, files)
	if paths == nil {
		if paths, err = s.linkPaths(ctx, t, files); err != nil {
			return "", err
		}
		for i := range inPaths {
			inPaths[i].Name = partitionColumn(i)
		}
	}
	list, where := "["+commas(paths, literal)+"]", ""
	if files[0].Vector != "" {
		inPaths = append(inPaths, column.Col(vectorColumn, column.Of(column.KindInteger)))
		where = fmt.Sprintf(" WHERE %s(%s, %s)", ident(liveFunction), ident(vectorColumn), rowColumn)
	}
	inFiles := t.storedFields(slices.DeleteFunc(slices.Clone(t.Fields), func(f deltalake.Field) bool { return column.FieldIndex(t.Partition, f.Name) >= 0 }))
	from := reader(list, inPaths)
	found, err := s.columnTypes(ctx, from)
	if err != nil {
		return "", err
	}
	if where != "" && found[rowColumn] != "" {
		return "", fmt.Errorf("%w: a column is named %s", ErrUnsupported, rowColumn)
	}
	if err := s.checkMapping(ctx, t, list); err != nil {
		return "", err
	}
	from += where
	if slices.ContainsFunc(inFiles, func(f deltalake.Field) bool {
		return found[strings.ToLower(f.Name)] != compact(ducksql.TypeName(f.Type))
	}) {
		// Files from before a column or a field was added, or from before its type was widened.
		from = "(" + noRows(inFiles) + " UNION ALL BY NAME SELECT * FROM " + from + ")"
	}
	return "SELECT " + commas(t.Fields, func(f deltalake.Field) string {
		if i := column.FieldIndex(t.Partition, f.Name); i >= 0 {
			return ident(inPaths[i].Name) + " AS " + ident(f.Name)
		}
		if t.Untyped {
			return strictCast(f, found[strings.ToLower(f.Name)]) + " AS " + ident(f.Name)
		}
		return t.renamed(ident(t.stored(f)), f.Type) + " AS " + ident(f.Name)
	}) + " FROM " + from, nil
}

// reader returns the call of DuckDB's table function for a list of paths.
func reader(list string, inPaths []deltalake.Field) string {
	hive := "hive_partitioning = false"
	if len(inPaths) > 0 {
		hive = "hive_partitioning = true, hive_types = " + types(inPaths)
	}
	return fmt.Sprintf("read_parquet(%s, union_by_name = true, %s)", list, hive)
}

func compact(typeName string) string { return strings.ReplaceAll(typeName, ", ", ",") }

// columnTypes returns the types that DuckDB finds in the files, by the columns' names in lower case.
func (s *Scanner) columnTypes(ctx context.Context, from string) (map[string]string, error) {
	rows, err := s.conn.QueryContext(ctx, "SELECT * FROM "+from+" LIMIT 0")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	found := map[string]string{}
	for _, c := range columns {
		found[strings.ToLower(c.Name())] = compact(c.DatabaseTypeName())
	}
	return found, err
}
