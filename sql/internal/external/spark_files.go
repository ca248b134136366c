package external

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// This file is read_files with reader => 'spark', which has the defaults and options of Spark's DataFrameReader.

// sparkTextLifetime is for how many statements an unused copy of files stays. A script uses its DataFrames in turns.
const sparkTextLifetime = 200

// fileNumber is a column that is constant in each file, as a partition column is. It counts from 1.
var fileNumber = deltalake.Col("weir: file", deltalake.Of(deltalake.KindInteger))

// sparkOptions have their names in lower case.
type sparkOptions map[string]string

func (o sparkOptions) has(name string) bool { return strings.EqualFold(o[name], "true") }

// remove deletes some options, whose names are separated by blanks.
func (o sparkOptions) remove(names string) {
	for name := range strings.FieldsSeq(names) {
		delete(o, name)
	}
}

// refuse fails if there is an option.
func (o sparkOptions) refuse(format string) error {
	if len(o) == 0 {
		return nil
	}
	names := strings.Join(slices.Sorted(maps.Keys(o)), ", ")
	return fmt.Errorf("the option %s is not supported for reading %s: remove it", names, format)
}

func noSchema(format string) error {
	return &FileError{"UNABLE_TO_INFER_SCHEMA", "Unable to infer schema for " + format + " without data: declare it"}
}

// A sparkScan is the files of one call.
type sparkScan struct {
	*Reader
	format string
	files  []textFile
	data   []deltalake.Field // the declared columns of the files, or nil; a query replaces them by those that it has
	keys   []deltalake.Field // the partition columns, followed by fileNumber if files have it
}

func (e *Reader) readAsSpark(ctx context.Context, o sparkOptions) (*ducksql.Table, error) {
	for _, name := range []string{"metadata", "mergeschema", "recursivefilelookup", "wholetext"} {
		if value, given := o[name]; given && !column.ContainsFold(sqltext.TrueOrFalse, value) {
			return nil, fmt.Errorf("the option %s is true or false, not %q", name, value)
		}
	}
	var paths []string
	if json.Unmarshal([]byte(cmp.Or(o["otherpaths"], "[]")), &paths) != nil {
		return nil, fmt.Errorf("the option otherPaths is a JSON array of strings, not %q", o["otherpaths"])
	}
	declared, err := declaredColumns(o["schema"])
	if err != nil {
		return nil, err
	}
	declared, paths = Nullable(deltalake.StructOf(declared...)).Fields, slices.Insert(paths, 0, o["path"])
	files, keys, err := e.listAsSpark(ctx, paths, o, declared)
	if err != nil {
		return nil, err
	}
	// Spark reads the largest file first. That decides the order of the rows, and whose header names the columns.
	slices.SortStableFunc(files, func(a, b textFile) int { return cmp.Compare(b.Size, a.Size) })
	s := &sparkScan{e, strings.ToLower(o["format"]), files, without(declared, keys), keys}
	if declared != nil && len(s.data) == 0 {
		return nil, fmt.Errorf("the schema has only partition columns of %s: add a column of the files", files[0].location)
	}
	metadata, merges := o.has("metadata"), o.has("mergeschema")
	o.remove("path otherpaths reader format schema metadata mergeschema " + listOptions)
	if metadata || s.format != "parquet" { // One copy of text files serves queries with and without metadata.
		s.keys = append(slices.Clip(keys), fileNumber)
		for i := range files {
			files[i].Partition = append(files[i].Partition, new(strconv.Itoa(i+1)))
		}
	}
	var query string
	if s.format != "parquet" {
		query, err = s.textQuery(ctx, o)
	} else if err = o.refuse(s.format); err == nil {
		query, err = s.parquetQuery(ctx, sqltext.JSON(paths), merges)
	}
	if err != nil {
		return nil, err
	}
	columns := overlaid(s.data, keys)
	items := sqltext.Casts(columns)
	if metadata {
		if len(without(columns, MetadataColumns())) < len(columns) {
			return nil, fmt.Errorf("the files have a column named one of %q: declare a schema without it",
				coldef.Names(MetadataColumns()))
		}
		columns, items = append(columns, MetadataColumns()...), items+", "+s.metadataItems()
	}
	return &ducksql.Table{From: "(SELECT " + items + " FROM (" + query + "))", Columns: columns}, nil
}

// overlaid returns the columns of files, followed by the partition columns. One that is both keeps its place.
func overlaid(data, keys []deltalake.Field) []deltalake.Field {
	all := slices.Concat(data, without(keys, data))
	for _, key := range keys {
		all[column.FieldIndex(all, key.Name)] = key
	}
	return all
}

// Nullable returns a type as Spark reads it from files: every part may be null, and one without values is an int.
func Nullable(t *deltalake.Type) *deltalake.Type {
	switch {
	case t != nil && t.IsVoid():
		return deltalake.Of(deltalake.KindInteger)
	case t == nil || t.Primitive() || t.IsVariant():
		return t
	}
	plain := &deltalake.Type{Kind: t.Kind, Key: Nullable(t.Key), Elem: Nullable(t.Elem), ContainsNull: t.Elem != nil}
	for _, f := range t.Fields {
		plain.Fields = append(plain.Fields, deltalake.Col(f.Name, Nullable(f.Type)))
	}
	return plain
}

// parquetQuery takes the columns from the first file by name, or with merges from all. id identifies their stores.
func (s *sparkScan) parquetQuery(ctx context.Context, id string, merges bool) (string, error) {
	if err := s.checkTexts(ctx, s.files); err != nil {
		return "", err
	}
	byName := slices.Clone(s.files)
	slices.SortFunc(byName, func(a, b textFile) int { return strings.Compare(a.location, b.location) })
	schema := deltalake.NewSchema(s.data...)
	for i := 0; s.data == nil && i < len(byName) && (i == 0 || merges); i++ {
		found, err := deltalake.ParquetSchema(ctx, byName[i].Store, byName[i].Path, byName[i].Size)
		if err == nil {
			err = schema.Extend(found)
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", byName[i].location, err)
		}
	}
	s.data = Nullable(schema.Struct()).Fields
	if s.data == nil {
		return "", noSchema("Parquet")
	}
	if i := slices.IndexFunc(s.data, duck.HasVariant); i >= 0 {
		return "", fmt.Errorf("column %s has a variant, which needs a Delta table: leave it out of the schema",
			s.data[i].Name)
	}
	t := &duckscan.Table{ID: id, Fields: overlaid(s.data, s.keys), Partition: s.keys, Untyped: true}
	for _, f := range s.files {
		t.Files = append(t.Files, f.File)
	}
	s.db.Scanner.Begin(ctx)
	query, err := s.db.Scanner.Query(ctx, t)
	return query, s.db.Explain(err)
}

// textQuery decodes the files, or finds the copy of an earlier statement.
func (s *sparkScan) textQuery(ctx context.Context, o sparkOptions) (string, error) {
	text, err := NewSparkText(s.printer.Settings, s.format, o)
	if err != nil {
		return "", err
	}
	if len(s.files) == 0 {
		if s.data, err = text.Columns(ctx, s.data); err != nil {
			return "", err
		}
		return s.db.Scanner.Query(ctx, &duckscan.Table{Fields: overlaid(s.data, s.keys)})
	}
	inPaths, renamed := slices.Clone(s.keys), "" // A file may have a column with the name of a partition column.
	for i, key := range s.keys {
		inPaths[i].Name = fmt.Sprint("weir: partition ", i)
		renamed += sqltext.Ident(inPaths[i].Name) + " AS " + sqltext.Ident(key.Name) + ", "
	}
	d, err := s.decode(ctx, s.files, inPaths, []any{"spark", s.format, o, s.data}, func() (*textPlan, error) {
		var inputs []Texts
		var current string // the file in which inference has failed
		for _, f := range s.files {
			inputs = append(inputs, func(yield func(string, error) bool) {
				current = f.location + ": "
				text.file(f.local)(yield)
			})
		}
		fields, err := text.Columns(ctx, s.data, inputs...)
		if err != nil {
			return nil, fmt.Errorf("%s%w", current, err)
		}
		read := func(ctx context.Context, path string, yield func(*deltalake.Batch) bool) error {
			return text.Decode(ctx, fields, text.file(path), yield)
		}
		return &textPlan{fields: fields, binary: read}, nil
	})
	if err != nil {
		return "", err
	}
	d.lifetime, s.data = sparkTextLifetime, d.fields[:len(d.fields)-len(inPaths)]
	items := strings.TrimSuffix(renamed+sqltext.Casts(without(s.data, s.keys)), ", ")
	return "SELECT " + items + " FROM (" + d.query() + ")", nil
}

// MetadataColumns are those that the option metadata adds. They have the names that Spark shows for their values.
func MetadataColumns() []deltalake.Field {
	long := deltalake.Of(deltalake.KindLong)
	return []deltalake.Field{{Name: "input_file_name()", Type: stringType}, {Name: "_metadata", Type: deltalake.StructOf(
		deltalake.Field{Name: "file_path", Type: stringType},
		deltalake.Field{Name: "file_name", Type: stringType},
		deltalake.Field{Name: "file_size", Type: long},
		deltalake.Field{Name: "file_block_start", Type: long},
		deltalake.Field{Name: "file_block_length", Type: long},
		deltalake.Field{Name: "file_modification_time", Type: deltalake.Of(deltalake.KindTimestamp)},
	)}}
}

// uriEscapes undoes the escapes that Go makes in a path, and Java does not.
var uriEscapes = strings.NewReplacer("%28", "(", "%29", ")", "%21", "!", "%27", "'", "%2A", "*")

// metadataItems returns the SQL for MetadataColumns.
func (s *sparkScan) metadataItems() string {
	var names, structs []string
	for _, f := range s.files {
		uri := uriEscapes.Replace((&url.URL{Path: f.location}).EscapedPath())
		if rest, ok := strings.CutPrefix(uri, "s3://"); ok {
			uri = "s3a://" + rest
		}
		name := uri
		if path.IsAbs(uri) {
			name, uri = "file://"+uri, "file:"+uri
		}
		names = append(names, sqltext.Literal(name))
		structs = append(structs, fmt.Sprintf("row(%s, %s, %d, 0, %[3]d, epoch_ms(%d))",
			sqltext.Literal(uri), sqltext.Literal(path.Base(uri)), f.Size, f.Modified/1e6))
	}
	var items []string
	for i, values := range [][]string{names, structs} {
		c := MetadataColumns()[i]
		list := sqltext.Cast("["+strings.Join(values, ", ")+"]", deltalake.ListOf(c.Type))
		items = append(items, list+"["+sqltext.Ident(fileNumber.Name)+"] AS "+sqltext.Ident(c.Name))
	}
	return strings.Join(items, ", ")
}
