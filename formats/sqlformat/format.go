package sqlformat

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// ErrComment is the error of ObjectOf for a line that is a comment.
var ErrComment = errors.New("the line is a comment")

// ObjectOf returns the key or value of a record as the JSON object that a RowReader reads. The result may be data
// itself, which is not checked then.
func ObjectOf(f *record.Format, data []byte) ([]byte, error) {
	switch f.Name {
	case record.JSON, record.Debezium:
		if f.Prefix != "" {
			return withPrefix(f.Prefix, data)
		}
		return data, nil
	case record.CSV:
		return CSVObject(f, messageForm(f), data)
	case record.Raw:
		return rawObject(f.Fields[0], data)
	default:
		return nil, fmt.Errorf("this weir cannot read the format %q", f.Name)
	}
}

func withPrefix(prefix string, object []byte) ([]byte, error) {
	out := []byte{'{'}
	err := jsoncodec.EachMember(object, func(name string, value []byte) { out = append(jsoncodec.AppendName(out, prefix+name), value...) })
	return append(out, '}'), err
}

// RawWidth returns the number of bytes of a value in the format raw: 0 for any number, and -1 if it has no such form.
func RawWidth(t *column.Type) int {
	switch t.Kind {
	case column.KindString, column.KindBinary:
		return 0
	case column.KindBoolean, column.KindByte:
		return 1
	case column.KindShort:
		return 2
	case column.KindInteger, column.KindFloat:
		return 4
	case column.KindLong, column.KindDouble:
		return 8
	default:
		return -1
	}
}

func rawObject(f column.Field, data []byte) ([]byte, error) {
	out, width := jsoncodec.AppendName([]byte{'{'}, f.Name), RawWidth(f.Type)
	if width != 0 && len(data) != width {
		return nil, fmt.Errorf("field %s: a raw %s has %d bytes, not %d", f.Name, f.Type, width, len(data))
	}
	var bits uint64
	for _, b := range data[:width] {
		bits = bits<<8 | uint64(b)
	}
	switch unused := 64 - 8*width; f.Type.Kind {
	case column.KindString:
		if !utf8.Valid(data) {
			return nil, fmt.Errorf("field %s: %s", f.Name, cell.NotUTF8(data))
		}
		out = jsoncodec.AppendString(out, view(data))
	case column.KindBinary:
		out = jsoncodec.AppendString(out, base64.StdEncoding.EncodeToString(data))
	case column.KindBoolean:
		out = fmt.Append(out, bits != 0)
	case column.KindFloat:
		out = fmt.Append(out, math.Float32frombits(uint32(bits)))
	case column.KindDouble:
		out = fmt.Append(out, math.Float64frombits(bits))
	default:
		out = fmt.Append(out, int64(bits<<unused)>>unused)
	}
	return append(out, '}'), nil
}

// Append appends a row in a format. Its columns are the format's fields.
func Append(dst []byte, f *record.Format, r record.Row) ([]byte, error) {
	switch f.Name {
	case record.JSON:
		return jsoncodec.AppendObject(dst, f, r)
	case record.Debezium:
		before, after := `{"before":null,"after":`, `,"op":"c"}`
		if r.Gone() {
			before, after = `{"before":`, `,"after":null,"op":"d"}`
		}
		dst, err := jsoncodec.AppendObject(append(dst, before...), f, r)
		return append(dst, after...), err
	case record.CSV:
		return appendCSVLine(dst, f, r), nil
	case record.Raw:
		return appendRaw(dst, r.Batch.Columns[0], int(r.At)), nil
	default:
		return dst, fmt.Errorf("this weir cannot write the format %q", f.Name)
	}
}

func appendCSVLine(dst []byte, f *record.Format, r record.Row) []byte {
	for n, v := range r.Batch.Columns {
		if n > 0 {
			dst = append(dst, f.Delimiter...)
		}
		var text string
		switch at := int(r.At); {
		case v.Null(at):
			if f.Null != nil {
				dst = append(dst, *f.Null...)
			}
			continue
		case v.Type.Kind == column.KindTimestamp, v.Type.Kind == column.KindTimestampNTZ:
			text = string(jsoncodec.AppendSQLTime(nil, v, at))
		case v.Type.Kind == column.KindBinary:
			text = base64.StdEncoding.EncodeToString(v.Bytes(at))
		case v.Type.Kind == column.KindFloat:
			text = fmt.Sprint(v.Floats[at])
		default:
			text = column.ScalarAt(v, at).Text()
		}
		misread := text == "" || f.Null != nil && text == *f.Null || strings.ContainsAny(text, f.Delimiter+f.Quote+"\r\n#")
		if misread && f.Quote != "" {
			text = f.Quote + strings.ReplaceAll(text, f.Quote, f.Quote+f.Quote) + f.Quote
		}
		dst = append(dst, text...)
	}
	return dst
}

func appendRaw(dst []byte, v *column.Vector, i int) []byte {
	var bits uint64
	switch kind := v.Type.Kind; {
	case v.Null(i):
		return dst
	case kind == column.KindString || kind == column.KindBinary:
		return append(dst, v.Bytes(i)...)
	case kind == column.KindFloat:
		bits = uint64(math.Float32bits(v.Floats[i]))
	case kind == column.KindDouble:
		bits = math.Float64bits(v.Doubles[i])
	default:
		bits = uint64(column.ScalarAt(v, i).Int)
	}
	return append(dst, binary.BigEndian.AppendUint64(nil, bits)[8-RawWidth(v.Type):]...)
}

// view is b as a string, for calls that do not keep it.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
