package connect

import (
	"cmp"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// save is DataFrameWriter.save.
func (r *request) save(m *wire.Write) error {
	rows, err := r.batchFrame(m.Input)
	if err != nil {
		return err
	}
	format, o := r.sourceFormat(m.Source), newIOOptions(m.Options)
	if m.Path != "" && o["path"] != "" {
		return errTwoPaths
	}
	path := cmp.Or(m.Path, o.take("path"))
	switch format {
	case "delta":
		table, err := r.tableAt(path)
		if err != nil {
			return err
		}
		return r.writeDelta(table, rows, m)
	}
	return wire.Unsupported("writing the format "+format+" in batch", wire.UseSpark)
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
