package flow

import (
	"encoding/binary"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// NormalizedKey gives equal numbers one key; see stream.KeyBy. A column without a declared type keeps its
// digits as they were written, so 7, 7.0 and 7.00 would differ, and so would the doubles 0.0 and -0.0.
func (k rowKey) NormalizedKey() rowKey {
	if !strings.Contains(string(k), ".") {
		return k
	}
	normal := make([]byte, 0, len(k))
	for b := []byte(k); len(b) > 0; {
		n, used := binary.Uvarint(b[1:])
		kind, text := column.ScalarKind(b[0]), string(b[1+used:][:n])
		b = b[1+used+int(n):]
		switch {
		case kind == column.FloatScalar && text == "-0.0":
			text = "0.0"
		case kind == column.DecimalScalar && strings.Contains(text, "."):
			text = strings.TrimRight(text, "0")
			if whole, ok := strings.CutSuffix(text, "."); ok {
				kind, text = column.IntScalar, whole
			}
		}
		normal = append(binary.AppendUvarint(append(normal, byte(kind)), uint64(len(text))), text...)
	}
	return rowKey(normal)
}
