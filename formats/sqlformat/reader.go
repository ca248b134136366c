package sqlformat

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// A Reader decodes the keys or the values of records into columns. It is not safe for concurrent use.
type Reader interface {
	// Read appends one row to a batch of the reader's schema. If it fails, it appends nothing.
	Read(data []byte, to *column.Batch) error
}

// NewReader returns the reader of a format. The schema may lack fields of the format, and may have other columns.
// optional says by column whether a record may lack it, and is nil if none may.
func NewReader(f *record.Format, schema *column.Schema, optional []bool) Reader {
	if f.Name == record.CSV {
		return csvReader{NewCSVDecoder(f, messageForm(f), schema)}
	}
	return objectReader{f, NewObjectReader(f, schema, optional)}
}

// NewObjectReader is NewReader for the JSON objects that ObjectOf returns. The format is nil for those of a flow.
func NewObjectReader(f *record.Format, schema *column.Schema, optional []bool) *jsoncodec.RowReader {
	x := jsoncodec.NewRowReader(schema, optional)
	if f != nil {
		x.ObjectsAsText, x.Values.Zone = true, Zone(f.Zone)
	}
	return x
}

type objectReader struct {
	format *record.Format
	json   *jsoncodec.RowReader
}

func (r objectReader) Read(data []byte, to *column.Batch) error {
	object, err := ObjectOf(r.format, data)
	if err != nil {
		return err
	}
	return r.json.Read(object, to)
}
