package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	untyped "github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/stream/spi"
)

// avroColumnsOption holds the schema of the columns that a flow or an SQL job writes as Avro.
const avroColumnsOption = "avro_columns"

// givenSchemaOption is the option with the Avro schema that those columns are fitted to.
const givenSchemaOption = "writer_schema"

// rowRecordName is the name of the Avro record of such rows.
const rowRecordName = "Row"

// rowValues write record.Rows as Avro. They belong to one writer.
type rowValues struct {
	columns column.Schema
	schema  string

	of *column.Schema // of the last row
	at []int          // the positions of the columns in it
}

// newRowRegistered returns the codec for the values of avroColumnsOption and givenSchemaOption.
func newRowRegistered(columns, given string, props map[string]string) (*registered, error) {
	v := new(rowValues)
	err := json.Unmarshal([]byte(columns), &v.columns)
	if err == nil {
		v.schema, err = avro.SchemaOf(rowRecordName, v.columns.Fields)
	}
	if err != nil {
		return nil, fmt.Errorf("kafka sink: option %q: %w", avroColumnsOption, err)
	}
	if given == "" {
		return registeredOf(v, props)
	}
	fitter, err := avro.NewFitter(v.schema, avro.Definition{Text: given}, false)
	if err != nil {
		return nil, fmt.Errorf("kafka sink: option %q: %w", givenSchemaOption, err)
	}
	return registeredOf(fittedValues{v, fitter, sr.Schema{Schema: given}}, props)
}

func (*rowValues) Elem() reflect.Type      { return reflect.TypeFor[untyped.Row]() }
func (*rowValues) Name() string            { return rowRecordName }
func (v *rowValues) Schema() string        { return v.schema }
func (v *rowValues) definition() sr.Schema { return sr.Schema{Schema: v.schema, Type: sr.TypeAvro} }

// Append implements spi.Codec.
func (v *rowValues) Append(dst []byte, p unsafe.Pointer) (_ []byte, err error) {
	row := (*untyped.Row)(p)
	if err := v.locate(row.Batch.Schema); err != nil {
		return dst, err
	}
	for k, i := range v.at {
		dst, err = avro.AppendField(dst, row.Batch.Columns[i], int(row.At))
		if err != nil {
			return dst, fmt.Errorf("column %s: %w", v.columns.Fields[k].Name, err)
		}
	}
	return dst, nil
}

// locate finds the columns in a batch, which an earlier version of the job may have buffered with other ones.
func (v *rowValues) locate(in *column.Schema) error {
	if in == v.of {
		return nil
	}
	v.of, v.at = nil, v.at[:0]
	for _, f := range v.columns.Fields {
		i := in.Index(f.Name)
		if i < 0 || !in.Fields[i].Type.Equal(f.Type) {
			return fmt.Errorf("it has no column %s of the type %s", f.Name, f.Type)
		}
		v.at = append(v.at, i)
	}
	v.of = in
	return nil
}

var errWriteOnly = errors.New("rows with columns are read by a converter")

// Decode implements spi.Codec.
func (*rowValues) Decode([]byte, unsafe.Pointer, *spi.Arena) error { return errWriteOnly }

func (*rowValues) reader(sr.Schema, []transcode.Reference, []byte) (decoder, error) {
	return nil, errWriteOnly
}
