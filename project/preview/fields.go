package preview

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/stream/spi"
)

// rowsOf returns the rows of a batch, or nil if they have another type.
func rowsOf[T any](b spi.Batch) []T {
	if b.Elem() != reflect.TypeFor[T]() || b.Len() == 0 {
		return nil
	}
	return unsafe.Slice((*T)(b.Base()), b.Len())
}

// fieldsOfBatch returns the fields of the records that a driver has made.
func fieldsOfBatch(in *spec.Input, b spi.Batch) (fields []api.Column) {
	if rows := rowsOf[flowjob.Row](b); rows != nil {
		for _, f := range rows[0].Batch.Schema.Fields {
			fields = append(fields, declared(f.Name, f.Type.String(), f.Nullable))
		}
		return fields
	}
	if records := rowsOf[spec.Record](b); records != nil {
		return sampleFields(in, records)
	}
	return fieldsOfRecords(in, rowsOf[[]byte](b))
}

func declared(name, kind string, optional bool) api.Column {
	if optional {
		return api.Column{Name: name, Type: kind + "?"}
	}
	return api.Column{Name: name, Type: kind, NotNull: true}
}

func fieldsOfRecords(in *spec.Input, values [][]byte) []api.Column {
	records := make([]spec.Record, len(values))
	for i, value := range values {
		records[i].Value = value
	}
	return sampleFields(in, records)
}

// sampleFields infers the fields of those records that are JSON objects, in the order in which they first appear.
func sampleFields(in *spec.Input, records []spec.Record) (fields []api.Column) {
	if in.Encoding == spec.TextLines {
		return nil
	}
	sample := infer.Sample{Flat: true}
	var types avro.Cache
	for _, r := range records {
		if t, err := types.Type(r.Header(spec.AvroHeader)); err == nil {
			r.Value = avro.Value{Type: t, Data: r.Value}.Text(nil)
		}
		_ = sample.Add(r.Value, r.Header(spec.TypesHeader)) // the preview shows such a record as rejected
	}
	for _, f := range sample.Fields() {
		fields = append(fields, declared(f.Name, f.Type.String(), f.Nullable))
	}
	return fields
}
