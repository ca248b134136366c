package intake

import (
	"context"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/textfile"
)

const (
	batchRows  = 4096
	batchBytes = 4 << 20 // of text
)

// A ReadFunc appends the row of a record to a batch, if the record has one.
type ReadFunc func(record []byte, to *column.Batch) error

// Decode reads all records of a text into an empty batch. It yields and resets the batch whenever that is full, and at
// the end.
func Decode(
	ctx context.Context, scan *textfile.Scanner, b *column.Batch, read ReadFunc, yield func(*column.Batch) bool,
) error {
	size := 0
	err := scan.Each(ctx, func(record []byte) error {
		size += len(record)
		if err := read(record, b); err != nil || b.Len == 0 || b.Len < batchRows && size < batchBytes {
			return err
		}
		more := yield(b)
		b.Reset()
		size = 0
		if !more {
			return textfile.ErrStop
		}
		return nil
	})
	if err == nil && b.Len > 0 {
		yield(b)
		b.Reset()
	}
	return err
}

// sampleJSON adds the objects of a text to a sample.
func sampleJSON(ctx context.Context, scan *textfile.Scanner, to *infer.Sample) error {
	return scan.Each(ctx, func(object []byte) error { return to.Add(object, nil) })
}

// SampleCSV adds at most limit rows of a text to a sample. names are those of its cells.
func SampleCSV(
	ctx context.Context, scan *textfile.Scanner, rules csvcodec.Rules, names []string, limit int, to *infer.Sample,
) error {
	if len(names) == 0 {
		return nil
	}
	schema := new(column.Schema)
	for _, name := range names {
		schema.Fields = append(schema.Fields, column.Col(name, column.Of(column.KindString)))
	}
	decoder := csvcodec.NewDecoder(scan.Form, rules, schema, nil)
	read := func(record []byte, b *column.Batch) error {
		if b.Len >= limit {
			return textfile.ErrStop
		}
		return decoder.Read(record, b)
	}
	return Decode(ctx, scan, column.NewBatch(schema), read, func(b *column.Batch) bool {
		to.AddCells(b, scan.Form.Style)
		limit -= b.Len
		return true
	})
}
