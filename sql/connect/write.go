package connect

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// save is DataFrameWriter.save.
func (r *request) save(m *wire.Write) error {
	rows, err := r.batchFrame(m.Input)
	if err == nil {
		err = checkWritable(rows, m)
	}
	format := r.sourceFormat(m.Source)
	if err == nil && (format == "noop" || slices.Contains(batchFormats, format)) {
		m, err = r.writerOptions(format, *m)
	}
	if err != nil {
		return err
	}
	o := newIOOptions(m.Options)
	if m.Path != "" && o["path"] != "" {
		return errTwoPaths
	}
	path := cmp.Or(m.Path, o.take("path"))
	if format != "delta" && (m.ClusteringColumns != nil || m.WithSchemaEvolution) {
		return wire.Unsupported("clusterBy or withSchemaEvolution for "+format, "write a Delta table")
	}
	switch format {
	case "delta":
		table, err := r.tableAt(path)
		if err != nil {
			return err
		}
		return r.writeDelta(table, rows, m)
	case "parquet", "csv", "json", "text":
		return r.writeFiles(format, path, rows, m, o)
	case "jdbc":
		return r.writeJDBC(rows, m, o)
	case "kafka":
		return r.writeKafka(rows, m, o)
	case "noop":
		out, err := r.run(rows.Query)
		if err == nil {
			out.Close()
		}
		return err
	}
	return wire.Unsupported("writing the format "+format+" in batch", wire.UseSpark)
}

// writeFiles writes a folder. SQL checks the options.
func (r *request) writeFiles(format, path string, rows *frames.Frame, m *wire.Write, o ioOptions) error {
	at, err := r.location(path)
	if err != nil {
		return err
	}
	for _, name := range m.PartitioningColumns {
		if column.FieldIndex(rows.Fields, name) < 0 {
			return wire.Analysisf("", "the partition column %s is not among %s", name, frames.DDL(rows.Fields))
		}
	}
	n := &syntax.InsertDirectory{Path: sqltext.StringNode(at), Format: syntax.Ident{Name: format}}
	n.Query = withTypedNulls(rows)
	n.Append = m.Mode != wire.SaveOverwrite
	n.New = n.Append && m.Mode != wire.SaveAppend
	n.PartitionBy = syntax.NewName(m.PartitioningColumns...)
	for _, name := range slices.Sorted(maps.Keys(o)) {
		n.Options = append(n.Options, syntax.Property{Key: name, Value: o[name]})
	}
	_, err = r.run(n)
	e, ok := errors.AsType[*external.FileError](err)
	if ok && e.Class == external.PathExists && m.Mode == wire.SaveIgnore {
		return nil
	}
	return err
}

// withTypedNulls makes each column of lit(None) an int, as which Spark reads the untyped columns of other writers.
func withTypedNulls(rows *frames.Frame) *syntax.Query {
	if !slices.ContainsFunc(rows.Fields, func(f column.Field) bool { return f.Type.IsVoid() }) {
		return rows.Query
	}
	typed := &syntax.Select{From: []syntax.Table{&syntax.DerivedTable{Query: rows.Query}}}
	for _, f := range rows.Fields {
		name := syntax.NewName(f.Name)
		item := &syntax.SelectItem{X: &syntax.Column{Name: name}, Alias: name[0]}
		if f.Type.IsVoid() {
			item.X = &syntax.Call{Name: syntax.Name{{Name: "int"}}, Args: []syntax.Expr{item.X}}
		}
		typed.Items = append(typed.Items, item)
	}
	return &syntax.Query{Body: typed}
}

// checkWritable refuses what no format can write.
func checkWritable(rows *frames.Frame, m *wire.Write) error {
	switch {
	case m.SortColumnNames != nil:
		return wire.Analysisf("SORT_BY_WITHOUT_BUCKETING", "sortBy needs bucketBy: call orderBy on the DataFrame instead")
	case len(rows.Fields) == 0:
		return wire.Analysisf("EMPTY_SCHEMA_NOT_SUPPORTED_FOR_DATASOURCE", "a DataFrame without columns cannot be written")
	}
	for i, f := range rows.Fields {
		if column.FieldIndex(rows.Fields[:i], f.Name) >= 0 {
			return wire.Analysisf("COLUMN_ALREADY_EXISTS", "two columns are named %s: rename or drop one", f.Name)
		}
	}
	return nil
}
