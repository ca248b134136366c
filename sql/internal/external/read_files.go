package external

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// formatsByExtension has the formats whose files have other extensions than their names.
var formatsByExtension = map[string]string{
	"tsv": "csv", "xlsx": "csv", "jsonl": "json", "ndjson": "json", "txt": "text",
}

var compressionExtension = regexp.MustCompile(`\.(gz|zst|bz2)$`)

// ReadFiles returns the rows of a call of read_files. It detects the form of CSV files as a flow does.
func (e *Reader) ReadFiles(ctx context.Context, call stmt.Ref) (*ducksql.Table, error) {
	args := call.FileArguments()
	if strings.EqualFold(args["reader"], "spark") {
		return e.readAsSpark(ctx, args)
	}
	l, err := e.listSome(ctx, args["path"])
	if err != nil {
		return nil, err
	}
	format, schema := strings.ToLower(args["format"]), args["schema"]
	if format == "" {
		if format, err = l.format(); err != nil {
			return nil, err
		}
	}
	delete(args, "format")
	delete(args, "schema")
	var options []syntax.Property
	if format == "csv" {
		options = []syntax.Property{{Key: "header", Value: "true"}, {Key: "inferSchema", Value: "true"}}
	}
	for _, key := range slices.Sorted(maps.Keys(args)) {
		options = append(options, syntax.Property{Key: key, Value: args[key]})
	}
	src, err := NewFileSource(format, "", options)
	if err != nil {
		return nil, err
	}
	src.detects, src.anyHeader = true, args["header"] != "" && schema == ""
	if src.Columns, err = declaredColumns(schema); err != nil {
		return nil, err
	}
	return e.ReadList(ctx, src, l)
}

// declaredColumns reads the argument schema, which may be empty.
func declaredColumns(schema string) (fields []deltalake.Field, err error) {
	if schema == "" {
		return nil, nil
	}
	f := stmt.New(schema, "")
	f.Spark = true
	columns, err := syntax.ParseColumns(schema, syntax.Spark)
	if err == nil {
		fields, err = f.DeclaredFields(columns)
	}
	if err != nil {
		return nil, fmt.Errorf("the schema of %s: %w", stmt.FilesFunction, err)
	}
	return fields, nil
}

// format returns the format that the extensions of all files name.
func (l *FileList) format() (format string, err error) {
	for _, f := range l.Files {
		own := strings.TrimPrefix(path.Ext(compressionExtension.ReplaceAllString(strings.ToLower(f.Path), "")), ".")
		own = cmp.Or(formatsByExtension[own], own)
		if fileOptions[own] == nil || format != "" && own != format {
			return "", fmt.Errorf("the names of the files in %s do not show one format: name it, as in format => 'csv'", l.Root)
		}
		format = own
	}
	return format, nil
}
