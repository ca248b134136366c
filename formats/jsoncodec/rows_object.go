package jsoncodec

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// AppendName appends the name of a member to an object that is not closed yet.
func AppendName(object []byte, name string) []byte {
	if object[len(object)-1] != '{' {
		object = append(object, ',')
	}
	return append(AppendString(object, name), ':')
}

// MergeObjects returns a JSON object with the members of value, except that the named fields are those of key.
func MergeObjects(value, key []byte, fields []column.Field) ([]byte, error) {
	out := []byte{'{'}
	copyFrom := func(object []byte, isKey bool) error {
		return EachMember(object, func(name string, value []byte) {
			if column.FieldIndex(fields, name) >= 0 == isKey {
				out = append(AppendName(out, name), value...)
			}
		})
	}
	if err := copyFrom(value, false); err != nil {
		return nil, err
	}
	if err := copyFrom(key, true); err != nil {
		return nil, fmt.Errorf("the key: %w", err)
	}
	return append(out, '}'), nil
}

// WithoutUnreadable returns a JSON object with null in place of each value that does not fit its column.
func WithoutUnreadable(object []byte, schema *column.Schema) ([]byte, error) {
	out, x := []byte{'{'}, RowReader{ObjectsAsText: true}
	err := EachMember(object, func(name string, value []byte) {
		if i := schema.Index(name); i >= 0 {
			x.json.Src, x.json.Depth = value, 0
			if f := &schema.Fields[i]; x.value(0, f, column.NewVector(f.Type)) < 0 {
				value = []byte("null")
			}
		}
		out = append(AppendName(out, name), value...)
	})
	return append(out, '}'), err
}

// AppendObject appends a row as a JSON object, with the names and options of a SQL table's format.
func AppendObject(dst []byte, f *record.Format, r record.Row) ([]byte, error) {
	w := jsonWriter{b: append(dst, '{'), sqlTimes: !f.ISOTimes}
	for i, v := range r.Batch.Columns {
		if f.OmitNulls && v.Null(int(r.At)) {
			continue
		}
		w.b = AppendName(w.b, strings.TrimPrefix(f.Fields[i].Name, f.Prefix))
		if err := w.cell(v, int(r.At)); err != nil {
			return dst, fmt.Errorf("field %s: %w", f.Fields[i].Name, err)
		}
	}
	return append(w.b, '}'), nil
}

func isTimestamp(t *column.Type) bool {
	return t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ
}

// AppendSQLTime appends a timestamp as Flink's formats write it by default.
func AppendSQLTime(dst []byte, v *column.Vector, i int) []byte {
	dst = time.UnixMicro(v.Longs[i]).UTC().AppendFormat(dst, "2006-01-02 15:04:05.999999")
	if v.Type.Kind == column.KindTimestamp {
		dst = append(dst, 'Z')
	}
	return dst
}
