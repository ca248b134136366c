package avro

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// This file gives SQL its functions from_avro and to_avro.
//
// Readers and writers here work on records, and the functions take any schema. So each value is treated as the only
// field of a record, whose encoding is that of the value alone.

func init() { dialect.Avro = functions{} }

type functions struct{}

const onlyField = "value"

func asRecord(schema string) Definition {
	const form = `{"type": "record", "name": "weir_value", "fields": [{"name": %q, "type": %s}]}`
	return Definition{Text: fmt.Sprintf(form, onlyField, schema)}
}

// Type implements dialect.AvroCodec.
func (functions) Type(schema string) (*column.Type, error) {
	s, err := Parse(Definition{Text: schema}, Definition{}, Standard)
	if err != nil {
		return nil, err
	}
	return s.reader.Column(), nil
}

// Reader implements dialect.AvroCodec.
func (functions) Reader(schema string, to *column.Vector) (func([]byte) error, error) {
	s, err := Parse(asRecord(schema), Definition{}, Standard)
	rows := &column.Batch{Schema: column.NewSchema(column.Col(onlyField, to.Type)), Columns: []*column.Vector{to}}
	r := NewReader(rows.Schema, nil, jsoncodec.NewRowReader(rows.Schema, nil))
	return func(data []byte) error {
		v, err := s.Open(data)
		if err != nil {
			return err
		}
		rows.Len = to.Len
		return r.Read(v, rows)
	}, err
}

// Writer implements dialect.AvroCodec.
func (functions) Writer(schema string, of *column.Type) (func(*column.Vector, int) ([]byte, error), error) {
	if err := Check(schema); err != nil {
		return nil, err
	}
	own, err := SchemaOf("weir_value", []column.Field{column.Col(onlyField, of)})
	if err != nil {
		return nil, err
	}
	fitter, err := NewFitter(own, asRecord(schema), false)
	if err != nil {
		return nil, err
	}
	fitter.in.keepsBlocks = true
	var data []byte
	return func(v *column.Vector, row int) (_ []byte, err error) {
		if data, err = AppendField(data[:0], v, row); err != nil {
			return nil, err
		}
		return fitter.Fit(data)
	}, nil
}

// SparkSchemaOf returns the schema by which Spark's to_avro writes a value if it is given none.
func SparkSchemaOf(f column.Field) (string, error) {
	schema, err := sparkLayout.union("topLevelRecord", f.Type, f.Nullable)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(schema)
	return string(text), err
}
