package driver

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/textfile"
)

// The limits of the sample from which columns are inferred.
const (
	sampleFiles   = 50
	sampleBytes   = 256 << 20 // of all files, because those in a store are downloaded whole
	sampleRecords = 10_000    // of each file
)

// Inferred is what a sample of files has shown.
type Inferred struct {
	Format     string
	Columns    []column.Field
	Partitions []column.Field // from folders such as day=2026-03-01
}

// OnlyFolders is the format for which Infer finds only the partition columns, and opens no file.
const OnlyFolders = "folders"

// Infer samples the files that a source with some stored options would read. format is json, csv, parquet or avro, or
// empty if the names of the files are to show it. Bad records are left to the job.
func (s Source) Infer(ctx context.Context, format string, options map[string]string) (out Inferred, err error) {
	o, err := option.Read(sourceWho, sourceOptions, options, nil)
	if err != nil {
		return out, err
	}
	r := &reader{named: o.Named(), mayBeEmpty: true, cellRules: cellRules{null: o.Text("null_value")}}
	if r.form, err = formOptions(o); err != nil {
		return out, err
	}
	if r.disk, r.path, err = s.placeOf(o); err != nil {
		return out, err
	}
	defer r.disk.Close()
	defer context.AfterFunc(ctx, func() { interrupt(r.disk) })()
	r.pattern = r.whole(r.path)
	files, err := r.search(ctx, skipList{})
	if err != nil {
		return out, err
	}
	files = slices.DeleteFunc(files, func(f *split) bool { return f.size == 0 })
	if len(files) == 0 {
		return out, fmt.Errorf("no file matches %s", r.pattern)
	}
	out = Inferred{Format: cmp.Or(format, formatOf(files)), Partitions: partitionsOf(r.pattern, files)}
	if out.Format == "" {
		return out, fmt.Errorf("the names of the files in %s do not show one format", r.pattern)
	}
	if format == OnlyFolders {
		return out, nil
	}
	r.content = out.Format
	out.Columns, err = r.sampleColumns(ctx, files)
	return out, err
}

var formatExtension = regexp.MustCompile(`\.(?:nd)?(json|[ct]sv|parquet|avro)l?(\.gz|\.zst|\.bz2)?$`)

// formatOf returns the format that the extensions of all files name, or "".
func formatOf(files []*split) (format string) {
	for _, f := range files {
		m := formatExtension.FindStringSubmatch(strings.ToLower(f.path))
		if m == nil || format != "" && m[1] != format {
			return ""
		}
		format = m[1]
	}
	return strings.Replace(format, "tsv", "csv", 1)
}

// partitionsOf returns a column for each name in the folders name=value that a pattern does not spell out.
func partitionsOf(pattern string, files []*split) (fields []column.Field) {
	types := map[string]*infer.Text{}
	for _, f := range files {
		for folder := range strings.SplitSeq(path.Dir(f.path), "/") {
			name, value, ok := strings.Cut(folder, "=")
			if !ok || name == "" || strings.Contains(pattern+"/", "/"+folder+"/") {
				continue
			}
			if types[name] == nil {
				types[name], fields = &infer.Text{Dialect: infer.Spark}, append(fields, column.Col(name, nil))
			}
			if text, _ := url.PathUnescape(value); text != "__HIVE_DEFAULT_PARTITION__" {
				types[name].Add([]byte(text), cell.Style{})
			}
		}
	}
	for i, f := range fields {
		fields[i].Type = types[f.Name].Type()
	}
	return fields
}

// sampleColumns reads files that are spread evenly over a listing, from its last one on. Like read_files in batch SQL,
// it finds Spark's types in JSON, and in CSV those that preserve the values.
func (r *reader) sampleColumns(ctx context.Context, files []*split) ([]column.Field, error) {
	sample := &infer.Sample{Dialect: infer.Table}
	if r.content == "json" {
		sample.Dialect = infer.Spark
	}
	step, size := (len(files)+sampleFiles-1)/sampleFiles, int64(0)
	for i := len(files) - 1; i >= 0 && size < sampleBytes; i -= step {
		if err := r.sampleFile(ctx, files[i].path, sample); err != nil {
			return nil, fmt.Errorf("%s: %w", files[i].path, err)
		}
		size += files[i].size
	}
	if fields := sample.Fields(); fields != nil {
		return fields, nil
	}
	return nil, fmt.Errorf("the files in %s have no record in the format %s", r.pattern, r.content)
}

func (r *reader) sampleFile(ctx context.Context, name string, to *infer.Sample) error {
	if r.content == parquetFormat {
		return r.sampleParquet(ctx, name, to)
	}
	file, err := r.disk.Open(name)
	if err != nil {
		return err
	}
	text, err := textfile.New(file, r.form.Encoding, r.content == avroFormat)
	if err != nil {
		return err
	}
	defer text.Close()
	if r.content != avroFormat {
		return r.sampleText(ctx, text, to)
	}
	schema, err := avro.NewFile(text, "").Schema()
	if err != nil {
		return err
	}
	for _, t := range schema.Types() {
		addWidest(to, t.Column().Fields)
	}
	return nil
}

func (r *reader) sampleParquet(ctx context.Context, name string, to *infer.Sample) error {
	if baseOf(r.disk) != "" {
		in, err := r.disk.Open(name)
		if err != nil {
			return err
		}
		var free func()
		if name, free, err = fetched(in, name); err != nil {
			return err
		}
		defer free()
	}
	for b, err := range deltalake.ReadParquet(ctx, deltalake.NewFolderStore(filepath.Dir(name)), filepath.Base(name)) {
		if err == nil {
			addWidest(to, b.Schema.Fields)
		}
		return err
	}
	return nil
}

// addWidest adds the columns that a sample lacks, or has with a narrower type.
func addWidest(to *infer.Sample, fields []column.Field) {
	known := to.Fields()
	for _, f := range fields {
		if i := column.FieldIndex(known, f.Name); i < 0 || column.Widens(known[i].Type, f.Type) {
			to.AddColumn(f)
		}
	}
}

func (r *reader) sampleText(ctx context.Context, text *textfile.Text, to *infer.Sample) error {
	o := r.form
	if o.Cells = r.content == "csv"; !o.Cells {
		o.JSON, o.Header = textfile.ByFirstValue, textfile.Absent
	} else if o.Header != textfile.Absent {
		o.Header = textfile.First
	}
	scan, err := text.Scan(o)
	if err != nil {
		return err
	}
	read := func(record []byte) error { return to.Add(record, nil) }
	if o.Cells {
		schema := new(column.Schema)
		for i := range cmp.Or(len(csvcodec.WithoutPadding(scan.Form.Header)), scan.Form.Width) {
			schema.Fields = append(schema.Fields, column.Col(cellName(scan.Form, i), column.Of(column.KindString)))
		}
		cells, decoder := column.NewBatch(schema), csvcodec.NewDecoder(scan.Form, r.csvRules(), schema, nil)
		read = func(record []byte) error { return decoder.Read(record, cells) }
		defer to.AddCells(cells, scan.Form.Style)
	}
	records := 0
	return scan.Each(ctx, func(record []byte) error {
		_ = read(record) // the job reports a bad record
		if records++; records == sampleRecords {
			return textfile.ErrStop
		}
		return nil
	})
}
