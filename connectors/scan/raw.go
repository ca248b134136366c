package scan

import (
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// rawColumn returns the position of the binary column that takes each record's value as it is, while all others stay
// null. It returns -1 if the records need decoding.
func (d *decoder[T]) rawColumn() int {
	s := d.scan
	if s.Format == nil || s.Format.Name != record.Raw || s.KeyFormat != nil || s.Positions || s.Input.Avro ||
		s.Input.Debezium || d.record == nil || d.kind != nil {
		return -1
	}
	at := -1
	for i, f := range d.schema.Fields {
		if raw := s.Format.Fields[0]; f.Name == raw.Name && f.Type.Kind == column.KindBinary && f.Type.Equal(raw.Type) {
			if s.Input.NullValues && !f.Nullable {
				return -1
			}
			at = i
		} else if d.optional == nil || !d.optional[i] || !f.Nullable || f.Name == record.Rest {
			return -1
		}
	}
	return at
}

// isNull reports whether the raw column of a record is null.
func (s *Scan) isNull(r *spec.Record) bool {
	return r.Value == nil && s.Input.NullValues && s.Format != nil && s.Format.Name == record.Raw
}

func (d *decoder[T]) copyRaw(records []T, at int) decoded {
	batch, size := column.NewBatch(d.schema), 0
	for i := range records {
		size += len(d.record(&records[i]).Value)
	}
	for k, v := range batch.Columns {
		if k != at {
			v.AppendNulls(len(records))
			continue
		}
		v.Data, v.Offsets = make([]byte, 0, size), slices.Grow(v.Offsets, len(records))
		for i := range records {
			if r := d.record(&records[i]); d.scan.isNull(r) {
				v.AppendNull()
			} else {
				v.AppendBytes(valueOrKey(r))
			}
		}
	}
	batch.Len = len(records)
	return decoded{batch: batch}
}
