package connect

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

func fileArgument(name, value string) syntax.Expr {
	return &syntax.NamedArg{Name: syntax.NewName(name)[0], Value: sqltext.StringNode(value)}
}

var sparkReader, withMetadata = fileArgument("reader", "spark"), fileArgument("metadata", "true")

// readFiles is load for Parquet, CSV, JSON and text. SQL checks the options.
func (r *request) readFiles(format string, paths []string, schema string, o ioOptions) (_ *frames.Source, err error) {
	paths = slices.Clone(paths)
	for i := range paths {
		if paths[i], err = r.location(paths[i]); err != nil {
			return nil, err
		}
	}
	if base := o["basepath"]; base != "" {
		if o["basepath"], err = r.location(base); err != nil {
			return nil, err
		}
	}
	args := []syntax.Expr{sqltext.StringNode(paths[0]), sparkReader, fileArgument("format", format)}
	if len(paths) > 1 {
		args = append(args, fileArgument("otherPaths", sqltext.JSON(paths[1:])))
	}
	if schema != "" {
		fields, err := readerSchema(frames.ParseType(schema))
		if err != nil {
			return nil, err
		}
		args = append(args, fileArgument("schema", frames.DDL(fields)))
	}
	if merges := r.config.given()[parquetMergeSetting]; merges != "" {
		o["mergeschema"] = cmp.Or(o["mergeschema"], merges)
	}
	o.renameCharset()
	for _, name := range slices.Sorted(maps.Keys(o)) {
		args = append(args, fileArgument(name, o[name]))
	}
	return &frames.Source{
		Table: &syntax.TableFunc{Call: &syntax.Call{Name: syntax.Name{{Name: stmt.FilesFunction}}, Args: args}},
		Files: &frames.FileColumns{Fields: external.MetadataColumns(), Argument: withMetadata},
	}, nil
}

const parquetMergeSetting = "spark.sql.parquet.mergeSchema"

// renameCharset gives the option charset the name that SQL knows.
func (o ioOptions) renameCharset() {
	if charset := o.take("charset"); charset != "" {
		o["encoding"] = cmp.Or(o["encoding"], charset)
	}
}

// readerSchema returns the columns of a reader's schema, which may all be null.
func readerSchema(t *column.Type, err error) ([]column.Field, error) {
	if err != nil {
		return nil, err
	}
	if len(t.Fields) == 0 || t.IsVariant() {
		return nil, wire.Analysisf("INVALID_SCHEMA_TYPE_NON_STRUCT", "a reader's schema needs columns, and this is %s", t)
	}
	return external.Nullable(t).Fields, nil
}

// parse is spark.read.json or csv of a DataFrame of strings.
func (r *request) parse(m *wire.Parse) (*frames.Source, error) {
	format := map[wire.ParseFormat]string{wire.ParseCSV: "csv", wire.ParseJSON: "json"}[m.Format]
	if format == "" {
		return nil, wire.Unsupported("spark.read.xml", "call from_xml")
	}
	input, err := r.batchFrame(m.Input)
	if err != nil {
		return nil, err
	}
	if len(input.Fields) != 1 || input.Fields[0].Type.Kind != column.KindString {
		return nil, wire.Analysisf("", "spark.read.%s takes a DataFrame of one string column", format)
	}
	names, err := r.Resolver()
	if err != nil {
		return nil, err
	}
	o, err := r.readerOptions("read", format, m.Options)
	if err != nil {
		return nil, err
	}
	o.renameCharset()
	text, err := external.NewSparkText(names.Scope.Settings, format, o)
	var fields []column.Field
	if err == nil && m.Schema != nil {
		fields, err = readerSchema(frames.Type(m.Schema))
	}
	if err == nil {
		fields, err = text.Columns(r.ctx, fields, r.textsOf(input.Query))
	}
	if err != nil {
		return nil, err
	}
	source, err := r.fetchedSource(wire.Marshal(m), fields, func(r *request, yield func(*column.Batch) bool) error {
		return text.Decode(r.ctx, fields, r.textsOf(input.Query), yield)
	})
	if err == nil {
		r.lifetimes.hold(namesIn(source.Table)[0], namesIn(input.Query)...)
	}
	return source, err
}

// textsOf runs a query of one string column. A null is empty.
func (r *request) textsOf(q *syntax.Query) external.Texts {
	return func(yield func(string, error) bool) {
		out, err := r.run(q)
		if err != nil {
			yield("", err)
			return
		}
		defer out.Close()
		for b, err := range out.Batches(r.ctx) {
			if err != nil {
				yield("", err)
				return
			}
			for i := range b.Len {
				if !yield(b.Columns[0].StringAt(i), nil) {
					return
				}
			}
		}
	}
}

// inputFiles is DataFrame.inputFiles. It leaves out files without rows.
func (r *request) inputFiles(f *frames.Frame) (files []string, err error) {
	var scans []*syntax.Call
	syntax.Walk(f.Query, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.TableName:
			if !hasAnyPrefix(n.Name[0].Name, ownPrefix) {
				err = wire.Unsupported("inputFiles of a table", "take their number and size from DESCRIBE DETAIL")
			}
		case *syntax.TableFunc:
			if sqltext.NameKey(n.Call.Name) == stmt.FilesFunction {
				scans = append(scans, n.Call)
			}
		}
		return true
	})
	for _, scan := range scans {
		args := slices.DeleteFunc(slices.Clone(scan.Args), func(x syntax.Expr) bool {
			return sqltext.Print(x) == sqltext.Print(withMetadata)
		})
		names := &syntax.Select{
			Distinct: true,
			Items:    []*syntax.SelectItem{{X: &syntax.Column{Name: syntax.NewName(external.MetadataColumns()[0].Name)}}},
			From:     []syntax.Table{&syntax.TableFunc{Call: &syntax.Call{Name: scan.Name, Args: append(args, withMetadata)}}},
		}
		for name, failure := range r.textsOf(&syntax.Query{Body: names}) {
			files, err = append(files, name), cmp.Or(err, failure)
		}
	}
	slices.Sort(files)
	return slices.Compact(files), err
}
