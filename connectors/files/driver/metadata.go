package driver

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// The size and the time of a file reach their columns in headers, because stored graphs have the type of a spec.Record.
// Only a source with stampsOption adds them.
const (
	stampsOption = "stamps"
	sizeName     = "size"
	modifiedName = "modified"
)

func stampMetadata(name string, kind column.Kind, doc string) spec.Metadata {
	header := spec.SchemaHeader + name
	return spec.Metadata{Name: name, Type: column.Of(kind), Doc: doc, Append: func(to *column.Vector, r *spec.Record) {
		if value := r.Header(header); value != nil {
			to.AppendLong(int64(binary.BigEndian.Uint64(value)))
		} else {
			to.AppendNull()
		}
	}}
}

func declareStamps(in *spec.Input) {
	for _, name := range in.Values.Entries(spec.MetadataOption) {
		if name == sizeName || name == modifiedName {
			in.Options[stampsOption] = "true"
		}
	}
}

// readStamp makes the headers for the records of the visit.
func (v *visit) readStamp(file textfile.File) error {
	if !v.stamps {
		return nil
	}
	info, err := file.Stat()
	if baseOf(v.disk) != "" { // the file may be a copy
		info, err = v.disk.Stat(v.path)
	}
	if err != nil {
		return err
	}
	v.headers = &[]spec.Header{
		{Key: spec.SchemaHeader + sizeName, Value: binary.BigEndian.AppendUint64(nil, uint64(info.Size()))},
		{Key: spec.SchemaHeader + modifiedName, Value: binary.BigEndian.AppendUint64(nil, uint64(stampOf(info).mod))},
	}
	return nil
}

// addHeaders gives the last n records of a batch the headers of their file.
func addHeaders(b spi.Batch, n int, headers *[]spec.Header) {
	switch b.Elem() {
	case typeRow:
		for _, row := range unsafe.Slice((*record.Row)(b.Base()), b.Len())[b.Len()-n:] {
			row.From.Headers = headers
		}
	case spec.RecordType:
		records := unsafe.Slice((*spec.Record)(b.Base()), b.Len())[b.Len()-n:]
		for i := range records {
			if r := &records[i]; r.Headers == nil {
				r.Headers = *headers
			} else {
				r.Headers = slices.Concat(r.Headers, *headers)
			}
		}
	}
}
