package record

import (
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// The key of a flow's rows is the values of some columns in a row, each as its kind, the length of its text
// (uvarint), and the text.

// AppendKeyPart appends one value to a key.
func AppendKeyPart(key []byte, kind column.ScalarKind, text string) []byte {
	return append(binary.AppendUvarint(append(key, byte(kind)), uint64(len(text))), text...)
}

// AppendKeyPart appends the value of column i to a key.
func (r Row) AppendKeyPart(key []byte, i int) []byte {
	var buf [48]byte
	kind, text := keyText(buf[:0], r, i)
	return append(binary.AppendUvarint(append(key, byte(kind)), uint64(len(text))), text...)
}

// keyText returns the kind and the text of a value, in buf or in the row's own memory. The text of a struct or an
// array is its binary key.
func keyText(buf []byte, r Row, i int) (column.ScalarKind, []byte) {
	switch v, at := r.Batch.Columns[i], int(r.At); {
	case v.Null(at) || v.Type.IsVariant():
	case v.Type.Kind == column.KindString || v.Type.Kind == column.KindBinary:
		return column.TextScalar, v.Bytes(at)
	case !v.Type.Primitive():
		return column.OtherScalar, v.AppendSortKey(buf, at, column.Order{})
	}
	switch s := r.Value(i); {
	case s.Kind == column.IntScalar:
		return s.Kind, strconv.AppendInt(buf, s.Int, 10)
	case s.Kind == column.DecimalScalar:
		return s.Kind, s.Decimal.AppendText(buf, s.Scale)
	case s.Kind == column.FloatScalar && s.Real-s.Real == 0: // finite
		return s.Kind, column.AppendFloat(buf, s.Real, 64)
	case s.Kind == column.DateScalar:
		return s.Kind, time.Unix(s.Int*86400, 0).UTC().AppendFormat(buf, time.DateOnly)
	case s.Kind == column.TimeScalar:
		return s.Kind, time.UnixMicro(s.Int).UTC().AppendFormat(buf, time.DateTime+".999999")
	default:
		return s.Kind, append(buf, s.Text()...)
	}
}

// CutKeyPart returns the first value of a key and what follows it. It returns false if there is no whole value.
func CutKeyPart(key string) (kind column.ScalarKind, text, rest string, ok bool) {
	if key == "" {
		return 0, "", "", false
	}
	n, used := binary.Uvarint([]byte(key[1:min(len(key), 1+binary.MaxVarintLen64)]))
	if used <= 0 || n > uint64(len(key)-1-used) {
		return 0, "", "", false
	}
	rest = key[1+used:]
	return column.ScalarKind(key[0]), rest[:n], rest[n:], true
}

// NormalizeKey gives equal numbers one key. A column without a declared type keeps its digits as they were
// written, so 7, 7.0 and 7.00 would differ, and so would the doubles 0.0 and -0.0.
func NormalizeKey(key string) string {
	if !strings.Contains(key, ".") {
		return key
	}
	normal := make([]byte, 0, len(key))
	for kind, text, rest, ok := CutKeyPart(key); ok; kind, text, rest, ok = CutKeyPart(rest) {
		switch {
		case kind == column.FloatScalar && text == "-0.0":
			text = "0.0"
		case kind == column.DecimalScalar && strings.Contains(text, "."):
			text = strings.TrimRight(text, "0")
			if whole, isWhole := strings.CutSuffix(text, "."); isWhole {
				kind, text = column.IntScalar, whole
			}
		}
		normal = AppendKeyPart(normal, kind, text)
	}
	return string(normal)
}
